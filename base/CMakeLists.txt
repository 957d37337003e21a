# base: what two folders share. kv/, disk.c, worker.c with wake.c, and resolver.c are libraries of their own, so that a test can link another disk
# or another thread under the same headers; tarball.c with its readers is one for the sake of libarchive, and
# http_call.c for that of libcurl, which not every program needs.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c ${CMAKE_CURRENT_SOURCE_DIR}/schema/*.c)
list(FILTER sources EXCLUDE REGEX "/(disk|worker|wake|resolver|tarball|tarball_reader|tarball_unpack|http_call)\\.c$")
add_library(autonomy_base STATIC ${sources} kv/kv_recent.c) # that one needs no store
target_link_libraries(autonomy_base PUBLIC autonomy_flags PkgConfig::JANSSON PkgConfig::MSGPACK PkgConfig::GNUTLS PkgConfig::YAML PkgConfig::ZLIB)
target_compile_definitions(autonomy_base PUBLIC AUTONOMY_VERSION="${PROJECT_VERSION}")

# tools/failing-calls names a call by the function that makes it.
set_source_files_properties(disk.c disk_names.c file.c PROPERTIES COMPILE_OPTIONS -fno-lto)
add_library(autonomy_disk STATIC disk.c)
target_link_libraries(autonomy_disk PUBLIC autonomy_base)

add_library(autonomy_tarball STATIC tarball.c tarball_reader.c tarball_unpack.c)
target_link_libraries(autonomy_tarball PUBLIC autonomy_base PkgConfig::ARCHIVE)

add_library(autonomy_http_call STATIC http_call.c)
target_link_libraries(autonomy_http_call PUBLIC autonomy_base PkgConfig::CURL)

add_library(autonomy_kv STATIC kv/kv.c kv/kv_options.c kv/kv_overlay.c kv/kv_wal.c)
target_link_libraries(autonomy_kv PUBLIC autonomy_disk ${ROCKSDB_LIBRARY} Threads::Threads)

add_library(autonomy_worker STATIC worker.c wake.c)
target_link_libraries(autonomy_worker PUBLIC autonomy_base PkgConfig::UV Threads::Threads)

add_library(autonomy_resolver STATIC resolver.c)
target_link_libraries(autonomy_resolver PUBLIC autonomy_kv Threads::Threads)

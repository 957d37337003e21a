# base: what two folders share. kv/, disk.c, worker.c with wake.c, and resolver.c are libraries of their own, so that a test can link another disk
# or another thread under the same headers; tarball.c with its readers is one for the sake of libarchive, and
# http_call.c for that of libcurl, which not every program needs.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER sources EXCLUDE REGEX "/(kv/[^/]*|evaluation/[^/]*|httpd/[^/]*|disk|worker|wake|resolver|tarball|tarball_reader|tarball_unpack|http_call)\\.c$")
add_library(autonomy_base STATIC ${sources} kv/kv_recent.c) # that one needs no store
target_link_libraries(autonomy_base PUBLIC autonomy_flags PkgConfig::JANSSON PkgConfig::MSGPACK PkgConfig::GNUTLS PkgConfig::YAML PkgConfig::ZLIB)
target_compile_definitions(autonomy_base PUBLIC AUTONOMY_VERSION="${PROJECT_VERSION}")

# tools/failing-calls names a call by the function that makes it.
set_source_files_properties(disk/disk.c disk/disk_names.c disk/file.c PROPERTIES COMPILE_OPTIONS -fno-lto)
add_library(autonomy_disk STATIC disk/disk.c)
target_link_libraries(autonomy_disk PUBLIC autonomy_base)

add_library(autonomy_tarball STATIC archive/tarball.c archive/tarball_reader.c archive/tarball_unpack.c)
target_link_libraries(autonomy_tarball PUBLIC autonomy_base PkgConfig::ARCHIVE)

add_library(autonomy_http_call STATIC net/http_call.c)
target_link_libraries(autonomy_http_call PUBLIC autonomy_base PkgConfig::CURL)

# Only the product's programs link this, so a new commit rebuilds one small file and relinks no test.
add_custom_target(autonomy_find_commit BYPRODUCTS commit.c VERBATIM COMMENT "Checking the commit"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DOUTPUT=commit.c -P ${CMAKE_SOURCE_DIR}/cmake/commit.cmake)
add_library(autonomy_commit OBJECT ${CMAKE_CURRENT_BINARY_DIR}/commit.c)
add_dependencies(autonomy_commit autonomy_find_commit)
target_link_libraries(autonomy_commit PRIVATE autonomy_flags)

if(AUTONOMY_CLI_ONLY)
  return()
endif()

add_library(autonomy_kv STATIC kv/kv.c kv/kv_iterator.c kv/kv_options.c kv/kv_overlay.c kv/kv_pending.c kv/kv_purge.c kv/kv_rows.c kv/kv_wal.c kv/kv_write.c)
target_link_libraries(autonomy_kv PUBLIC autonomy_disk ${ROCKSDB_LIBRARY} Threads::Threads)

add_library(autonomy_worker STATIC process/worker.c process/wake.c)
target_link_libraries(autonomy_worker PUBLIC autonomy_base PkgConfig::UV Threads::Threads)

file(GLOB httpd_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/httpd/*.c)
add_library(autonomy_httpd STATIC ${httpd_sources})
target_link_libraries(autonomy_httpd PUBLIC autonomy_worker PRIVATE PkgConfig::NGHTTP2)
if(LLHTTP_FOUND)
  target_link_libraries(autonomy_httpd PRIVATE PkgConfig::LLHTTP)
  target_compile_definitions(autonomy_httpd PRIVATE AUTONOMY_HAVE_LLHTTP)
else()
  target_link_libraries(autonomy_httpd PRIVATE ${HTTP_PARSER_LIBRARY})
endif()

add_library(autonomy_resolver STATIC net/resolver.c)
target_link_libraries(autonomy_resolver PUBLIC autonomy_kv Threads::Threads)

# What flags evaluate to: for nodes and for agents.
file(GLOB evaluation_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/evaluation/*.c)
add_library(autonomy_evaluation STATIC ${evaluation_sources})
target_link_libraries(autonomy_evaluation PUBLIC autonomy_base m)

# Builds and lists the tests. suite/ adds the end-to-end tests and the simulator, and chooses which tests run.
#
# Unit tests mirror the source folders: tests/unit/<folder>/test_<name>.c is one program and one ctest entry;
# folders may have folders.
# A file beside it named test_<name>.libs lists more libraries, one a line.
set(unit_libs_agent autonomy_edge)
set(unit_libs_base autonomy_evaluation autonomy_kv autonomy_worker autonomy_resolver autonomy_httpd)
set(unit_libs_consensus autonomy_consensus)
set(unit_libs_fsm autonomy_views autonomy_kv)
set(unit_libs_node autonomy_node)
set(unit_libs_tools autonomy_cli)
set(unit_libs_chaos autonomy_check)

# Hundreds of programs are linked here, and lld needs less than half the time for each.
find_program(LLD ld.lld)
if(LLD AND NOT CMAKE_CROSSCOMPILING)
  set(CMAKE_LINKER_TYPE LLD)
endif()

# Engines without disk and network, for measuring. (The fakes and whole nodes in virtual time are chaos/sim's.)
add_library(autonomy_engine_bench OBJECT support/engine_bench.c)
target_link_libraries(autonomy_engine_bench PUBLIC autonomy_consensus)
target_include_directories(autonomy_engine_bench PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

# The HTTP interface over a state machine on a thread of its own, and clients for it.
add_library(autonomy_http_support STATIC support/service_fake.c support/http_client.c support/http_fixture.c)
target_link_libraries(autonomy_http_support PUBLIC autonomy_http autonomy_views autonomy_kv PkgConfig::CMOCKA)
target_link_options(autonomy_http_support INTERFACE "LINKER:-u,service_fake_new") # it stands in for the node in every one of them

# Whole nodes inside a test.
add_library(autonomy_nodes_support STATIC support/nodes.c support/canned.c)
target_link_libraries(autonomy_nodes_support PUBLIC autonomy_node PkgConfig::CMOCKA)
target_include_directories(autonomy_nodes_support PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

# One call to the disk that fails, in a test that asks for it.
add_library(autonomy_failing_calls STATIC support/failing_calls.c)
target_link_libraries(autonomy_failing_calls PUBLIC autonomy_base)
target_include_directories(autonomy_failing_calls PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

file(GLOB_RECURSE programs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/test_*.c)
foreach(program ${programs})
  file(RELATIVE_PATH test ${CMAKE_CURRENT_SOURCE_DIR} ${program})
  string(REGEX REPLACE "\\.c$" "" test ${test})
  string(REPLACE "/" "_" target ${test})
  string(REGEX REPLACE "^unit/([a-z]+)/.*$" "\\1" folder ${test})
  add_executable(${target} ${program})
  set(libs ${unit_libs_${folder}})
  if(test MATCHES "^unit/node/(http|api)/")
    set(libs autonomy_http_support) # and no node behind it
  endif()
  string(REGEX REPLACE "\\.c$" ".libs" libs_file ${program})
  if(EXISTS ${libs_file})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${libs_file})
    file(STRINGS ${libs_file} more)
    list(PREPEND libs ${more})
  endif()
  target_link_libraries(${target} PRIVATE ${libs} autonomy_base PkgConfig::CMOCKA)
  target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  add_test(NAME ${test} COMMAND ${target} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}) # some read docs/
  set_tests_properties(${test} PROPERTIES TIMEOUT 900
    ENVIRONMENT "ASAN_OPTIONS=detect_leaks=1:abort_on_error=0;UBSAN_OPTIONS=print_stacktrace=1;TSAN_OPTIONS=suppressions=tests/support/tsan.supp")
endforeach()

add_dependencies(unit_chaos_test_check_files chaos-check) # which it runs

# Checks of the tree itself.
find_package(Python3 COMPONENTS Interpreter REQUIRED)
file(GLOB tidy CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/tidy/*.py)
foreach(script ${tidy})
  get_filename_component(stem ${script} NAME_WE)
  add_test(NAME tidy/${stem} COMMAND ${Python3_EXECUTABLE} ${script})
  set_tests_properties(tidy/${stem} PROPERTIES ENVIRONMENT AUTONOMY_BUILD=${CMAKE_BINARY_DIR})
endforeach()

# The stored corpora of the fuzz targets are replayed; with AUTONOMY_FUZZ the targets themselves are built.
add_subdirectory(fuzz)

# What uses threads runs under TSan too (preset tsan): tools/test builds this target and runs the label.
add_custom_target(tsan_tests)
foreach(test base/test_log_queue base/process/test_worker base/process/test_wake base/net/test_resolver
    fsm/test_view_threads node/requests/test_mailbox consensus/test_log_rocksdb
    node/http/test_connections node/http/test_waiting node/http/test_stream node/http/test_notices node/http/test_other_clients
    base/httpd/test_httpd agent/serve/test_serve node/http/test_slow node/http/test_lanes
    node/client/test_outside node/test_node base/kv/test_kv_pending base/kv/test_kv_recent)
  string(REPLACE "/" "_" name ${test})
  add_dependencies(tsan_tests unit_${name})
  set_property(TEST unit/${test} APPEND PROPERTY LABELS tsan)
endforeach()

# Every object of the state machine, and no view. Exported symbols survive both section garbage collection and link-time optimisation.
add_executable(fsm_alone support/fsm_alone.c $<TARGET_OBJECTS:autonomy_fsm>)
target_link_libraries(fsm_alone PRIVATE autonomy_kv autonomy_base autonomy_evaluation PkgConfig::XXHASH)
target_link_options(fsm_alone PRIVATE -rdynamic)

# The next build: the same sources, one level of behaviour further. Its fsm_build is found before the library's.
add_library(autonomy_next OBJECT next/build.c)
target_link_libraries(autonomy_next PUBLIC autonomy_views)
add_executable(autonomyd-next ${CMAKE_SOURCE_DIR}/node/main.c)
target_link_libraries(autonomyd-next PRIVATE autonomy_next autonomy_node)

# How fast the audit trail is checked; run by tools/bench verify.
add_executable(audit_bench support/audit_bench.c)
target_link_libraries(audit_bench PRIVATE autonomy_cli autonomy_node autonomy_views autonomy_kv)

# What evaluating flags costs (docs/benchmarks.md).
add_executable(flag_bench support/flag_bench.c)
target_link_libraries(flag_bench PRIVATE autonomy_node autonomy_base PkgConfig::CMOCKA)
target_include_directories(flag_bench PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})

# What hosts and plans cost a node (docs/benchmarks.md).
add_executable(fleet_bench support/fleet_bench.c)
target_link_libraries(fleet_bench PRIVATE autonomy_views autonomy_kv autonomy_base PkgConfig::CMOCKA)
target_include_directories(fleet_bench PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})

# Changes a value behind a node's back; run by tests/e2e/cluster/test_split_brain.py.
add_executable(state_edit support/state_edit.c)
target_link_libraries(state_edit PRIVATE autonomy_views autonomy_kv)
target_include_directories(state_edit PRIVATE ${CMAKE_SOURCE_DIR})

# What edged starts in tests and demonstrations.
add_executable(sample-worker support/sample_worker.c)
target_link_libraries(sample-worker PRIVATE autonomy_flags)

# Digests of random logs; run by tools/fingerprint.
add_executable(log_digests support/log_digests.c)
target_link_libraries(log_digests PRIVATE autonomy_views autonomy_kv PkgConfig::CMOCKA)
target_include_directories(log_digests PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})

# The views along a recorded log; run by tools/fingerprint.
add_executable(log_views support/log_views.c)
target_link_libraries(log_views PRIVATE autonomy_fakes autonomy_consensus autonomy_views autonomy_kv autonomy_base)
target_include_directories(log_views PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})

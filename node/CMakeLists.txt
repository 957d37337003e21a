# node: autonomyd, one folder for each subject. http/ with api/ is a library of its own: it sees the node through requests/service.h only. Some files behind
# that header need no node, and are in it.
file(GLOB_RECURSE http_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/http/*.c ${CMAKE_CURRENT_SOURCE_DIR}/api/*.c
  ${CMAKE_CURRENT_SOURCE_DIR}/flags/*.c ${CMAKE_CURRENT_SOURCE_DIR}/files/*.c)
file(GLOB console_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/console/*)
set(runbook ${CMAKE_SOURCE_DIR}/docs/runbooks/quorum-loss.md)
add_custom_command(OUTPUT console_files.c DEPENDS ${console_files} ${runbook} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=console_files.c -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/console -DRUNBOOK=${runbook} -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake)
add_library(autonomy_http STATIC ${http_sources} console_files.c requests/margin.c requests/outcome.c requests/several.c requests/voters.c requests/warnings.c fleet/bearings.c fleet/offers_fit.c fleet/report_fit.c fleet/report_output.c fleet/report_recall.c fleet/lineage.c fleet/stops.c fleet/sync.c fleet/sync_next.c)
target_link_libraries(autonomy_http PUBLIC autonomy_evaluation autonomy_views autonomy_kv autonomy_detect autonomy_httpd)

file(GLOB_RECURSE node_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER node_sources EXCLUDE REGEX "/node/(http/.*|files/.*|flags/.*|api/.*|probe/.*|main|requests/margin|requests/outcome|requests/several|requests/voters|requests/warnings|fleet/bearings|fleet/offers_fit|fleet/report_fit|fleet/report_output|fleet/report_recall|fleet/lineage|fleet/stops|fleet/sync|fleet/sync_next)\\.c$")
add_library(autonomy_node STATIC ${node_sources})
target_link_libraries(autonomy_node PUBLIC autonomy_flags autonomy_probe autonomy_consensus autonomy_wire autonomy_views autonomy_kv autonomy_worker autonomy_http
  autonomy_http_call PkgConfig::UV)
if(SYSTEMD_FOUND)
  target_link_libraries(autonomy_node PUBLIC PkgConfig::SYSTEMD)
  target_compile_definitions(autonomy_node PUBLIC AUTONOMY_HAVE_SYSTEMD=1) # public: a test looks for the notifications
endif()

add_executable(autonomyd main.c)
target_link_libraries(autonomyd PRIVATE autonomy_commit autonomy_node)

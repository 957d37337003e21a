# agent: edged, which runs on every host, and edgectl. They share only base/ with the node.
add_library(autonomy_serve STATIC serve/crew.c serve/local_socket.c serve/serve.c)
target_link_libraries(autonomy_serve PUBLIC autonomy_httpd)

file(GLOB relay_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/relay/*.c ${CMAKE_CURRENT_SOURCE_DIR}/retired/relay_*.c)
add_library(autonomy_relay STATIC ${relay_sources})
target_link_libraries(autonomy_relay PUBLIC autonomy_kv autonomy_disk autonomy_serve autonomy_http_call Threads::Threads)

# What decides without I/O, clock or lock. The simulator links it too.
file(GLOB_RECURSE rule_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/core/*.c)
list(APPEND rule_sources flags/flags_base.c flags/flags_compare.c flags/flags_state.c flags/switch_order.c install/journal.c sync/artifact_report.c sync/node_choice.c sync/node_list.c
     sync/patience.c sync/second_state.c sync/sync_answer.c sync/sync_state.c)
add_library(autonomy_edge_rules STATIC ${rule_sources})
target_link_libraries(autonomy_edge_rules PUBLIC autonomy_evaluation autonomy_base)

file(GLOB_RECURSE edge_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER edge_sources EXCLUDE REGEX "^(main\\.c|edgectl/|relay/|retired/relay_|serve/)")
list(REMOVE_ITEM edge_sources ${rule_sources})
add_library(autonomy_edge STATIC ${edge_sources})
target_link_libraries(autonomy_edge PUBLIC autonomy_edge_rules autonomy_relay autonomy_evaluation autonomy_disk autonomy_tarball Threads::Threads)
add_executable(edged main.c)
target_link_libraries(edged PRIVATE autonomy_commit autonomy_edge)

file(GLOB edgectl_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/edgectl/*.c)
add_executable(edgectl ${edgectl_sources})
target_link_libraries(edgectl PRIVATE autonomy_commit autonomy_disk autonomy_http_call)

# fsm: the deterministic state machine. Whoever links it chooses the disk: autonomy_kv, or a test's own.
autonomy_library(fsm autonomy_base)

# The list of commands comes from their rows. Configuring writes it too, for linters and editors.
set(header ${CMAKE_BINARY_DIR}/include/generated/command_list.h)
set(script ${CMAKE_SOURCE_DIR}/cmake/command_list.cmake)
set(write_header ${CMAKE_COMMAND} -DOUTPUT=${header} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR} -P ${script})
get_target_property(sources autonomy_fsm SOURCES)
execute_process(COMMAND ${write_header} COMMAND_ERROR_IS_FATAL ANY)
add_custom_command(OUTPUT ${header} COMMAND ${write_header} DEPENDS ${sources} ${script} VERBATIM)
target_sources(autonomy_fsm PRIVATE ${header})

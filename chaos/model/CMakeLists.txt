# The model of the rules, and its checker. It shares no code with the state machine.
file(GLOB model_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(model ${model_sources})
target_link_libraries(model PRIVATE autonomy_base)

# chaos/check: reads and writes histories, and reports what node/probe/check finds in them. A library for the simulator and the tests, and a program for the runs on real processes.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
add_library(autonomy_check STATIC ${sources})
target_link_libraries(autonomy_check PUBLIC autonomy_probe)
# report_page.c takes page.html into the program.
set(page ${CMAKE_CURRENT_SOURCE_DIR}/page.html)
set_source_files_properties(report_page.c PROPERTIES COMPILE_DEFINITIONS REPORT_PAGE="${page}" OBJECT_DEPENDS ${page})
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/main.c)
  add_executable(chaos-check main.c)
  target_link_libraries(chaos-check PRIVATE autonomy_check)
endif()

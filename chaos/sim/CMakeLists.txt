# sim: nodes of consensus/ and fsm/ in one thread and virtual time. The parts are libraries, so that unit tests use them too.

# A disk, a worker and a network in memory: objects, since they take the place of kv, disk, worker and wire whole.
file(GLOB fake_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/fake_*.c)
add_library(autonomy_fakes OBJECT ${fake_sources})
target_link_libraries(autonomy_fakes PUBLIC autonomy_base)

# Nodes over the fakes; ids come from a counter, so that a seed plays the same schedule again.
file(GLOB cluster_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cluster*.c)
add_library(autonomy_cluster OBJECT ${cluster_sources})
target_link_libraries(autonomy_cluster PUBLIC autonomy_consensus autonomy_base)
target_link_options(autonomy_cluster INTERFACE "LINKER:--wrap=random_bytes" "LINKER:--wrap=random_id")

# What operators ask for: unit tests draw it, too.
add_library(autonomy_operator OBJECT operator.c)
target_link_libraries(autonomy_operator PUBLIC autonomy_base)

# The simulator: clients, faults, checks, and the real fsm/ over the simulated store.
file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
list(REMOVE_ITEM sim_sources ${fake_sources} ${cluster_sources} ${CMAKE_CURRENT_SOURCE_DIR}/operator.c)
# Its nodes run the next build (tests/next), so that there is a level to raise.
add_executable(sim ${sim_sources} ${CMAKE_SOURCE_DIR}/tests/next/build.c)
target_link_libraries(sim PRIVATE autonomy_check autonomy_cluster autonomy_fakes autonomy_consensus autonomy_views autonomy_base)

# The same frame around whole nodes. Its objects take the place of the libraries' members, and WRAP() replaces single functions.
file(GLOB_RECURSE whole_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/whole/*.c)
add_executable(sim-whole ${whole_sources} main.c children.c commands.c expected.c mutants_table.c trace.c)
target_link_libraries(sim-whole PRIVATE autonomy_operator autonomy_fakes autonomy_node autonomy_edge_rules)
foreach(source ${whole_sources})
  file(STRINGS ${source} wraps REGEX "^WRAP\\(")
  if(wraps)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
    list(TRANSFORM wraps REPLACE "^WRAP\\(([A-Za-z_0-9]+).*" "LINKER:--wrap=\\1")
    target_link_options(sim-whole PRIVATE ${wraps})
  endif()
endforeach()

option(AUTONOMY_SIM_COVERAGE "sim-whole counts the lines of agent/core that it executes; needs gcc" OFF)
if(AUTONOMY_SIM_COVERAGE)
  file(GLOB core_sources ${CMAKE_SOURCE_DIR}/agent/core/*.c)
  set_source_files_properties(${core_sources} PROPERTIES COMPILE_OPTIONS "--coverage;-O0;-fno-lto;-U_FORTIFY_SOURCE")
  set_source_files_properties(children.c PROPERTIES COMPILE_DEFINITIONS SIM_COVERAGE)
  target_sources(sim-whole PRIVATE ${core_sources})
  target_link_options(sim-whole PRIVATE --coverage)
  target_link_options(sim PRIVATE --coverage)
endif()

# chaos: what proves the rest.
add_subdirectory(check)
add_subdirectory(probe)
if(AUTONOMY_CLI_ONLY)
  return()
endif()
add_subdirectory(calls)
add_subdirectory(sim)
add_subdirectory(workload)

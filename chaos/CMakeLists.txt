# chaos: what proves the rest.
add_subdirectory(check)
add_subdirectory(calls)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(workload)

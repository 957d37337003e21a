# Preloaded into the programs under test. Without their sanitizers and hardening: they replace the very functions that those wrap.
foreach(source failing_calls slow_calls slow_disk)
  string(REPLACE _ - name ${source})
  add_library(${name} MODULE ${source}.c)
  set_target_properties(${name} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  target_compile_definitions(${name} PRIVATE _GNU_SOURCE)
  target_compile_options(${name} PRIVATE -Wall -Wextra -Wconversion -Wsign-conversion -Wshadow -U_FORTIFY_SOURCE
    $<$<BOOL:${AUTONOMY_WERROR}>:-Werror>)
endforeach()

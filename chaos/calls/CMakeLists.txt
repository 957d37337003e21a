# Preloaded into the programs under test. Without their sanitizers and hardening: they replace the very functions that those wrap.
foreach(kind failing slow)
  add_library(${kind}-calls MODULE ${kind}_calls.c)
  set_target_properties(${kind}-calls PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  target_compile_definitions(${kind}-calls PRIVATE _GNU_SOURCE)
  target_compile_options(${kind}-calls PRIVATE -Wall -Wextra -Wconversion -Wsign-conversion -Wshadow -U_FORTIFY_SOURCE
    $<$<BOOL:${AUTONOMY_WERROR}>:-Werror>)
endforeach()

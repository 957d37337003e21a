# tools: the operator's command line. It speaks HTTP; from the project it links only the probe, and what reads audit folders offline.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/autonomy/*.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
add_library(autonomy_cli STATIC ${sources})
target_link_libraries(autonomy_cli PUBLIC autonomy_probe autonomy_views autonomy_disk autonomy_tarball autonomy_http_call m)
add_executable(autonomy autonomy/main.c)
target_link_libraries(autonomy PRIVATE autonomy_commit autonomy_cli)

# What is installed beside the programs, printed by the program itself from its command table.
set(printed ${CMAKE_BINARY_DIR}/share)
set(completions ${printed}/autonomy.bash ${printed}/autonomy.zsh ${printed}/autonomy.fish)
add_custom_command(OUTPUT ${printed}/man1/autonomy.1 ${completions}
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${printed}
  COMMAND ${CMAKE_COMMAND} -E make_directory ${printed}/man1
  COMMAND autonomy --help-man ${printed}/man1
  COMMAND autonomy completion bash > ${printed}/autonomy.bash
  COMMAND autonomy completion zsh > ${printed}/autonomy.zsh
  COMMAND autonomy completion fish > ${printed}/autonomy.fish
  DEPENDS autonomy VERBATIM COMMENT "Printing manual pages and shell completion")
add_custom_target(autonomy_printed ALL DEPENDS ${printed}/man1/autonomy.1 ${completions})

if(AUTONOMY_CLI_ONLY)
  return()
endif()

# The load generator: a closed loop over HTTP, gRPC or ZooKeeper's protocol, run by tools/bench.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/load/*.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
add_library(autonomy_load STATIC ${sources})
target_link_libraries(autonomy_load PUBLIC autonomy_base PkgConfig::NGHTTP2)
add_executable(autonomy_bench load/main.c)
target_link_libraries(autonomy_bench PRIVATE autonomy_load)

cmake_minimum_required(VERSION 4.4)
project(autonomy VERSION 0.8.0 LANGUAGES C)

set(oldest_GNU 16)
set(oldest_Clang 22) # for libFuzzer, for arm64, and in a Debian 13 container
if(NOT CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL oldest_${CMAKE_C_COMPILER_ID})
  message(FATAL_ERROR "Building needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, and ${CMAKE_C_COMPILER} is "
    "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}. Put a newer cc first on the PATH, and remove ${CMAKE_BINARY_DIR}. "
    "Or run tools/build-in-container, which needs only podman or Docker.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON) # POSIX and the attributes that base/error.h uses
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

include(cmake/build.cmake) # presets' switches, warnings, dependencies

add_subdirectory(base)
add_subdirectory(fsm)
add_subdirectory(node/probe) # the command line needs it, too
add_subdirectory(tools)
if(NOT AUTONOMY_CLI_ONLY)
  add_subdirectory(chaos)
  add_subdirectory(consensus)
  add_subdirectory(node)
  add_subdirectory(agent)
endif()
include(cmake/install.cmake)
if(AUTONOMY_CLI_ONLY)
  return()
endif()
include(cmake/package.cmake)

if(AUTONOMY_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()

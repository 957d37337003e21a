# What `cmake --install` puts where: the programs, their manual pages, shell completion, documents.
# The components are cli, node and edge.
include(GNUInstallDirs)
set(printed ${CMAKE_BINARY_DIR}/share) # by tools/CMakeLists.txt

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME cli)
install(TARGETS autonomy RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(DIRECTORY ${printed}/man1 DESTINATION ${CMAKE_INSTALL_MANDIR})

# Debian's zsh and fish read vendor folders below /usr, and the shells' own ones below /usr/local; which prefix it is, only
# the installation knows (CPack chooses its own).
set(data ${CMAKE_INSTALL_DATADIR})
install(CODE "
  if(CMAKE_INSTALL_PREFIX STREQUAL \"/usr\")
    set(autonomy_zsh ${data}/zsh/vendor-completions)
  else()
    set(autonomy_zsh ${data}/zsh/site-functions)
  endif()")
install(FILES ${printed}/autonomy.bash DESTINATION ${data}/bash-completion/completions RENAME autonomy)
install(FILES ${printed}/autonomy.zsh DESTINATION "\${autonomy_zsh}" RENAME _autonomy)
install(FILES ${printed}/autonomy.fish DESTINATION ${data}/fish/vendor_completions.d)

install(FILES README.md CHANGELOG.md LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DOCDIR}/docs PATTERN examples EXCLUDE)
install(PROGRAMS docs/examples/client.sh docs/examples/client.py docs/examples/client.mjs docs/examples/alert_receiver.py DESTINATION ${CMAKE_INSTALL_DOCDIR}/docs/examples)
set(example_script PATTERN podman PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
install(DIRECTORY docs/examples/containers DESTINATION ${CMAKE_INSTALL_DOCDIR}/docs/examples ${example_script})
if(AUTONOMY_CLI_ONLY)
  return()
endif()

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME node)
install(TARGETS autonomyd RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})
configure_file(${CMAKE_SOURCE_DIR}/node/autonomyd.8.in ${CMAKE_BINARY_DIR}/autonomyd.8 @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/autonomyd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(PROGRAMS tools/up tools/down DESTINATION ${data}/autonomy/tools) # for the tutorial
install(FILES tools/lib.sh DESTINATION ${data}/autonomy/tools)

set(edge COMPONENT edge)
install(TARGETS edged RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR} ${edge})
install(TARGETS edgectl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} ${edge})
install(FILES docs/edge.md docs/artifacts.md docs/workers.md docs/two-workers.md docs/confinement.md docs/updates.md docs/relay.md
  DESTINATION ${data}/doc/autonomy-edge ${edge})
install(DIRECTORY docs/reference DESTINATION ${data}/doc/autonomy-edge ${edge}
  FILES_MATCHING REGEX "/(agent|archives|hosts|relay|workers)[.]md$")
install(DIRECTORY docs/examples/containers/worker DESTINATION ${data}/doc/autonomy-edge/examples/containers ${edge} ${example_script})

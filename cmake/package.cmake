# The service and the Debian package; tools/package builds it. With AUTONOMY_SERVICE, an installation also brings the systemd
# unit and a template for /etc/autonomy/autonomyd.yaml, at the places that belong to the prefix (/usr: /etc).
option(AUTONOMY_SERVICE "Install the systemd unit and the configuration's template" OFF)
set(AUTONOMY_MAINTAINER "autonomy maintainers <maintainers@autonomy.invalid>" CACHE STRING "of the package")
set(debian ${CMAKE_CURRENT_LIST_DIR}/debian)

set(autonomyd_path ${CMAKE_INSTALL_FULL_SBINDIR}/autonomyd)
set(autonomyd_config ${CMAKE_INSTALL_FULL_SYSCONFDIR}/autonomy/autonomyd.yaml)
configure_file(${debian}/autonomyd.service.in ${CMAKE_BINARY_DIR}/autonomyd.service @ONLY)
if(NOT AUTONOMY_SERVICE)
  return()
endif()
install(FILES ${CMAKE_BINARY_DIR}/autonomyd.service DESTINATION lib/systemd/system)
# The settings in /etc must not be conffiles: `autonomyd init` and `autonomy fleet add` write them, so dpkg would stop an
# unattended upgrade with a question. Each package has a template, which its postinst copies once.
install(FILES ${debian}/autonomyd.yaml DESTINATION ${CMAKE_INSTALL_DATADIR}/autonomy)
install(DIRECTORY DESTINATION ${CMAKE_INSTALL_FULL_SYSCONFDIR}/autonomy)

# The node's package has its own copy of libraft, so that no Debian revision replaces the tested one. tools/package checks which it is.
set(private_libraries ${CMAKE_INSTALL_PREFIX}/lib/${CMAKE_LIBRARY_ARCHITECTURE}/autonomy)
file(REAL_PATH ${pkgcfg_lib_RAFT_raft} raft_file)
target_link_options(autonomyd PRIVATE LINKER:--enable-new-dtags,-rpath,${private_libraries})
install(FILES ${raft_file} DESTINATION ${private_libraries} RENAME libraft.so.0 COMPONENT raft EXCLUDE_FROM_ALL)
install(FILES ${CMAKE_SYSROOT}/usr/share/doc/libraft0/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME libraft.copyright
  COMPONENT raft EXCLUDE_FROM_ALL OPTIONAL)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME autonomy)
set(CPACK_INSTALL_CMAKE_PROJECTS "${CMAKE_BINARY_DIR};autonomy;cli;/;${CMAKE_BINARY_DIR};autonomy;node;/;${CMAKE_BINARY_DIR};autonomy;raft;/")
set(CPACK_PACKAGING_INSTALL_PREFIX ${CMAKE_INSTALL_PREFIX})
set(CPACK_SET_DESTDIR ON) # the configuration lies outside of the prefix
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PRE_BUILD_SCRIPTS ${debian}/finish.cmake)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER ${AUTONOMY_MAINTAINER})
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(script_depends "adduser, init-system-helpers (>= 1.54)")
set(CPACK_DEBIAN_PACKAGE_DEPENDS "${script_depends}")
# No Conflicts: apt would remove a running node to install the command line.
set(CPACK_DEBIAN_PACKAGE_PROVIDES autonomy-cli)
set(CPACK_DEBIAN_PACKAGE_REPLACES autonomy-cli)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "bash-completion, man-db")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "control plane for rollouts, kill switches and flags
A cluster of autonomyd nodes replicates rollout plans, kill switches, flags
and a hash-chained audit trail through Raft, and acts on them: failover and
rollback are commands of the log, so that they happen once and leave a record.

This package has the node, autonomyd, as a systemd service, and the operator's
command line, autonomy.")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${debian}/postinst ${debian}/prerm ${debian}/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)

# The agent's package, autonomy-edge: `cpack --config CPackEdge.cmake` (tools/package --edge). The other one leaves its files out.
set(edged_path ${CMAKE_INSTALL_FULL_SBINDIR}/edged)
set(edged_config ${CMAKE_INSTALL_FULL_SYSCONFDIR}/autonomy/edged.yaml)
configure_file(${debian}/edged.service.in ${CMAKE_BINARY_DIR}/edged.service @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/edged.service DESTINATION lib/systemd/system ${edge})
install(FILES ${debian}/edged.yaml DESTINATION ${CMAKE_INSTALL_DATADIR}/autonomy-edge ${edge})
install(DIRECTORY DESTINATION ${CMAKE_INSTALL_FULL_SYSCONFDIR}/autonomy ${edge})
configure_file(${CMAKE_CURRENT_LIST_DIR}/edge_package.cmake.in ${CMAKE_BINARY_DIR}/CPackEdge.cmake @ONLY)

# The command line alone, autonomy-cli (tools/package --cli).
configure_file(${CMAKE_CURRENT_LIST_DIR}/cli_package.cmake.in ${CMAKE_BINARY_DIR}/CPackCli.cmake @ONLY)

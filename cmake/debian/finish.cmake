# What Debian's policy asks of a package and `cmake --install` doesn't do: compressed manual pages and changelog, the licence
# by its copyright file alone.
set(root ${CPACK_TEMPORARY_INSTALL_DIRECTORY})
set(doc ${root}/usr/share/doc/${CPACK_PACKAGE_NAME})
string(TIMESTAMP today "%a, %d %b %Y %H:%M:%S +0000" UTC) # reproducible with SOURCE_DATE_EPOCH
file(WRITE ${doc}/changelog "${CPACK_PACKAGE_NAME} (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * See CHANGELOG.md, in the packages autonomy and autonomy-cli.

 -- ${CPACK_DEBIAN_PACKAGE_MAINTAINER}  ${today}
")
file(REMOVE ${root}/usr/share/doc/autonomy/LICENSE)
file(COPY ${CMAKE_CURRENT_LIST_DIR}/copyright DESTINATION ${doc} NO_SOURCE_PERMISSIONS)
file(GLOB_RECURSE pages ${root}/usr/share/man/*)
execute_process(COMMAND gzip -9nf ${pages} ${doc}/changelog COMMAND_ERROR_IS_FATAL ANY)

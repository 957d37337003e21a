# Writes version_commit() for the tree SOURCE into OUTPUT. Every build runs this, and the file changes only with the commit.
set(commit "$Format:%H$") # `git archive` fills this in
if(EXISTS ${SOURCE}/.git) # an archive may be unpacked inside another repository
  execute_process(COMMAND git -C ${SOURCE} rev-parse HEAD OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
endif()
string(SUBSTRING ${commit} 0 12 commit)
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "#include \"base/version.h\"\nconst char *version_commit(void) { return \"${commit}\"; }\n")

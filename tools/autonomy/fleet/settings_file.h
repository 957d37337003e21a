/* Reads the file of `settings set --from-file`. Its values become secrets, so nobody could see a misreading afterwards. It therefore takes
 * only lines to which systemd, dotenv, Compose and a shell give no different values. No message contains a part of the file. */
#pragma once

#include "base/archive/environment_file.h"

/** @param path  for messages
 * @param out  gets the variables in the file's order; NULL if the file has none
 * @return why the file is refused, with a line for each fault; NULL if it is accepted */
const char *settings_file_parse(const char *path, struct span text, struct arena *arena,
                                struct variable **out) MUST_USE;

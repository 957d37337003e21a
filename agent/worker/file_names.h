/* The names that an `environment_file` gave at the worker's last start. Once settings have all of them, the file may be deleted.
 *
 * FOLDER/environment-names/DIGEST, by the file's path, has one name on each line and then a line with a dot. Without that line,
 * the names are unknown. Only the confined child reads the `environment_file`, so it opens this record before it is confined.
 *
 * Threads: any. */
#pragma once

#include "base/archive/environment_file.h"
#include "base/revision.h"

/** @param folder  the artifact's folder
 * @param path  the path of the artifact's environment_file
 * @return a descriptor that closes on exec, or -1 if the record can't be opened */
int file_names_open(const char *folder, const char *path, bool writes);
/** If the write fails, the names count as unknown. */
void file_names_write(int record, const struct variable *variables);
bool file_names_are_known(const char *folder, const char *path);
/** @param missing  the error of the missing file, which gets the advice  @return ERROR_OK: the settings have every name */
enum error_code file_names_check(int record, const struct revision *settings, struct error *missing) MUST_USE;

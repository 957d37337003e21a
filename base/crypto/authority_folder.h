/* The authority as files in a folder: authority.key has all of it; authority.pem is for everybody to read. */
#pragma once

#include "base/crypto/authority.h"

#define AUTHORITY_CERTIFICATE "authority.pem"
#define AUTHORITY_KEY         "authority.key"

/** @return ERROR_INVALID, or as file_read(): the message names the file */
enum error_code authority_load(const char *folder, struct authority **out, struct error *error) MUST_USE;
/** The same of an authority.key anywhere. */
enum error_code authority_load_file(const char *path, struct authority **out, struct error *error) MUST_USE;
/** Could another authority ever be saved there? Nothing is written.
 * @return ERROR_DENIED: the folder is read-only, or one of its files is mounted there */
enum error_code authority_folder_check(const char *folder, struct error *error) MUST_USE;
/** Makes a folder in which everybody may read, if it is missing; like disk_folder_make(). */
enum error_code authority_folder_make(const char *folder, struct error *error) MUST_USE;
/** Makes the folder if it is missing.
 * @param replace  the one that is there; else that is ERROR_EXISTS, and nothing was changed. Its key decides: after an
 * error the new one may be there with the old certificate; repeat it, or call authority_show() */
enum error_code authority_save(const struct authority *self, const char *folder, bool replace,
                               struct error *error) MUST_USE;
/** Writes the certificate again when it isn't that of the key. */
enum error_code authority_show(const struct authority *self, const char *folder,
                               struct error *error) MUST_USE;

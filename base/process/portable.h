/* Lets a program run from the tarball, which brings its own loader and C library (docs/decisions/0058).
 *
 * There, /proc/self/exe is the loader, and the system's locales, converters and name service modules belong to another C library.
 * In any other installation these functions do the usual thing. */
#pragma once

#include <locale.h>
#include <spawn.h>

/** Call it first in main(), before there are threads. The environment is unchanged afterwards. */
void portable_init(void);

/** @return a C.UTF-8 locale for LC_CTYPE, to be freed with freelocale(); 0 if there is none */
locale_t portable_new_utf8_locale(void);

/** @return the system's file of trusted authorities; NULL if libcurl's default applies */
const char *portable_find_ca_file(void);

/** posix_spawn() for the running program, even after an upgrade has replaced it. @return 0, or an errno value */
int portable_spawn_self(const posix_spawn_file_actions_t *files, const posix_spawnattr_t *attributes,
                        char *const *arguments, pid_t *out);

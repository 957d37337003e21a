#include "base/process/portable.h"

#include <errno.h>
#include <iconv.h>
#include <limits.h>
#include <nss.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

#define SELF   "/proc/self/exe"
#define LOADER "/autonomy-loader" /* tools/portable.sh gives it this name */

static char libraries[PATH_MAX]; /* the tarball's lib folder; empty in other installations */
static locale_t bundled_utf8;

static void load_locale(void)
{
    bundled_utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

/** The C library reads its list of converters once, at the first use of any. */
static void load_converters(void)
{
    iconv_t converter = iconv_open("UTF-8", "ASCII");
    if ((intptr_t)converter != -1)
        (void)iconv_close(converter);
}

/** Only a variable can name the folder, and the programs that we start mustn't inherit it. */
static void load_from_libraries(const char *variable, void (*load)(void))
{
    char setting[PATH_MAX + 32], **inherited = environ;
    char *own[] = {setting, NULL};
    snprintf(setting, sizeof setting, "%s=%s", variable, libraries);
    environ = own;
    load();
    environ = inherited;
}

void portable_init(void)
{
    char path[PATH_MAX] = "";
    const char *name = readlink(SELF, path, sizeof path - 1) > 0 ? strrchr(path, '/') : NULL;
    if (!name || strcmp(name, LOADER) != 0)
        return;
    memcpy(libraries, path, (size_t)(name - path));
    load_from_libraries("GCONV_PATH", load_converters);
    load_from_libraries("LOCPATH", load_locale);
    /* These two services are built into the C library. */
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("passwd", "files");
    (void)__nss_configure_lookup("group", "files");
}

locale_t portable_new_utf8_locale(void)
{
    return bundled_utf8 ? duplocale(bundled_utf8) : newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

const char *portable_find_ca_file(void)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };
    for (size_t i = 0; libraries[0] && i < sizeof files / sizeof files[0]; i++)
        if (access(files[i], R_OK) == 0)
            return files[i];
    return NULL;
}

int portable_spawn_self(const posix_spawn_file_actions_t *files, const posix_spawnattr_t *attributes,
                        char *const *arguments, pid_t *out)
{
    if (!libraries[0])
        return posix_spawn(out, SELF, files, attributes, arguments, environ);
    char option[] = "--library-path"; /* as in cmake/portable/launcher */
    char *const first[] = {arguments[0], option, libraries, program_invocation_name};
    const size_t first_count = sizeof first / sizeof first[0];
    size_t count = 0;
    while (arguments[count])
        count++;
    char **all = memory_zero(first_count + count, sizeof *all);
    memcpy(all, first, sizeof first);
    memcpy(all + first_count, arguments + 1, count * sizeof *all);
    const int problem = posix_spawn(out, SELF, files, attributes, all, environ);
    free(all);
    return problem;
}

#include "base/archive/tarball_rules.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"

#define NAME_BYTES 255u /* of one file, as file systems have it */

/* A name as it may stand in a message. */
static enum error_code refuse(struct error *error, const char *name, const char *why)
{
    char shown[120];
    snprintf(shown, sizeof shown, "%s", name);
    utf8_mend(shown);
    text_disarm(shown);
    return error_set(error, ERROR_DENIED, "the archive has \"%s\", which %s", shown, why);
}

/* The next name of a path; 0 bytes at its end. */
static size_t next_name(const char **at)
{
    *at += strspn(*at, "/");
    return strcspn(*at, "/");
}

static bool is_name(const char *at, size_t bytes, const char *name)
{
    return strlen(name) == bytes && memcmp(at, name, bytes) == 0;
}

enum error_code tarball_path(const char *written, char out[TARBALL_PATH_BYTES], struct error *error)
{
    size_t length = 0, bytes;
    unsigned depth = 0;
    if (written[0] == '/')
        return refuse(error, written, "is an absolute path");
    for (const char *at = written; (bytes = next_name(&at)) > 0; at += bytes) {
        if (is_name(at, bytes, "."))
            continue;
        if (is_name(at, bytes, ".."))
            return refuse(error, written, "leads out of its folder");
        for (size_t i = 0; i < bytes; i++)
            if ((unsigned char)at[i] < 0x20 || at[i] == 0x7f)
                return refuse(error, written, "has a control character");
        if (bytes > NAME_BYTES || length + bytes + 2 > TARBALL_PATH_BYTES)
            return refuse(error, written, "is too long");
        if (++depth > TARBALL_DEPTH_MAX)
            return refuse(error, written, "has too many folders within folders");
        if (length > 0)
            out[length++] = '/';
        memcpy(out + length, at, bytes);
        length += bytes;
    }
    out[length] = '\0';
    return ERROR_OK;
}

enum error_code tarball_link(const char *path, const char *target, struct error *error)
{
    unsigned folders = 0; /* between the root and the link */
    bool descends = false;
    size_t bytes;
    for (const char *at = path; (at = strchr(at, '/')); at++)
        folders++;
    if (target[0] == '/' || target[0] == '\0' || strlen(target) >= TARBALL_PATH_BYTES)
        return refuse(
            error, path,
            "is a link to an absolute path, or to none; a host takes those to folders in its links_to");
    for (const char *at = target; (bytes = next_name(&at)) > 0; at += bytes) {
        if (is_name(at, bytes, "."))
            continue;
        if (!is_name(at, bytes, "..")) {
            descends = true;
            continue;
        }
        if (descends)
            return refuse(error, path, "is a link with \"..\" behind a name; write \"..\" first");
        if (folders == 0)
            return refuse(error, path, "is a link out of the archive's folder");
        folders--;
    }
    return ERROR_OK;
}

bool tarball_link_to_host(const char *target, const char *const *folders, size_t folder_count)
{
    size_t bytes;
    if (target[0] != '/' || strlen(target) >= TARBALL_PATH_BYTES)
        return false;
    for (const char *at = target; (bytes = next_name(&at)) > 0; at += bytes)
        if (is_name(at, bytes, ".."))
            return false;
    for (size_t i = 0; i < folder_count; i++) {
        size_t length = strlen(folders[i]);
        while (length > 0 && folders[i][length - 1] == '/')
            length--;
        if (strncmp(target, folders[i], length) == 0 && (target[length] == '/' || target[length] == '\0'))
            return true;
    }
    return false;
}

bool tarball_link_to_python(const char *target)
{
    static const char *const programs[] = {"/bin/python", "/usr/bin/python", "/usr/local/bin/python"};
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        const size_t length = strlen(programs[i]);
        if (strncmp(target, programs[i], length) == 0)
            return target[length + strspn(target + length, "0123456789.")] == '\0' &&
                   strlen(target) < NAME_BYTES;
    }
    return false;
}

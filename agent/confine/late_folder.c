/* The record is a list of texts that each end with a NUL: first the identity of each folder, and then the paths of their parents,
 * which begin and end with a slash. So a record that is half written names no parent whose folders it lacks. */
#include "agent/confine/late_folder.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"

#define RECORD_BYTES_MAX (16u * 1024u * 1024u)
#define IDENTITY_BYTES   80u
#define PACKAGED_PARENTS "/var/lib/"
#define ASK_UNIQUE_MOUNT                                                                                     \
    0x4000u /* STATX_MNT_ID_UNIQUE; before Linux 6.8, a later mount may get the same id */

struct listing {
    char parent[PATH_MAX];
    struct bytes *record;
    const char *shown; /* the parent, as the worker knows it */
    char *found;
};

/** Asks no file server, since one that is down would block the caller, and triggers no automount. @return false: the entry isn't a folder */
static bool identify(const char *parent, const char *name, struct statx *status, char out[IDENTITY_BYTES])
{
    char path[PATH_MAX + NAME_MAX + 1];
    snprintf(path, sizeof path, "%s%s", parent, name);
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC,
              STATX_TYPE | STATX_MODE | STATX_UID | STATX_INO | STATX_MNT_ID | ASK_UNIQUE_MOUNT,
              status) != 0 ||
        !S_ISDIR(status->stx_mode))
        return false;
    snprintf(out, IDENTITY_BYTES, "%x:%x:%llx:%llx", status->stx_dev_major, status->stx_dev_minor,
             (unsigned long long)status->stx_mnt_id, (unsigned long long)status->stx_ino);
    return true;
}

static bool is_listed(const struct bytes *list, const char *text)
{
    for (size_t at = 0; at < list->length; at += strlen((const char *)list->data + at) + 1)
        if (strcmp((const char *)list->data + at, text) == 0)
            return true;
    return false;
}

/* --- at the worker's start --- */

void late_folder_forget(void)
{
    const int file = memfd_create("edged-folders", MFD_CLOEXEC);
    (void)close(KEEPER_FOLDERS_FD);
    if (file < 0)
        return;
    (void)dup3(file, KEEPER_FOLDERS_FD, O_CLOEXEC);
    close(file);
}

static void record_folder(void *context, const char *name)
{
    const struct listing *self = context;
    char identity[IDENTITY_BYTES];
    struct statx status;
    if (identify(self->parent, name, &status, identity))
        bytes_append(self->record, identity, strlen(identity) + 1);
}

/** /tmp and the user's own folders aren't watched, because folders come and go there all the time. */
static bool is_watched(const char *parent)
{
    return strncmp(parent, PACKAGED_PARENTS, strlen(parent)) == 0 || access(parent, W_OK) != 0;
}

void late_folder_record(const struct landlock *rules)
{
    SCOPED_BYTES(record, 0);
    struct listing listing = {.record = &record};
    struct error unlisted = {0};
    SCOPED_BYTES(parents, 0);
    for (const struct hidden_path *hidden = rules->hidden; hidden; hidden = hidden->next)
        for (const char *slash = strchr(hidden->path, '/'); slash; slash = strchr(slash + 1, '/')) {
            snprintf(listing.parent, sizeof listing.parent, "%.*s", (int)(slash + 1 - hidden->path),
                     hidden->path);
            if (!is_listed(&parents, listing.parent) && is_watched(listing.parent) &&
                disk_list(listing.parent, record_folder, &listing, &unlisted) == ERROR_OK)
                bytes_append(&parents, listing.parent, strlen(listing.parent) + 1);
        }
    (void)!(file_write(KEEPER_FOLDERS_FD, record.data, record.length) &&
            file_write(KEEPER_FOLDERS_FD, parents.data, parents.length));
}

/* --- later --- */

/** A restart wouldn't open another user's private folder. A mount is judged by its mode alone, so that its server isn't asked. */
static bool may_be_entered(const char *parent, const char *name, const struct statx *status)
{
    char path[PATH_MAX + NAME_MAX + 1];
    snprintf(path, sizeof path, "%s%s", parent, name);
    if (status->stx_attributes & STATX_ATTR_MOUNT_ROOT)
        return (status->stx_mode & (S_IXGRP | S_IXOTH)) || status->stx_uid == geteuid();
    return access(path, X_OK) == 0;
}

static void compare_folder(void *context, const char *name)
{
    const struct listing *self = context;
    char identity[IDENTITY_BYTES], path[KEEPER_REASON_BYTES];
    struct statx status;
    if (!identify(self->parent, name, &status, identity) || is_listed(self->record, identity) ||
        !may_be_entered(self->parent, name, &status))
        return;
    (void)text_print(path, sizeof path, "%s%s", self->shown, name);
    if (!self->found[0] || strcmp(path, self->found) < 0)
        memcpy(self->found, path, sizeof path);
}

/* Looks through the keeper's root, since an agent that systemd has restarted sees different mounts. */
void late_folder_find(pid_t keeper, char out[KEEPER_REASON_BYTES])
{
    char path[64];
    SCOPED_BYTES(record, 0);
    struct listing listing = {.record = &record, .found = out};
    struct error unlisted = {0};
    out[0] = '\0';
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)keeper, KEEPER_FOLDERS_FD);
    (void)!file_read_up_to(path, RECORD_BYTES_MAX, &record, NULL);
    const size_t length = record.length;
    bytes_append(&record, "", 1);
    for (size_t at = 0; at < length; at += strlen(listing.shown) + 1) {
        listing.shown = (const char *)record.data + at;
        if (listing.shown[0] != '/' || at + strlen(listing.shown) == length)
            continue;
        (void)text_print(listing.parent, sizeof listing.parent, "/proc/%d/root%s", (int)keeper,
                         listing.shown);
        (void)!disk_list(listing.parent, compare_folder, &listing, &unlisted);
    }
    utf8_mend(out);
    text_disarm(out);
}

#include "node/relay/intake_walk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/path.h"
#include "node/relay/intake.h"

#define NAME_ROOM (2 * (SEGMENT_NAME_BYTES_MAX + 1)) /* a folder that is fine, and any entry of it */

struct level {
    DIR *folder;
    int watch;
    size_t length; /* of its part of the name */
    bool locked;   /* a subfolder that an uploader has made for itself */
};

/** A walk through one stream. */
struct descent {
    struct intake_walk *walk;
    const char *stream;
    bool wanted; /* by some peer */
    bool aside;  /* only to files that are aside, or to all others */
    char name[NAME_ROOM];
    struct level levels[SEGMENT_FOLDERS_MAX + 1];
    size_t depth;
};

bool intake_is_aside(const char *entry)
{
    return strncmp(entry, INTAKE_ASIDE, strlen(INTAKE_ASIDE)) == 0 && strlen(entry) > INTAKE_ASIDE_BYTES;
}

static bool is_unfinished(const char *entry)
{
    static const char *const endings[] = {".part", ".filepart", ".tmp", ".crdownload"};
    const size_t length = strlen(entry);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (length > strlen(endings[i]) && strcmp(entry + length - strlen(endings[i]), endings[i]) == 0)
            return true;
    return entry[0] == '.';
}

/* --- what stays --- */

void intake_blame(struct error *error, const char *stream, const char *name)
{
    char path[3 * (SEGMENT_NAME_BYTES_MAX + 1)], shown[160];
    snprintf(path, sizeof path, "%s%s%s", stream, name[0] ? "/" : "", name);
    segment_name_show(span_text(path), shown, sizeof shown);
    (void)error_prefix(error, "%s stays in the outbox", shown);
}

static void count_stuck(struct intake_walk *self, const char *stream, const char *name, const char *why)
{
    if (self->stuck++ > 0)
        return;
    (void)error_set(&self->example, ERROR_INVALID, "%s", why);
    intake_blame(&self->example, stream, name);
}

/** The walk to files that are aside meets everything else, too, and counts none of it. */
static void leave_stuck(struct descent *self, const char *why)
{
    if (!self->aside)
        count_stuck(self->walk, self->stream, self->name, why);
}

/* --- one stream --- */

/** @return DT_UNKNOWN: it is gone */
static unsigned char type_of(DIR *folder, const struct dirent *entry)
{
    struct stat status;
    if (entry->d_type == DT_UNKNOWN &&
        fstatat(dirfd(folder), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0)
        return (unsigned char)IFTODT(status.st_mode);
    return entry->d_type;
}

/** The one that `self->name` names. @param flags  more of them for open() */
static void enter_folder(struct descent *self, int parent, const char *entry, int flags)
{
    char stream[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    struct error error = {0};
    size_t length = strlen(self->name);
    if (self->depth > SEGMENT_FOLDERS_MAX || length + 2 > SEGMENT_NAME_BYTES_MAX) {
        leave_stuck(self, SEGMENT_NAME_RULE);
        return;
    }
    const int fd = openat(parent, entry, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
    DIR *folder = fd >= 0 ? fdopendir(fd) : NULL;
    if (!folder) {
        if (errno != ENOENT) {
            (void)error_set(&error, ERROR_IO, "it can't be opened as a folder: %s", strerror(errno));
            leave_stuck(self, error.message);
        }
        if (fd >= 0)
            close(fd);
        return;
    }
    path_join(stream, self->walk->settings->outbox, self->stream);
    path_join(path, stream, self->name);
    if (length > 0)
        self->name[length++] = '/';
    const bool locked = length > 0 && faccessat(fd, ".", W_OK, AT_EACCESS) != 0 && errno == EACCES;
    self->levels[self->depth++] =
        (struct level){folder, self->wanted ? quiet_watch(self->walk->quiet, path) : 0, length, locked};
}

/** @return false: the visitor wants no more */
static bool meet_entry(struct descent *self, const struct level *level, const struct dirent *entry)
{
    struct error error = {0};
    const unsigned char type = type_of(level->folder, entry);
    const bool aside = type == DT_REG && intake_is_aside(entry->d_name);
    self->walk->met_aside = self->walk->met_aside || aside;
    if (type == DT_UNKNOWN || (!aside && is_unfinished(entry->d_name)))
        return true;
    snprintf(self->name + level->length, sizeof self->name - level->length, "%s",
             entry->d_name + (aside ? INTAKE_ASIDE_BYTES : 0));
    if (type == DT_DIR)
        enter_folder(self, dirfd(level->folder), entry->d_name, O_NOFOLLOW);
    else if (intake_check(self->walk->settings, self->stream, span_text(self->name), &error) != ERROR_OK)
        leave_stuck(self, error.message);
    else if (type == DT_LNK)
        leave_stuck(self, "it is a symbolic link; drop the file itself, or a hard link to it");
    else if (type != DT_REG)
        leave_stuck(self, "it is a pipe, a socket or a device, and only regular files are sent");
    else if (level->locked)
        leave_stuck(self, "edged couldn't remove it; let edged write to its folder");
    else if (aside == self->aside)
        return self->walk->visit(self->walk->context,
                                 &(struct intake_file){self->stream, self->name, entry->d_name,
                                                       dirfd(level->folder), level->watch});
    return true;
}

/** @return whether it has seen all of it */
static bool walk_stream(struct intake_walk *walk, int outbox, const char *stream, bool aside)
{
    struct descent self = {.walk = walk, .stream = stream, .aside = aside};
    struct error error = {0};
    bool more = true;
    self.wanted = intake_check(walk->settings, stream, span_text("x"), &error) == ERROR_OK;
    enter_folder(&self, outbox, stream, 0); /* a stream's own folder may be a link */
    quiet_listen(walk->quiet, clock_monotonic_ms());
    while (self.depth > 0) {
        const struct level *level = &self.levels[self.depth - 1];
        const struct dirent *entry = more ? readdir(level->folder) : NULL;
        if (entry)
            more = meet_entry(&self, level, entry) && !quiet_is_crowded(walk->quiet);
        else
            closedir(self.levels[--self.depth].folder);
    }
    walk->end(walk->context, stream);
    return more;
}

/* --- the outbox --- */

static void meet_stream(struct intake_walk *self, int outbox, const char *entry)
{
    struct stat status;
    const bool folder = fstatat(outbox, entry, &status, 0) == 0 && S_ISDIR(status.st_mode);
    if (entry[0] == '.' || strcmp(entry, "lost+found") == 0 || (!folder && is_unfinished(entry)))
        return;
    if (!folder) {
        count_stuck(self, entry, "", "it is in no stream; move it to STREAM/NAME in the outbox");
        return;
    }
    if (self->aside_first)
        (void)walk_stream(self, outbox, entry, true);
    if (!walk_stream(self, outbox, entry, false))
        self->partial = true;
}

void intake_walk(struct intake_walk *self)
{
    const struct dirent *entry;
    DIR *outbox = opendir(self->settings->outbox);
    if (!outbox && errno != ENOENT) {
        (void)path_error(&self->example, self->settings->outbox);
        self->stuck++;
    }
    if (!outbox)
        return;
    while ((entry = readdir(outbox)))
        meet_stream(self, dirfd(outbox), entry->d_name);
    closedir(outbox);
}

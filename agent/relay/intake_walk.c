#include "agent/relay/intake_walk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/relay/intake.h"
#include "base/clock.h"
#include "base/disk/path.h"

#define NAME_ROOM (2 * (SEGMENT_NAME_BYTES_MAX + 1)) /* a folder that is fine, and any entry of it */

struct level {
    DIR *folder;
    int watch;
    size_t length; /* of its part of the name */
    bool locked;   /* a subfolder that an uploader has made for itself */
};

/** A file that may be taken in. */
struct candidate {
    struct timespec modified;
    uint32_t name, entry; /* where they are in the texts */
    int watch;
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
    struct bytes candidates, texts;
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

static void note_candidate(struct descent *self, const struct level *level, const char *entry)
{
    struct stat status = {0}; /* if that fails, the visitor finds out why */
    (void)fstatat(dirfd(level->folder), entry, &status, AT_SYMLINK_NOFOLLOW);
    struct candidate candidate = {
        .modified = status.st_mtim, .name = (uint32_t)self->texts.length, .watch = level->watch};
    bytes_append(&self->texts, self->name, strlen(self->name) + 1);
    candidate.entry = candidate.name + (uint32_t)level->length;
    if (self->aside) {
        candidate.entry = (uint32_t)self->texts.length;
        bytes_append(&self->texts, entry, strlen(entry) + 1);
    }
    bytes_append(&self->candidates, &candidate, sizeof candidate);
}

static void meet_entry(struct descent *self, const struct level *level, const struct dirent *entry)
{
    struct error error = {0};
    const unsigned char type = type_of(level->folder, entry);
    const bool aside = type == DT_REG && intake_is_aside(entry->d_name);
    self->walk->met_aside = self->walk->met_aside || aside;
    if (type == DT_UNKNOWN || (!aside && is_unfinished(entry->d_name)))
        return;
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
        note_candidate(self, level, entry->d_name);
}

/** @return whether it has seen all of the stream */
static bool find_candidates(struct descent *self, int outbox)
{
    bool more = true;
    enter_folder(self, outbox, self->stream, 0); /* a stream's own folder may be a link */
    while (self->depth > 0) {
        const struct level *level = &self->levels[self->depth - 1];
        const struct dirent *entry = more ? readdir(level->folder) : NULL;
        if (entry)
            meet_entry(self, level, entry);
        else
            closedir(self->levels[--self->depth].folder);
        more = self->candidates.length < INTAKE_SORTED_MAX * sizeof(struct candidate);
    }
    return more;
}

/* --- the oldest first --- */

static int compare_ages(const void *first, const void *second, void *texts)
{
    const struct candidate *a = first, *b = second;
    if (a->modified.tv_sec != b->modified.tv_sec)
        return a->modified.tv_sec < b->modified.tv_sec ? -1 : 1;
    if (a->modified.tv_nsec != b->modified.tv_nsec)
        return a->modified.tv_nsec < b->modified.tv_nsec ? -1 : 1;
    return strcmp((const char *)texts + a->name, (const char *)texts + b->name);
}

/** The folder of the file with this name. @return -1: it has gone since, and the next walk sees why */
static int open_folder_of(int outbox, const char *stream, const char *name)
{
    char part[NAME_ROOM];
    int fd = openat(outbox, stream, O_PATH | O_DIRECTORY | O_CLOEXEC);
    for (const char *slash; fd >= 0 && (slash = strchr(name, '/')); name = slash + 1) {
        const int parent = fd;
        snprintf(part, sizeof part, "%.*s", (int)(slash - name), name);
        fd = openat(parent, part, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        close(parent);
    }
    return fd;
}

static void visit_candidates(struct descent *self, int outbox)
{
    struct candidate *candidates = (void *)self->candidates.data;
    const size_t count = self->candidates.length / sizeof *candidates;
    const char *texts = (const char *)self->texts.data;
    bool more = true;
    if (count > 0)
        qsort_r(candidates, count, sizeof *candidates, compare_ages, self->texts.data);
    for (size_t i = 0; i < count && more; i++) {
        const char *name = texts + candidates[i].name;
        const struct intake_file file = {self->stream, name, texts + candidates[i].entry,
                                         open_folder_of(outbox, self->stream, name), candidates[i].watch};
        if (file.folder < 0)
            continue;
        more = self->walk->visit(self->walk->context, &file) && !quiet_is_crowded(self->walk->quiet);
        close(file.folder);
    }
}

/** @return whether it has seen all of it */
static bool walk_stream(struct intake_walk *walk, int outbox, const char *stream, bool aside)
{
    struct descent self = {.walk = walk, .stream = stream, .aside = aside};
    struct error error = {0};
    bytes_init(&self.candidates, 0);
    bytes_init(&self.texts, 0);
    self.wanted = intake_check(walk->settings, stream, span_text("x"), &error) == ERROR_OK;
    const bool whole = find_candidates(&self, outbox);
    quiet_listen(walk->quiet, clock_monotonic_ms());
    visit_candidates(&self, outbox);
    bytes_done(&self.candidates);
    bytes_done(&self.texts);
    walk->end(walk->context, stream);
    return whole;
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
    (void)quiet_watch(self->quiet, self->settings->outbox); /* for new streams */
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
    quiet_listen(self->quiet, clock_monotonic_ms()); /* also when there is no stream */
}

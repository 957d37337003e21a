#include "agent/flags/flags.h"

#include <fcntl.h>
#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "agent/confine/shared.h"
#include "agent/flags/reserve.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/snapshot.h"
#include "base/logger.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: targeting */

#define POSITION_ATTRIBUTE "user.edged.position"
#define POSITION_BYTES     256u

struct edge_flags {
    const char *state_dir;
    char path[PATH_TEXT_BYTES]; /* changed under both locks */
    struct clock clock;

    pthread_mutex_t changing; /* of these, and of the file on the disk */
    struct flags_state state;
    struct withdrawn_flags withdrawn;
    uint64_t noted_ms; /* when somebody was heard, as far as the disk knows: it is the file's time */

    pthread_mutex_t lock; /* of these, which others read; never held while the disk works */
    struct flag_snapshot *snapshot;
    json_t *unread; /* {name of a staged change: {key: ...}}, until a program asks for one of its flags */
    struct flags_status {
        size_t count;
        bool lease_lost;
        char problem[ERROR_MESSAGE_BYTES];  /* with the file; "": none */
        char left_out[ERROR_MESSAGE_BYTES]; /* which flags the control plane didn't send, and why; "": none */
    } status;
};

/* --- the file --- */

static void say_problem(struct edge_flags *self, const char *problem)
{
    pthread_mutex_lock(&self->lock);
    const bool news = strcmp(self->status.problem, problem) != 0;
    snprintf(self->status.problem, sizeof self->status.problem, "%s", problem);
    pthread_mutex_unlock(&self->lock);
    if (news && problem[0] != '\0')
        log_error("flags", "programs of this host may get old ones", "why=\"%s\"", problem);
}

/* Programs that ask get it from here on. */
static void show(struct edge_flags *self, const json_t *file, const json_t *shared)
{
    struct flag_snapshot *fresh = flag_file_compile(file);
    const size_t count = json_object_size(json_object_get(shared, "flags"));
    const bool lost = flag_file_lease_lost(shared);
    const char *left_out = json_string_value(json_object_get(shared, FLAG_FILE_LEFT_OUT));
    pthread_mutex_lock(&self->lock);
    struct flag_snapshot *before = self->snapshot;
    self->snapshot = fresh;
    self->status.count = count;
    self->status.lease_lost = lost;
    snprintf(self->status.left_out, sizeof self->status.left_out, "%s", left_out ? left_out : "");
    utf8_mend(self->status.left_out);
    pthread_mutex_unlock(&self->lock);
    flag_snapshot_release(before);
}

/* So that after a restart, too, a stale node can't bring back a switch that was reset. It isn't in the text, whose digest must
 * match the node's. Without it the host only obeys more. */
static void store_position(const struct edge_flags *self)
{
    struct bytes text;
    if (self->state.order.file_at == NULL)
        return;
    flags_file_text(self->state.order.file_at, &text);
    (void)setxattr(self->path, POSITION_ATTRIBUTE, text.data, text.length, 0);
    bytes_done(&text);
}

static json_t *read_position(const struct edge_flags *self)
{
    char text[POSITION_BYTES];
    struct error ignored = {0};
    json_t *position = NULL;
    const ssize_t bytes = getxattr(self->path, POSITION_ATTRIBUTE, text, sizeof text);
    return bytes > 0 && json_parse(span_of(text, (size_t)bytes), &position, &ignored) == ERROR_OK ? position
                                                                                                  : NULL;
}

/* What the disk doesn't take is tried again, since the file is for programs, too.
 * @param sent  the text of the shared file, with FLAGS_REPLACED */
static void keep(struct edge_flags *self, enum flags_change change, struct span sent)
{
    if (change == FLAGS_UNCHANGED)
        return;
    json_t *own = flag_file_compose(self->state.file, self->state.host),
           *file = own != NULL ? own : self->state.file;
    struct error error = {0};
    struct bytes text = {0};
    struct stat before;
    /* The time of the file is that of the lease. */
    const bool keeps_time =
        (change == FLAGS_RECOMPOSED || change == FLAGS_CANARY_DROPPED) && stat(self->path, &before) == 0;
    withdrawn_flags_follow(&self->withdrawn, self->state.host.staged, self->state.file,
                           clock_now_ms(&self->clock));
    show(self, file, self->state.file);
    if (own != NULL || change != FLAGS_REPLACED)
        flags_file_text(file, &text);
    const bool written =
        reserve_replace(self->path, text.length > 0 ? bytes_span(&text) : sent, &error) == ERROR_OK;
    if (written) {
        store_position(self);
        shared_announce(self->state_dir, EDGE_FLAGS_FILE);
    }
    if (keeps_time)
        (void)!utimensat(AT_FDCWD, self->path, (struct timespec[]){before.st_atim, before.st_mtim}, 0);
    flags_state_note_write(&self->state, written, clock_now_ms(&self->clock));
    say_problem(self, error.message);
    bytes_done(&text);
    json_decref(own);
}

static void note_unread(struct edge_flags *self, const json_t *staged)
{
    json_t *unread = json_object(), *change;
    size_t i;
    pthread_mutex_lock(&self->lock);
    json_array_foreach(staged, i, change)
    {
        const char *name = json_member_text(change, "name"), *flags = json_member_text(change, "flags");
        json_object_set_new(unread, name,
                            *flags ? json_loads(flags, 0, NULL)
                                   : json_incref(json_object_get(self->unread, name)));
    }
    json_decref(self->unread);
    self->unread = unread;
    pthread_mutex_unlock(&self->lock);
}

bool edge_flags_take(struct edge_flags *self, struct span text, bool killed_only, struct json_t *staged,
                     const struct json_t *order)
{
    struct error error = {0};
    struct flags_news news;
    if (!flags_news_read(text, killed_only, staged, &news, &error)) {
        say_problem(self, error.message);
        return false;
    }
    news.order = order;
    pthread_mutex_lock(&self->changing);
    if (news.staged != NULL)
        note_unread(self, news.staged);
    const enum flags_change change = flags_state_take(&self->state, &news, clock_now_ms(&self->clock));
    keep(self, change, text);
    flags_news_done(&news);
    pthread_mutex_unlock(&self->changing);
    return change == FLAGS_KILLED;
}

struct flags_base *edge_flags_base(struct edge_flags *self)
{
    return &self->state.base;
}

struct json_t *edge_flags_report_local(struct edge_flags *self)
{
    pthread_mutex_lock(&self->changing);
    json_t *local = switch_order_report(&self->state.order);
    pthread_mutex_unlock(&self->changing);
    return local;
}

void edge_flags_note_reference(struct edge_flags *self, struct span text, bool is_ahead)
{
    pthread_mutex_lock(&self->changing);
    flags_state_note_reference(&self->state, text, is_ahead);
    pthread_mutex_unlock(&self->changing);
}

struct json_t *edge_flags_compare(struct edge_flags *self)
{
    pthread_mutex_lock(&self->changing);
    json_t *memory = flags_state_compare(&self->state);
    pthread_mutex_unlock(&self->changing);
    return memory;
}

/* --- staged changes --- */

size_t edge_flags_count_staged(struct edge_flags *self)
{
    pthread_mutex_lock(&self->changing);
    const size_t count = json_array_size(self->state.host.staged);
    pthread_mutex_unlock(&self->changing);
    return count;
}

void edge_flags_report(struct edge_flags *self, struct json_t *artifacts)
{
    json_t *change;
    size_t i;
    pthread_mutex_lock(&self->changing);
    pthread_mutex_lock(&self->lock);
    json_array_foreach(self->state.host.staged, i, change)
    {
        json_t *row = flag_staged_report(change, self->state.write_ms == 0);
        if (json_object_get(self->unread, json_member_text(change, "name")) == NULL)
            json_object_set_new(row, "detail", json_string(STAGED_READ));
        json_array_append_new(artifacts, row);
    }
    pthread_mutex_unlock(&self->lock);
    pthread_mutex_unlock(&self->changing);
}

void edge_flags_note_read(struct edge_flags *self, const char *key)
{
    const char *name;
    json_t *flags;
    void *next;
    pthread_mutex_lock(&self->lock);
    json_object_foreach_safe(self->unread, next, name, flags)
    {
        if (key == NULL || json_object_get(flags, key) != NULL)
            json_object_del(self->unread, name);
    }
    pthread_mutex_unlock(&self->lock);
}

/* --- versions --- */

void edge_flags_note_versions(struct edge_flags *self, const char *artifact, const char *now,
                              const char *next)
{
    pthread_mutex_lock(&self->changing);
    keep(self, flags_state_note_versions(&self->state, artifact, now, next), (struct span){0});
    pthread_mutex_unlock(&self->changing);
}

void edge_flags_forget_last_run(struct edge_flags *self)
{
    pthread_mutex_lock(&self->changing);
    keep(self, flags_state_forget_last_run(&self->state), (struct span){0});
    pthread_mutex_unlock(&self->changing);
}

void edge_flags_note_withdrawn_files(struct edge_flags *self, json_t *readers, struct flag_exposure exposure)
{
    pthread_mutex_lock(&self->changing);
    withdrawn_flags_add_files(&self->withdrawn, readers, exposure);
    pthread_mutex_unlock(&self->changing);
}

struct flag_exposure edge_flags_find_withdrawn(struct edge_flags *self, const char *artifact)
{
    pthread_mutex_lock(&self->changing);
    const struct flag_exposure exposure = self->state.write_ms == 0
                                              ? withdrawn_flags_find(&self->withdrawn, artifact)
                                              : (struct flag_exposure){0};
    pthread_mutex_unlock(&self->changing);
    return exposure;
}

bool edge_flags_were_staged_since(struct edge_flags *self, uint64_t since_ms)
{
    pthread_mutex_lock(&self->changing);
    const bool were_staged = self->state.staged_ms > since_ms;
    pthread_mutex_unlock(&self->changing);
    return were_staged;
}

bool edge_flags_are_outdated(struct edge_flags *self, const char *artifact)
{
    pthread_mutex_lock(&self->changing);
    const bool are_outdated = json_object_get(self->state.outdated, artifact) != NULL;
    pthread_mutex_unlock(&self->changing);
    return are_outdated;
}

/* --- the lease --- */

/* The file's time says over a restart when somebody was heard. */
static void note_time(struct edge_flags *self, uint64_t now_ms)
{
    if (self->noted_ms != 0 && now_ms < self->noted_ms + self->state.lease_ms / 10)
        return;
    self->noted_ms = now_ms;
    (void)!utimensat(AT_FDCWD, self->path, NULL, 0);
}

void edge_flags_heard(struct edge_flags *self, bool is_current)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    pthread_mutex_lock(&self->changing);
    flags_state_heard(&self->state, is_current, now_ms);
    note_time(self, now_ms);
    pthread_mutex_unlock(&self->changing);
}

void edge_flags_unheard(struct edge_flags *self)
{
    pthread_mutex_lock(&self->changing);
    flags_state_unheard(&self->state, clock_now_ms(&self->clock));
    pthread_mutex_unlock(&self->changing);
}

void edge_flags_turn(struct edge_flags *self)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    pthread_mutex_lock(&self->changing);
    for (enum flags_change change; (change = flags_state_turn(&self->state, now_ms)) != FLAGS_UNCHANGED;) {
        if (change == FLAGS_CANARY_DROPPED)
            log_warn("flags", "this canary reaches no node, and drops its staged changes", "after_s=%llu",
                     (unsigned long long)(self->state.canary_ms / 1000));
        if (change == FLAGS_LEASE_LOST)
            log_warn("flags", "no node has answered for the length of the lease: safe values hold",
                     "lease_s=%llu go_on=\"see `edgectl doctor`\"",
                     (unsigned long long)(self->state.lease_ms / 1000));
        keep(self, change, (struct span){0});
    }
    pthread_mutex_unlock(&self->changing);
}

uint64_t edge_flags_next_turn_ms(struct edge_flags *self)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    pthread_mutex_lock(&self->changing);
    const uint64_t due_ms = flags_state_due_ms(&self->state);
    pthread_mutex_unlock(&self->changing);
    return due_ms > now_ms ? due_ms - now_ms : 0;
}

bool edge_flags_tags(struct edge_flags *self, char tag[EDGE_FLAGS_TAG_BYTES], char seen[EDGE_FLAGS_TAG_BYTES])
{
    pthread_mutex_lock(&self->changing);
    memcpy(tag, self->state.tag, EDGE_FLAGS_TAG_BYTES);
    memcpy(seen, self->state.seen, EDGE_FLAGS_TAG_BYTES);
    const bool is_written = self->state.write_ms == 0;
    pthread_mutex_unlock(&self->changing);
    return is_written;
}

/* --- reading --- */

struct flag_snapshot *edge_flags_hold(struct edge_flags *self)
{
    pthread_mutex_lock(&self->lock);
    struct flag_snapshot *snapshot = self->snapshot;
    flag_snapshot_hold(snapshot);
    pthread_mutex_unlock(&self->lock);
    return snapshot;
}

struct json_t *edge_flags_status(struct edge_flags *self)
{
    pthread_mutex_lock(&self->lock);
    const struct flags_status status = self->status;
    json_t *path = json_string(self->path);
    pthread_mutex_unlock(&self->lock);
    return json_pack("{s:I, s:b, s:o, s:o, s:o}", "count", (json_int_t)status.count, "lease_lost",
                     (int)status.lease_lost, "file", path, "problem",
                     status.problem[0] != '\0' ? json_string(status.problem) : json_null(), "left_out",
                     status.left_out[0] != '\0' ? json_string(status.left_out) : json_null());
}

/* --- life --- */

/* A clock that went back says nothing about how long it was: then the lease begins anew. */
static uint64_t age_ms(const struct edge_flags *self, const struct stat *status)
{
    const uint64_t now_ms = clock_wall_ms(&self->clock), then_ms = (uint64_t)status->st_mtim.tv_sec * 1000;
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

static void recall(struct edge_flags *self)
{
    struct error error = {0};
    struct flags_news stored = {0};
    struct stat status;
    if (stat(self->path, &status) != 0)
        return;
    SCOPED_BYTES(text, 0);
    reserve_space(self->path, (size_t)status.st_size);
    if (file_read_up_to(self->path, 4 * FLAG_FILE_BYTES_MAX, &text, &error) == ERROR_OK)
        stored.file = flags_file_parse(bytes_span(&text), &error);
    say_problem(self, error.message);
    if (stored.file != NULL) {
        stored.text = bytes_span(&text);
        show(self, stored.file, stored.file);
        flags_state_recall(&self->state, &stored, age_ms(self, &status), clock_now_ms(&self->clock));
        self->state.order.file_at = read_position(self);
        flags_news_done(&stored);
        note_unread(self, self->state.host.staged);
        edge_flags_turn(self); /* nobody gets what has run out meanwhile */
    }
}

void edge_flags_share(struct edge_flags *self)
{
    char path[PATH_TEXT_BYTES];
    struct stat status;
    pthread_mutex_lock(&self->changing);
    shared_adopt(self->state_dir, EDGE_FLAGS_FILE, path);
    if (strcmp(path, self->path) != 0 && stat(path, &status) == 0)
        reserve_space(path, (size_t)status.st_size);
    pthread_mutex_lock(&self->lock);
    memcpy(self->path, path, sizeof path);
    pthread_mutex_unlock(&self->lock);
    pthread_mutex_unlock(&self->changing);
}

struct edge_flags *edge_flags_open(const struct edge_settings *settings, const struct clock *clock)
{
    struct edge_flags *self = memory_zero(1, sizeof *self);
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_init(&self->changing, NULL);
    flags_state_init(&self->state, settings->flags.lease_seconds * 1000,
                     settings->limits.canary_seconds * 1000);
    self->clock = *clock;
    self->snapshot = flag_snapshot_new();
    self->state_dir = settings->state_dir;
    shared_adopt(self->state_dir, EDGE_FLAGS_FILE, self->path);
    recall(self);
    return self;
}

void edge_flags_close(struct edge_flags *self)
{
    if (self == NULL)
        return;
    flag_snapshot_release(self->snapshot);
    flags_state_done(&self->state);
    withdrawn_flags_done(&self->withdrawn);
    json_decref(self->unread);
    pthread_mutex_destroy(&self->changing);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

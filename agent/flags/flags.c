#include "agent/flags/flags.h"

#include <fcntl.h>
#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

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

#define AGAIN_MS 10000u /* between two tries to write the file */

struct edge_flags {
    char path[PATH_TEXT_BYTES];
    struct clock clock;
    uint64_t lease_ms;
    json_t *file;      /* NULL: there is none */
    uint64_t until_ms; /* the end of the lease; UINT64_MAX: it has passed, and that was looked at */
    uint64_t noted_ms; /* when somebody was heard, as far as the disk knows: it is the file's time */
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES]; /* see edge_flags_tags() */
    uint64_t write_ms; /* when the file is tried again; 0: the disk has it */

    pthread_mutex_t lock; /* of these, which others read; never held while the disk works */
    struct flag_snapshot *snapshot;
    struct flags_status {
        size_t count;
        bool lease_lost;
        char problem[ERROR_MESSAGE_BYTES];  /* with the file; "": none */
        char left_out[ERROR_MESSAGE_BYTES]; /* which flags the control plane didn't send, and why; "": none */
    } status;
};

static void tag_of(struct span text, char out[EDGE_FLAGS_TAG_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(text.data, text.bytes, digest);
    hex_encode(digest, sizeof digest, out);
}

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
static void show(struct edge_flags *self)
{
    struct flag_snapshot *fresh = flag_file_compile(self->file);
    const size_t count = json_object_size(json_object_get(self->file, "flags"));
    const bool lost = flag_file_lease_lost(self->file);
    const char *left_out = json_string_value(json_object_get(self->file, FLAG_FILE_LEFT_OUT));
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

/* What the disk doesn't take is tried again, since the file is for programs, too. */
static void keep(struct edge_flags *self, struct span text)
{
    struct error error = {0};
    show(self);
    tag_of(text, self->tag);
    const bool written = file_make(self->path, text, 0640, true, &error) == ERROR_OK;
    self->write_ms = written ? 0 : clock_now_ms(&self->clock) + AGAIN_MS;
    say_problem(self, error.message);
}

/* What was changed here. */
static void keep_changed(struct edge_flags *self)
{
    struct bytes text;
    bytes_init(&text, 0);
    const bool written = json_text(self->file, JSON_COMPACT, &text);
    CHECK(written, "a file that was parsed has a text");
    bytes_append_text(&text, "\n");
    keep(self, bytes_span(&text));
    bytes_done(&text);
}

static json_t *parse(struct span text, struct error *error)
{
    json_t *file = NULL;
    if (json_parse(text, &file, error) != ERROR_OK)
        return NULL;
    if (json_is_object(json_object_get(file, "flags")))
        return file;
    json_decref(file);
    (void)error_set(error, ERROR_INVALID, "this is no file of flags");
    return NULL;
}

void edge_flags_take(struct edge_flags *self, struct span text, bool killed_only)
{
    struct error error = {0};
    json_t *news = parse(text, &error);
    if (news == NULL) {
        say_problem(self, error.message);
        return;
    }
    if (!killed_only) {
        json_decref(self->file);
        self->file = news;
        keep(self, text);
        return;
    }
    if (self->file == NULL)
        self->file = json_pack("{s:{}}", "flags");
    tag_of(text, self->seen);
    if (flag_file_kill_too(self->file, news))
        keep_changed(self);
    json_decref(news);
}

/* --- the lease --- */

/* The file's time says over a restart when somebody was heard. */
static void note_time(struct edge_flags *self, uint64_t now_ms)
{
    if (self->noted_ms != 0 && now_ms < self->noted_ms + self->lease_ms / 10)
        return;
    self->noted_ms = now_ms;
    (void)!utimensat(AT_FDCWD, self->path, NULL, 0);
}

void edge_flags_heard(struct edge_flags *self)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    self->until_ms = now_ms + self->lease_ms;
    note_time(self, now_ms);
}

void edge_flags_turn(struct edge_flags *self)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    if (self->write_ms != 0 && now_ms >= self->write_ms)
        keep_changed(self);
    if (now_ms < self->until_ms)
        return;
    self->until_ms = UINT64_MAX;
    if (!flag_file_lose_lease(self->file))
        return;
    log_warn("flags", "nobody has answered for the length of the lease: safe values hold",
             "lease_s=%llu go_on=\"see `edgectl doctor`\"", (unsigned long long)(self->lease_ms / 1000));
    keep_changed(self);
}

uint64_t edge_flags_next_turn_ms(const struct edge_flags *self)
{
    const uint64_t now_ms = clock_now_ms(&self->clock);
    const uint64_t due_ms =
        self->write_ms != 0 && self->write_ms < self->until_ms ? self->write_ms : self->until_ms;
    return due_ms > now_ms ? due_ms - now_ms : 0;
}

bool edge_flags_tags(const struct edge_flags *self, char tag[EDGE_FLAGS_TAG_BYTES],
                     char seen[EDGE_FLAGS_TAG_BYTES])
{
    memcpy(tag, self->tag, EDGE_FLAGS_TAG_BYTES);
    memcpy(seen, self->seen, EDGE_FLAGS_TAG_BYTES);
    return self->write_ms == 0;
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
    pthread_mutex_unlock(&self->lock);
    return json_pack("{s:I, s:b, s:s, s:o, s:o}", "count", (json_int_t)status.count, "lease_lost",
                     (int)status.lease_lost, "file", self->path, "problem",
                     status.problem[0] != '\0' ? json_string(status.problem) : json_null(), "left_out",
                     status.left_out[0] != '\0' ? json_string(status.left_out) : json_null());
}

/* --- life --- */

/* A clock that went back says nothing about how long it was: then the lease begins anew. */
static uint64_t lease_left_ms(const struct edge_flags *self, const struct stat *status)
{
    const uint64_t now_ms = clock_wall_ms(&self->clock), then_ms = (uint64_t)status->st_mtim.tv_sec * 1000;
    const uint64_t ago_ms = now_ms > then_ms ? now_ms - then_ms : 0;
    return ago_ms < self->lease_ms ? self->lease_ms - ago_ms : 0;
}

static void recall(struct edge_flags *self)
{
    struct error error = {0};
    struct stat status;
    struct bytes text;
    if (stat(self->path, &status) != 0)
        return;
    bytes_init(&text, 0);
    if (file_read_up_to(self->path, 2 * FLAG_FILE_BYTES_MAX, &text, &error) == ERROR_OK)
        self->file = parse(bytes_span(&text), &error);
    say_problem(self, error.message);
    if (self->file != NULL) {
        self->until_ms = clock_now_ms(&self->clock) + lease_left_ms(self, &status);
        tag_of(bytes_span(&text), self->tag);
        edge_flags_turn(self); /* nobody gets what has run out meanwhile */
        show(self);
    }
    bytes_done(&text);
}

struct edge_flags *edge_flags_open(const struct edge_settings *settings, const struct clock *clock)
{
    struct edge_flags *self = memory_zero(1, sizeof *self);
    pthread_mutex_init(&self->lock, NULL);
    self->clock = *clock;
    self->lease_ms = settings->flags.lease_seconds * 1000;
    self->until_ms = UINT64_MAX; /* nothing to lose yet */
    self->snapshot = flag_snapshot_new();
    path_join(self->path, settings->state_dir, EDGE_FLAGS_FILE);
    recall(self);
    return self;
}

void edge_flags_close(struct edge_flags *self)
{
    if (self == NULL)
        return;
    flag_snapshot_release(self->snapshot);
    json_decref(self->file);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

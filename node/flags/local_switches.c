#include "node/flags/local_switches.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "fsm/fsm.h"
#include "fsm/store.h"

/* Not fuzzed. Input: its own files, which disk_small_read() checks; the table has inputs of `record` */

#define PATH_BYTES          1400u
#define SUFFIX              ".act"
#define TAKEN_SUFFIX        ".taken"
#define ADOPTED_ARENA_BYTES (1024u * 1024u)
#define ACT_ARENA_BYTES     (64u * 1024u)

enum act_state { ACT_STORED, ACT_NEW, ACT_WRITING, ACT_FAILED };

struct act {
    enum act_state state;
    uint64_t pass;        /* of local_switches_store(), that last tried to write it */
    struct error failure; /* of that attempt */
    struct arena arena;
    struct switch_local act;
};

/* The time of an act by the monotonic clock, which counts only until the next boot. It has its own file, because 0.7.0 refuses an
 * act with more fields. */
struct taken {
    const char *boot_id;
    int64_t taken_ms;
};
static const struct field taken_fields[] = {
    ROW(taken, boot_id, FIELD_TEXT, .required = true),
    ROW(taken, taken_ms, FIELD_I64),
};
/* Not fuzzed as "time of an activation": what the node has written itself */
static const struct schema taken_schema = SCHEMA("time of an activation", struct taken, taken_fields);

struct adopted {
    struct adopted *next;
    uint64_t index;
    struct bytes packed;
    struct arena arena;
    struct switch_define definition;
};

struct local_switches {
    char *folder, *boot_id;
    int64_t opened_ms;
    pthread_mutex_t disk_lock; /* orders the changes of files, and is held while they wait for the disk */
    uint64_t pass;
    pthread_mutex_t lock; /* guards what follows; never held while waiting */
    pthread_cond_t written;
    struct adopted *adopted;
    struct act *acts[LOCAL_ACTS_MAX];
    uint32_t count;
    _Atomic uint64_t version, test;
    struct error unread; /* while it is opened: a file that the disk didn't give */
};

static void act_free(struct act *act)
{
    arena_done(&act->arena);
    free(act);
}

static void drop_adopted(struct adopted **link)
{
    struct adopted *adopted = *link;
    *link = adopted->next;
    bytes_done(&adopted->packed);
    arena_done(&adopted->arena);
    free(adopted);
}

/* @return NULL: it isn't one */
static struct act *act_read(struct span packed, struct error *error)
{
    struct act *act = memory_zero(1, sizeof *act);
    arena_init(&act->arena, ACT_ARENA_BYTES);
    if (schema_unpack(&switch_local_schema, packed, &act->arena, &act->act, error) == ERROR_OK)
        return act;
    act_free(act);
    return NULL;
}

static void path_of(const struct local_switches *self, const char *act_id, const char *suffix,
                    char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/%s%s", self->folder, act_id, suffix);
}

/* --- what an earlier run has left --- */

static bool ends_with(const char *text, const char *end)
{
    const size_t length = strlen(text), end_length = strlen(end);
    return length >= end_length && strcmp(text + length - end_length, end) == 0;
}

/* In doubt an act is as young as it can be, so that no earlier reset ends it. */
static int64_t read_taken(const struct local_switches *self, struct act *act)
{
    char path[PATH_BYTES];
    struct error error = {0};
    struct taken taken = {0};
    SCOPED_BYTES(packed, 0);
    path_of(self, act->act.act_id, TAKEN_SUFFIX, path);
    const bool is_known =
        disk_small_read(path, &packed, &error) == ERROR_OK &&
        schema_unpack(&taken_schema, bytes_span(&packed), &act->arena, &taken, &error) == ERROR_OK &&
        strcmp(taken.boot_id, self->boot_id) == 0 && taken.taken_ms <= self->opened_ms;
    return is_known ? taken.taken_ms : self->opened_ms;
}

/* A file .new is one whose first write was cut off: no client was told that it is stored. */
static void read_act(void *context, const char *name)
{
    struct local_switches *self = context;
    struct error error = {0};
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", self->folder, name);
    if (ends_with(name, ".new") && disk_remove(path, &error) != ERROR_OK)
        log_warn("flags", "a file that is left over can't be deleted", "why=\"%s\"", error.message);
    if (!ends_with(name, SUFFIX) || self->count == LOCAL_ACTS_MAX)
        return;
    SCOPED_BYTES(packed, 0);
    struct act *act =
        disk_small_read(path, &packed, &error) == ERROR_OK ? act_read(bytes_span(&packed), &error) : NULL;
    if (act != NULL) {
        act->act.taken_ms = read_taken(self, act);
        self->acts[self->count++] = act;
    } else if (error.code == ERROR_IO) /* unread isn't inactive: the next start reads it again */
        self->unread = error;
    else
        log_error("flags", "a kill switch that was activated here can't be read, and isn't obeyed",
                  "file=%s why=\"%s\" go_on=\"activate it again, and delete the file\"", path, error.message);
}

void local_switches_read_boot_id(char out[BOOT_ID_BYTES])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file == NULL || fgets(out, BOOT_ID_BYTES, file) == NULL)
        out[0] = '\0';
    if (file != NULL)
        (void)fclose(file);
}

enum error_code local_switches_open(const char *folder, const char *boot_id, uint64_t now_ms,
                                    struct local_switches **out, struct error *error)
{
    struct local_switches *self = memory_zero(1, sizeof *self);
    self->folder = text_copy(folder);
    self->boot_id = text_copy(boot_id);
    self->opened_ms = (int64_t)now_ms;
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->written, NULL);
    pthread_mutex_init(&self->disk_lock, NULL);
    enum error_code code = disk_list(folder, read_act, self, error);
    if (code == ERROR_OK && self->unread.code != ERROR_OK)
        code = error_set(error, ERROR_IO,
                         "a kill switch that was activated here can't be read: start again. If that doesn't "
                         "help, delete its file, and activate it again (%.300s)",
                         self->unread.message);
    if (code != ERROR_OK) {
        local_switches_close(self);
        return code;
    }
    atomic_init(&self->version, self->count);
    *out = self;
    return ERROR_OK;
}

void local_switches_close(struct local_switches *self)
{
    if (self == NULL)
        return;
    for (uint32_t i = 0; i < self->count; i++)
        act_free(self->acts[i]);
    while (self->adopted != NULL)
        drop_adopted(&self->adopted);
    pthread_cond_destroy(&self->written);
    pthread_mutex_destroy(&self->disk_lock);
    pthread_mutex_destroy(&self->lock);
    free(self->folder);
    free(self->boot_id);
    free(self);
}

/* --- in memory --- */

static uint32_t find(const struct local_switches *self, const char *act_id)
{
    uint32_t i = 0;
    while (i < self->count && strcmp(self->acts[i]->act.act_id, act_id) != 0)
        i++;
    return i;
}

/* Is `a` the same activation as `b`, or a repeat that makes `b` needless? */
static bool covers(const struct switch_local *a, const struct switch_local *b)
{
    return strcmp(a->act_id, b->act_id) == 0 ||
           (strcmp(a->name, b->name) == 0 && strcmp(a->actor, b->actor) == 0 &&
            strcmp(a->reason, b->reason) == 0 && a->at_ms >= b->at_ms && a->taken_ms >= b->taken_ms);
}

static void forget_act(struct local_switches *self, uint32_t at)
{
    act_free(self->acts[at]);
    self->acts[at] = self->acts[--self->count];
    local_switches_touch(self);
}

static enum error_code insert_act(struct local_switches *self, const struct switch_local *given,
                                  struct error *error)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (covers(&self->acts[i]->act, given))
            return ERROR_OK;
    for (uint32_t i = self->count; i-- > 0;) /* one with a file stays until this one is stored */
        if ((self->acts[i]->state == ACT_NEW || self->acts[i]->state == ACT_FAILED) &&
            covers(given, &self->acts[i]->act))
            forget_act(self, i);
    if (self->count == LOCAL_ACTS_MAX)
        return error_set(error, ERROR_BUSY, "%u activations wait to be put on record; no more fit",
                         LOCAL_ACTS_MAX);
    SCOPED_BYTES(packed, 0);
    schema_pack(&switch_local_schema, given, &packed);
    struct act *act = act_read(bytes_span(&packed), error);
    CHECK(act != NULL, "an act that was packed can't be read: %s", error->message);
    act->act.taken_ms = given->taken_ms;
    act->state = ACT_NEW;
    self->acts[self->count++] = act;
    local_switches_touch(self);
    return ERROR_OK;
}

enum error_code local_switches_add(struct local_switches *self, const struct switch_local *act,
                                   struct error *error)
{
    if (self == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "this node keeps no activations");
    pthread_mutex_lock(&self->lock);
    const enum error_code code = insert_act(self, act, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

/* --- on the disk. Only the holder of disk_lock frees an act that is stored or being written. --- */

/* @return false: its file can't be deleted, so it stays */
static bool delete_act(struct local_switches *self, const char *act_id)
{
    char path[PATH_BYTES];
    struct error error;
    path_of(self, act_id, TAKEN_SUFFIX, path);
    if (disk_remove(path, &error) != ERROR_OK)
        return false;
    path_of(self, act_id, SUFFIX, path);
    if (disk_remove(path, &error) != ERROR_OK)
        return false;
    pthread_mutex_lock(&self->lock);
    const uint32_t at = find(self, act_id);
    if (at < self->count)
        forget_act(self, at);
    pthread_mutex_unlock(&self->lock);
    return true;
}

static void delete_replaced(struct local_switches *self, const struct act *stored)
{
    const char *act_id;
    do {
        act_id = NULL;
        pthread_mutex_lock(&self->lock);
        for (uint32_t i = 0; i < self->count; i++)
            if (self->acts[i] != stored && self->acts[i]->state == ACT_STORED &&
                covers(&stored->act, &self->acts[i]->act))
                act_id = self->acts[i]->act.act_id;
        pthread_mutex_unlock(&self->lock);
    } while (act_id != NULL && delete_act(self, act_id));
}

static struct act *claim_unstored(struct local_switches *self)
{
    struct act *act = NULL;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->count && act == NULL; i++)
        if (self->acts[i]->state != ACT_STORED && self->acts[i]->pass != self->pass)
            act = self->acts[i];
    if (act != NULL) {
        act->state = ACT_WRITING;
        act->pass = self->pass;
    }
    pthread_mutex_unlock(&self->lock);
    return act;
}

/* Without this file the act still holds: see read_taken(). */
static void write_taken(const struct local_switches *self, const struct switch_local *act)
{
    char path[PATH_BYTES];
    struct error error = {0};
    if (self->boot_id[0] == '\0')
        return;
    SCOPED_BYTES(packed, 0);
    schema_pack(&taken_schema, &(struct taken){self->boot_id, act->taken_ms}, &packed);
    path_of(self, act->act_id, TAKEN_SUFFIX, path);
    if (disk_small_write(path, bytes_span(&packed), &error) != ERROR_OK)
        log_warn("flags", "the time of a kill switch can't be stored", "switch=%s why=\"%s\"", act->name,
                 error.message);
}

static enum error_code write_act(const struct local_switches *self, const struct act *act,
                                 struct error *error)
{
    char path[PATH_BYTES];
    const bool is_retry = act->failure.code != ERROR_OK;
    SCOPED_BYTES(packed, 0);
    schema_pack(&switch_local_schema, &act->act, &packed);
    path_of(self, act->act.act_id, SUFFIX, path);
    enum error_code code = disk_folder_make(self->folder, error);
    if (code == ERROR_OK && is_retry) /* a name that the failure left behind may not be synced */
        code = disk_remove(path, error);
    if (code == ERROR_OK)
        code = disk_small_write(path, bytes_span(&packed), error);
    if (code == ERROR_OK)
        write_taken(self, &act->act);
    if (code != ERROR_OK && !is_retry)
        log_error("flags", "a kill switch is in force, but can't be stored", "switch=%s why=\"%s\"",
                  act->act.name, error->message);
    return code;
}

void local_switches_store(struct local_switches *self)
{
    if (self == NULL)
        return;
    pthread_mutex_lock(&self->disk_lock);
    self->pass++;
    for (struct act *act; (act = claim_unstored(self)) != NULL;) {
        struct error error = {0};
        const bool is_stored = write_act(self, act, &error) == ERROR_OK;
        pthread_mutex_lock(&self->lock);
        act->state = is_stored ? ACT_STORED : ACT_FAILED;
        act->failure = error;
        pthread_cond_broadcast(&self->written);
        pthread_mutex_unlock(&self->lock);
        if (is_stored)
            delete_replaced(self, act);
    }
    pthread_mutex_unlock(&self->disk_lock);
}

void local_switches_remove(struct local_switches *self, const char *act_id)
{
    pthread_mutex_lock(&self->disk_lock);
    (void)delete_act(self, act_id); /* else it is tried again */
    pthread_mutex_unlock(&self->disk_lock);
}

/* --- reading --- */

bool local_switches_has_failed(struct local_switches *self)
{
    bool has_failed = false;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->count; i++)
        has_failed |= self->acts[i]->state == ACT_FAILED;
    pthread_mutex_unlock(&self->lock);
    return has_failed;
}

static enum error_code check_stored(const struct local_switches *self, const struct switch_local *given,
                                    struct error *error)
{
    (void)error_set(error, ERROR_TIMEOUT, "its disk is slow, or hangs");
    for (uint32_t i = 0; i < self->count; i++) {
        const struct act *act = self->acts[i];
        if (act->state == ACT_STORED && covers(&act->act, given))
            return ERROR_OK;
        if (act->state == ACT_FAILED && covers(&act->act, given))
            *error = act->failure;
    }
    return error->code;
}

enum error_code local_switches_await_stored(struct local_switches *self, const struct switch_local *act,
                                            uint64_t wait_ms, struct error *error)
{
    const uint64_t until_ms = clock_monotonic_ms() + wait_ms;
    struct error why = {0};
    enum error_code code;
    pthread_mutex_lock(&self->lock);
    do
        code = check_stored(self, act, &why);
    while (code == ERROR_TIMEOUT && wait_ms > 0 && clock_wait(&self->written, &self->lock, until_ms));
    pthread_mutex_unlock(&self->lock);
    return code == ERROR_OK ? ERROR_OK : error_set(error, code, "%s", why.message);
}

uint64_t local_switches_version(const struct local_switches *self)
{
    return self != NULL ? atomic_load(&self->version) : 0;
}

uint32_t local_switches_copy(struct local_switches *self, struct arena *arena, struct switch_local *out)
{
    if (self == NULL)
        return 0;
    pthread_mutex_lock(&self->lock);
    const uint32_t count = self->count;
    for (uint32_t i = 0; i < count; i++) {
        const struct switch_local *act = &self->acts[i]->act;
        out[i] = (struct switch_local){.act_id = arena_text(arena, act->act_id, strlen(act->act_id)),
                                       .name = arena_text(arena, act->name, strlen(act->name)),
                                       .reason = arena_text(arena, act->reason, strlen(act->reason)),
                                       .actor = arena_text(arena, act->actor, strlen(act->actor)),
                                       .at_ms = act->at_ms,
                                       .taken_ms = act->taken_ms};
    }
    pthread_mutex_unlock(&self->lock);
    return count;
}

uint32_t local_switches_holding(struct local_switches *self, struct reader reader, struct arena *arena,
                                struct switch_local *out)
{
    const uint32_t all = local_switches_copy(self, arena, out);
    uint32_t count = 0;
    for (uint32_t i = 0; i < all; i++)
        if (switch_local_counts(reader, &out[i]))
            out[count++] = out[i];
    return count;
}

uint64_t local_switches_cluster_ms(struct reader reader, uint64_t date_ms)
{
    return date_ms == REQUEST_DATE_UNKNOWN_MS ? 0 : store_wall_ms(reader_meta(reader), date_ms);
}

bool local_switches_any_holds(struct local_switches *self, struct reader reader)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    SCOPED_ARENA(arena, (size_t)LOCAL_ACTS_MAX * ACT_ARENA_BYTES);
    return local_switches_holding(self, reader, &arena, acts) > 0;
}

void local_switches_touch(struct local_switches *self)
{
    atomic_fetch_add(&self->version, 1);
}

void local_switches_note_test(struct local_switches *self, uint64_t index)
{
    if (index <= self->test)
        return;
    self->test = index;
    local_switches_touch(self);
}

uint64_t local_switches_test(const struct local_switches *self)
{
    return self != NULL ? self->test : 0;
}

/* --- switches that other nodes report --- */

static struct adopted *copy_definition(const struct switch_define *definition, uint64_t index)
{
    struct adopted *adopted = memory_zero(1, sizeof *adopted);
    struct error error = {0};
    adopted->index = index;
    bytes_init(&adopted->packed, 0);
    arena_init(&adopted->arena, ADOPTED_ARENA_BYTES);
    schema_pack(&switch_define_schema, definition, &adopted->packed);
    const enum error_code code = schema_unpack(&switch_define_schema, bytes_span(&adopted->packed),
                                               &adopted->arena, &adopted->definition, &error);
    CHECK(code == ERROR_OK, "a switch that was packed can't be read: %s", error.message);
    return adopted;
}

/* A switch that is defined differently later holds with both definitions. */
bool local_switches_adopt(struct local_switches *self, const struct switch_define *definition, uint64_t index,
                          uint64_t applied_index)
{
    struct adopted *fresh = copy_definition(definition, index), **link = &self->adopted;
    uint32_t count = 0;
    pthread_mutex_lock(&self->lock);
    while (*link != NULL) {
        if ((*link)->index <= applied_index) {
            drop_adopted(link);
            continue;
        }
        if (span_equal(bytes_span(&(*link)->packed), bytes_span(&fresh->packed)))
            break;
        link = &(*link)->next;
        count++;
    }
    const bool is_new = *link == NULL && count < 2 * KILL_SWITCH_ROWS_MAX;
    if (is_new)
        *link = fresh;
    else if (*link != NULL && (*link)->index < index)
        (*link)->index = index;
    pthread_mutex_unlock(&self->lock);
    if (is_new)
        local_switches_touch(self);
    else
        drop_adopted(&fresh);
    return is_new;
}

void local_switches_each_adopted(struct local_switches *self, uint64_t index,
                                 void (*visit)(void *context, const struct switch_define *definition),
                                 void *context)
{
    if (self == NULL)
        return;
    pthread_mutex_lock(&self->lock);
    for (const struct adopted *adopted = self->adopted; adopted != NULL; adopted = adopted->next)
        if (index < adopted->index)
            visit(context, &adopted->definition);
    pthread_mutex_unlock(&self->lock);
}

struct search {
    const char *name;
    bool found;
};

static void match_name(void *context, const struct switch_define *definition)
{
    struct search *search = context;
    search->found = search->found || strcmp(definition->name, search->name) == 0;
}

bool local_switches_has_adopted(struct local_switches *self, const char *name, uint64_t index)
{
    struct search search = {.name = name};
    local_switches_each_adopted(self, index, match_name, &search);
    return search.found;
}

uint64_t local_switches_adopted_index(struct local_switches *self)
{
    uint64_t index = 0;
    if (self == NULL)
        return 0;
    pthread_mutex_lock(&self->lock);
    for (const struct adopted *adopted = self->adopted; adopted != NULL; adopted = adopted->next)
        index = adopted->index > index ? adopted->index : index;
    pthread_mutex_unlock(&self->lock);
    return index;
}

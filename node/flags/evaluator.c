#include "node/flags/evaluator.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/snapshot.h"
#include "base/hash.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/adoption.h"
#include "fsm/moment.h"
#include "fsm/trail/audit.h"
#include "fsm/trail/audit_attempt.h"
#include "fsm/view.h"
#include "node/flags/active_switches.h"
#include "node/flags/flag_history.h"
#include "node/flags/flag_list.h"
#include "node/flags/flag_text.h"
#include "node/flags/local_switches.h"

/* Not fuzzed. Input: what the state has, which another target damages */

#define FLAG_ARENA_BYTES   (4u * 1024u * 1024u) /* one flag unpacked */
#define SWITCH_ARENA_BYTES (1u * 1024u * 1024u) /* one kill switch */

struct evaluator {
    pthread_mutex_t lock;
    struct flag_snapshot *set;    /* production's; NULL: nobody has asked yet */
    uint64_t index, store_number; /* of the view that it was last compared with */
    uint8_t stamp[DIGEST_BYTES];
    struct local_switches *local;
    uint64_t local_version;
    struct flag_text *killed; /* of `set` */
    struct flag_text *recent; /* by evaluator_killed_since(), for `recent_ms`; NULL: none */
    uint64_t recent_ms;
    struct arena arena; /* of `environments` */
    struct environments environments;
    struct edition {
        struct flag_snapshot *set; /* held; it may be production's */
        struct flag_snapshot
            *held;       /* by evaluator_take_held(); NULL: nobody has asked since `set` was made */
        bool is_current; /* with production's */
        struct bytes message_key, message;
    } editions[ENVIRONMENTS_MAX];

    pthread_mutex_t file_lock; /* making one takes longer: evaluations don't wait for it */
    struct kept_file {
        struct flag_text *text;    /* NULL: nobody has asked yet */
        struct flag_snapshot *set; /* which it was made of; held */
    } files[ENVIRONMENTS_MAX];
    struct flag_history history;
};

/* --- one flag --- */

static json_t *json_of(struct span packed)
{
    json_t *json = NULL;
    return packed.bytes > 0 && value_to_json(packed, &json, NULL) == ERROR_OK ? json : NULL;
}

static void add_flag(struct flag_snapshot *snapshot, const char *key, const struct flag *flag,
                     struct span stored)
{
    json_t *set = json_of(flag->value), *fallback = json_of(flag->fallback), *safe = json_of(flag->safe),
           *definition = json_of(flag->definition);
    if (flag->need_count > 0) /* for programs that name no host */
        host_flag_await_needs(definition);
    const struct flag_terms terms = {.key = key,
                                     .off = flag->off,
                                     .set = flag->need_count > 0 ? NULL : set,
                                     .fallback = flag->need_count > 0 ? safe : fallback,
                                     .safe = safe,
                                     .definition = definition};
    flag_snapshot_add(snapshot, &terms, stored);
    json_decref(set);
    json_decref(fallback);
    json_decref(safe);
    json_decref(definition);
}

/* --- all of them --- */

struct gathering {
    struct view *view;
    struct local_switches *local;
    const char *environment; /* NULL: production */
    const struct flag_snapshot *before;
    struct flag_snapshot *set;
    struct switch_local acts[LOCAL_ACTS_MAX]; /* that hold at this node alone */
    uint32_t act_count;
    uint64_t since_ms; /* only committed switches that were activated later count; 0: all do */
};

static bool holds_here(const struct gathering *gathering, const char *switch_name)
{
    for (uint32_t i = 0; i < gathering->act_count; i++)
        if (strcmp(gathering->acts[i].name, switch_name) == 0)
            return true;
    return local_switches_has_adopted(gathering->local, switch_name, view_index(gathering->view));
}

/* @return false: it follows production */
static bool add_own_value(const struct gathering *gathering, const char *key)
{
    char name[SCOPED_NAME_BYTES_MAX + 1];
    struct flag flag;
    if (gathering->environment == NULL)
        return false;
    (void)text_print(name, sizeof name, "%s@%s", key, gathering->environment);
    if (!flag_environment_has_record(view_reader(gathering->view), name))
        return false;
    SCOPED_ARENA(arena, FLAG_ARENA_BYTES);
    if (flag_read(view_reader(gathering->view), name, &arena, &flag))
        add_flag(gathering->set, key, &flag, (struct span){0});
    return true;
}

static bool take_stored(void *context, struct span key, struct span value)
{
    struct gathering *gathering = context;
    char name[NAME_BYTES_MAX + 1] = "";
    CHECK(key.bytes > 1 && key.bytes - 1 < sizeof name, "a flag's key of %zu bytes", key.bytes);
    memcpy(name, (const char *)key.data + 1, key.bytes - 1);
    if (add_own_value(gathering, name) || flag_snapshot_share(gathering->set, gathering->before, name, value))
        return true;
    struct flag flag = {0};
    SCOPED_ARENA(arena, FLAG_ARENA_BYTES);
    if (view_unpack(gathering->view, &flag_schema, value, &arena, &flag))
        add_flag(gathering->set, name, &flag, value);
    return true;
}

/* DISABLE_NEW tells whether its switch is active. Before that is on record it is true under the switch itself, so
 * that it reaches hosts with the flags that the switch covers. */
static void add_own_switch(struct flag_snapshot *snapshot)
{
    const struct flag_terms terms = {.key = FLAG_DISABLE_NEW,
                                     .fallback = json_false(),
                                     .safe = json_true(),
                                     .switch_name = FLAG_DISABLE_NEW};
    flag_snapshot_add(snapshot, &terms, (struct span){0});
}

/* Built-in flags that nobody has set stand nowhere; DISABLE_NEW never does. */
static void add_built_in(struct gathering *gathering)
{
    const char *key;
    for (size_t i = 0; (key = flag_built_in_at(i)) != NULL; i++) {
        struct flag flag;
        SCOPED_ARENA(arena, FLAG_ARENA_BYTES);
        if (strcmp(key, FLAG_DISABLE_NEW) == 0 && holds_here(gathering, key))
            add_own_switch(gathering->set);
        else if (flag_read(view_reader(gathering->view), key, &arena, &flag) && !flag.kept &&
                 !add_own_value(gathering, key))
            add_flag(gathering->set, key, &flag, (struct span){0});
    }
}

static bool is_covered(const void *kill_switch, const char *key)
{
    return kill_switch_covers(kill_switch, key);
}

static void cover(struct flag_snapshot *self, struct view *view, const char *name)
{
    struct kill_switch found;
    SCOPED_ARENA(arena, SWITCH_ARENA_BYTES);
    if (kill_switch_read(view_reader(view), name, &arena, &found))
        flag_snapshot_cover(self, name, is_covered, &found);
}

static bool is_covered_by_definition(const void *definition, const char *key)
{
    return active_switch_covers(definition, key);
}

static void cover_by_definition(void *snapshot, const struct switch_define *definition)
{
    flag_snapshot_cover(snapshot, definition->name, is_covered_by_definition, definition);
}

/* By the switches that are active for all, those that hold at this node alone, and those that it has adopted. */
static void cover_all(const struct gathering *gathering)
{
    struct active_switches active;
    struct arena arena;
    arena_init(&arena, ACTIVE_SWITCHES_BYTES_MAX);
    active_switches_read(gathering->view, &arena, &active);
    for (size_t i = 0; i < active.switch_count; i++)
        if (gathering->since_ms == 0 ||
            adoption_finds_activation(gathering->view, active.switches[i].name, gathering->since_ms, &arena))
            cover_by_definition(gathering->set, &active.switches[i]);
    arena_done(&arena);
    for (uint32_t i = 0; i < gathering->act_count; i++)
        cover(gathering->set, gathering->view, gathering->acts[i].name);
    local_switches_each_adopted(gathering->local, active.index, cover_by_definition, gathering->set);
}

static struct flag_snapshot *gather(struct view *view, const char *environment,
                                    const struct flag_snapshot *before, struct local_switches *local,
                                    uint64_t since_ms)
{
    struct gathering gathering = {.view = view,
                                  .local = local,
                                  .environment = environment,
                                  .before = before,
                                  .set = flag_snapshot_new(),
                                  .since_ms = since_ms};
    const struct store_key all = store_key1('f', span_of(NULL, 0));
    SCOPED_ARENA(arena, FLAG_ARENA_BYTES);
    gathering.act_count = local_switches_holding(local, view_reader(view), &arena, gathering.acts);
    view_scan(view, &all, false, take_stored, &gathering);
    add_built_in(&gathering);
    flag_snapshot_sort(gathering.set);
    cover_all(&gathering);
    return gathering.set;
}

/* --- what is current --- */

static bool take_stamp(void *context, const struct audit_record *record)
{
    memcpy(context, record->hash.data, DIGEST_BYTES);
    return false;
}

/* Each change of a flag or a kill switch leaves a record, and no two records have the same hash. */
static enum error_code read_stamp(struct view *view, uint8_t out[DIGEST_BYTES], struct error *error)
{
    const struct audit_filter flags = {.category = "flags"};
    struct audit_anchor anchor;
    (void)view_audit_anchor(view, &anchor);
    memcpy(out, anchor.hash, DIGEST_BYTES);                /* stands for those that were pruned */
    if (!view_try_audit(view, &flags, 0, take_stamp, out)) /* the trail's end changes at least as often */
        memcpy(out, reader_meta(view_reader(view))->audit_hash, DIGEST_BYTES);
    return view_result(view, error);
}

/* A node that missed a reset sends killed flags that hosts ignore. A local activation of that switch kills the same flags, so
 * only this makes their text a new one, which is sent again. */
static uint32_t hash_acts(struct local_switches *local, struct view *view)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    uint32_t hash = 0;
    SCOPED_ARENA(arena, FLAG_ARENA_BYTES);
    const uint32_t count = local_switches_holding(local, view_reader(view), &arena, acts);
    for (uint32_t i = 0; i < count; i++)
        hash ^= (uint32_t)span_hash(span_text(acts[i].act_id));
    return hash;
}

/* Under the lock. */
static enum error_code bring_up_to_date(struct evaluator *self, struct view *view, struct error *error)
{
    uint8_t stamp[DIGEST_BYTES];
    const uint64_t local_version = local_switches_version(self->local);
    const bool same_sources =
        self->local_version == local_version && self->store_number == view_store_number(view);
    if (self->set != NULL && self->index == view_index(view) && same_sources)
        return ERROR_OK;
    enum error_code code = read_stamp(view, stamp, error);
    if (code != ERROR_OK)
        return code;
    const uint64_t declared = self->environments.index;
    arena_clear(&self->arena);
    self->environments = environments_read(view_reader(view), &self->arena);
    if (self->set == NULL || !same_sources || declared != self->environments.index ||
        memcmp(stamp, self->stamp, sizeof stamp) != 0) {
        struct flag_snapshot *fresh = gather(view, NULL, self->set, self->local, 0);
        code = view_result(view, error);
        if (code != ERROR_OK) {
            flag_snapshot_release(fresh);
            return code;
        }
        flag_snapshot_release(self->set);
        flag_text_release(self->killed);
        flag_text_release(self->recent);
        self->recent = NULL;
        self->set = fresh;
        for (uint32_t i = 0; i < ENVIRONMENTS_MAX; i++)
            self->editions[i].is_current = false;
        self->killed =
            flag_text_killed(fresh, local_switches_test(self->local), hash_acts(self->local, view));
        memcpy(self->stamp, stamp, sizeof stamp);
        self->local_version = local_version;
        self->store_number = view_store_number(view);
    }
    self->index = view_index(view);
    return ERROR_OK;
}

/* Under the lock, once production's set is current. Unchanged flags are shared with that one, and not compiled again. */
static enum error_code update_edition(struct evaluator *self, struct view *view, uint32_t environment,
                                      struct error *error)
{
    struct edition *edition = &self->editions[environment];
    const char *name = environment != PRODUCTION && environment < self->environments.count
                           ? self->environments.names[environment]
                           : NULL;
    if (edition->is_current)
        return ERROR_OK;
    flag_snapshot_release(edition->held);
    edition->held = NULL;
    flag_snapshot_release(edition->set);
    edition->set = self->set;
    if (name != NULL && flag_environment_is_used(view_reader(view), name))
        edition->set = gather(view, name, self->set, self->local, 0);
    else
        flag_snapshot_hold(self->set);
    const enum error_code code = view_result(view, error);
    edition->is_current = code == ERROR_OK;
    return code;
}

/* @param name  gets the environment's, or "" if it has production's set */
static enum error_code take_set(struct evaluator *self, struct view *view, uint32_t environment,
                                char name[ENVIRONMENT_BYTES_MAX + 1], struct flag_snapshot **out,
                                struct error *error)
{
    pthread_mutex_lock(&self->lock);
    enum error_code code = bring_up_to_date(self, view, error);
    if (code == ERROR_OK)
        code = update_edition(self, view, environment, error);
    if (code == ERROR_OK) {
        *out = self->editions[environment].set;
        flag_snapshot_hold(*out);
        (void)text_print(name, ENVIRONMENT_BYTES_MAX + 1, "%s",
                         *out != self->set ? self->environments.names[environment] : "");
    }
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code evaluator_take(struct evaluator *self, struct view *view, uint32_t environment,
                               struct flag_snapshot **out, struct error *error)
{
    char name[ENVIRONMENT_BYTES_MAX + 1];
    return take_set(self, view, environment, name, out, error);
}

static void cover_by_switch(void *snapshot, const struct kill_switch *one)
{
    flag_snapshot_cover(snapshot, one->name, is_covered, one);
}

/* Under the lock, once the edition is current. */
static enum error_code hold_edition(struct evaluator *self, struct view *view, uint32_t environment,
                                    struct error *error)
{
    struct edition *edition = &self->editions[environment];
    if (edition->held != NULL)
        return ERROR_OK;
    const char *name = edition->set != self->set ? self->environments.names[environment] : NULL;
    struct flag_snapshot *held = gather(view, name, self->set, self->local, 0);
    adoption_each_switch(view, cover_by_switch, held);
    const enum error_code code = view_result(view, error);
    if (code == ERROR_OK)
        edition->held = held;
    else
        flag_snapshot_release(held);
    return code;
}

enum error_code evaluator_take_held(struct evaluator *self, struct view *view, uint32_t environment,
                                    struct flag_snapshot **out, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    enum error_code code = bring_up_to_date(self, view, error);
    if (code == ERROR_OK)
        code = update_edition(self, view, environment, error);
    if (code == ERROR_OK)
        code = hold_edition(self, view, environment, error);
    if (code == ERROR_OK) {
        *out = self->editions[environment].held;
        flag_snapshot_hold(*out);
    }
    pthread_mutex_unlock(&self->lock);
    return code;
}

uint32_t evaluator_place(struct evaluator *self, const struct field_pair *labels, size_t count)
{
    pthread_mutex_lock(&self->lock);
    const uint32_t environment = environment_of_labels(&self->environments, labels, count);
    pthread_mutex_unlock(&self->lock);
    return environment;
}

uint64_t evaluator_declared_index(struct evaluator *self)
{
    pthread_mutex_lock(&self->lock);
    const uint64_t index = self->environments.index;
    pthread_mutex_unlock(&self->lock);
    return index;
}

/* --- the same for hosts --- */

enum error_code evaluator_killed(struct evaluator *self, struct view *view, struct flag_text **out,
                                 struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const enum error_code code = bring_up_to_date(self, view, error);
    if (code == ERROR_OK) {
        flag_text_hold(self->killed);
        *out = self->killed;
    }
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code evaluator_killed_since(struct evaluator *self, struct view *view, uint64_t wall_ms,
                                       struct flag_text **out, struct error *error)
{
    if (wall_ms == 0 || reader_meta(view_reader(view))->active_switch_count == 0)
        return evaluator_killed(self, view, out, error);
    pthread_mutex_lock(&self->lock);
    enum error_code code = bring_up_to_date(self, view, error);
    if (code == ERROR_OK && (self->recent == NULL || self->recent_ms != wall_ms)) {
        struct flag_snapshot *set = gather(view, NULL, self->set, self->local, wall_ms);
        code = view_result(view, error);
        flag_text_release(self->recent);
        self->recent = code != ERROR_OK
                           ? NULL
                           : flag_text_killed(set, self->killed->test_switch, hash_acts(self->local, view));
        self->recent_ms = wall_ms;
        flag_snapshot_release(set);
    }
    if (code == ERROR_OK) {
        flag_text_hold(self->recent);
        *out = self->recent;
    }
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code evaluator_file(struct evaluator *self, struct view *view, uint32_t environment,
                               struct flag_text **out, struct error *error)
{
    char name[ENVIRONMENT_BYTES_MAX + 1];
    struct flag_snapshot *set;
    json_t *flags;
    enum error_code code = take_set(self, view, environment, name, &set, error);
    if (code != ERROR_OK)
        return code;
    struct kept_file *file = &self->files[name[0] != '\0' ? environment : PRODUCTION];
    pthread_mutex_lock(&self->file_lock);
    if (file->set != set &&
        (code = flag_list_read(view, name[0] != '\0' ? name : NULL, &flags, error)) == ERROR_OK) {
        flag_text_release(file->text);
        flag_snapshot_release(file->set);
        *file = (struct kept_file){flag_text_all(flags, set), set};
        flag_history_add(&self->history, file->text);
        flag_snapshot_hold(set);
        json_decref(flags);
    }
    if (code == ERROR_OK) {
        flag_text_hold(file->text);
        *out = file->text;
    }
    pthread_mutex_unlock(&self->file_lock);
    flag_snapshot_release(set);
    return code;
}

struct flag_text *evaluator_shorten_file(struct evaluator *self, struct flag_text *file, const char *base_tag)
{
    pthread_mutex_lock(&self->file_lock);
    struct flag_text *text = flag_text_since(file, base_tag, flag_history_find(&self->history, base_tag));
    pthread_mutex_unlock(&self->file_lock);
    flag_text_release(file);
    return text;
}

bool evaluator_recall_message(struct evaluator *self, uint32_t environment, struct span key,
                              struct bytes *out)
{
    const struct edition *edition = &self->editions[environment];
    pthread_mutex_lock(&self->lock);
    const bool is_kept = span_equal(key, bytes_span(&edition->message_key));
    if (is_kept)
        bytes_append(out, edition->message.data, edition->message.length);
    pthread_mutex_unlock(&self->lock);
    return is_kept;
}

void evaluator_keep_message(struct evaluator *self, uint32_t environment, struct span key,
                            struct span message)
{
    struct edition *edition = &self->editions[environment];
    pthread_mutex_lock(&self->lock);
    bytes_clear(&edition->message_key);
    bytes_clear(&edition->message);
    bytes_append(&edition->message_key, key.data, key.bytes);
    bytes_append(&edition->message, message.data, message.bytes);
    pthread_mutex_unlock(&self->lock);
}

/* --- life --- */

struct evaluator *evaluator_new(struct local_switches *local)
{
    struct evaluator *self = memory_zero(1, sizeof *self);
    self->local = local;
    arena_init(&self->arena, SWITCH_ARENA_BYTES);
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_init(&self->file_lock, NULL);
    return self;
}

void evaluator_free(struct evaluator *self)
{
    if (self == NULL)
        return;
    for (uint32_t i = 0; i < ENVIRONMENTS_MAX; i++) {
        flag_text_release(self->files[i].text);
        flag_snapshot_release(self->files[i].set);
        flag_snapshot_release(self->editions[i].set);
        flag_snapshot_release(self->editions[i].held);
        bytes_done(&self->editions[i].message_key);
        bytes_done(&self->editions[i].message);
    }
    flag_text_release(self->killed);
    flag_text_release(self->recent);
    flag_snapshot_release(self->set);
    arena_done(&self->arena);
    flag_history_done(&self->history);
    pthread_mutex_destroy(&self->file_lock);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

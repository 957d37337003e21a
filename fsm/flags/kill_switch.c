/* Kill switches: what they cover, defining, activating, resetting. */
#include "fsm/flags/kill_switch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/flags/freeze.h"
#include "fsm/flags/safe_value.h"
#include "fsm/flags/staging.h"

#define SCRATCH_BYTES                                                                                        \
    (1024u * 1024u) /* one switch's record: at most 256 names of 128 bytes and a few sentences */

#define NAME(type_name) ROW_AS(type_name, name, "name", FIELD_NAME, .required = true)
#define ACTOR(member, field_name)                                                                            \
    ROW_AS(kill_switch, member, field_name, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX)
#define SENTENCE(type_name, member, field_name, is_required)                                                 \
    ROW_AS(type_name, member, field_name, FIELD_TEXT, .required = (is_required), .max = REASON_BYTES_MAX)
#define SCOPE(type_name)                                                                                     \
    ROW_AS(type_name, flags, "flags", FIELD_TEXTS, .count_offset = offsetof(struct type_name, flag_count),   \
           .max = KILL_SWITCH_FLAGS_MAX, .help = "keys of defined flags"),                                   \
        ROW_AS(type_name, prefix, "prefix", FIELD_NAME, .wide_level = ADDED_LATER,                           \
               .help = "every flag whose key begins with this"),                                             \
        ROW_AS(type_name, all, "all", FIELD_BOOL)

#define ARTIFACTS(type_name)                                                                                 \
    ROW(type_name, artifacts, FIELD_TEXTS, .count_offset = offsetof(struct type_name, artifact_count),       \
        .max = 64, .omit_empty = true, .level = ADDED_LATER,                                                 \
        .help = "whose releases it freezes; a name may end with *")
#define UNTIL(type_name)                                                                                     \
    ROW_AS(type_name, until_ms, "until", FIELD_TIME, .omit_empty = true, .level = ADDED_LATER,               \
           .help = "when a freeze ends by itself")

static const struct field asked_fields[] = {
    ROW_AS(switch_asked, by, "by", FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    SENTENCE(switch_asked, reason, "reason", false),
    SENTENCE(switch_asked, root_cause, "root_cause", false),
    ROW_AS(switch_asked, force, "force", FIELD_BOOL),
    ROW_AS(switch_asked, at_ms, "at", FIELD_TIME),
    ROW_AS(switch_asked, decided_ms, "decided_at", FIELD_TIME),
    ROW(switch_asked, account, FIELD_TEXT, .max = 2 * DIGEST_BYTES, .omit_empty = true, .level = ADDED_LATER,
        .help = "a digest of that person's single sign-on account"),
};
const struct schema switch_asked_schema = SCHEMA("reset asked for", struct switch_asked, asked_fields);

static const struct field switch_fields[] = {
    NAME(kill_switch),
    SCOPE(kill_switch),
    ROW_AS(kill_switch, description, "description", FIELD_TEXT, .max = FLAG_TEXT_BYTES_MAX),
    ROW_AS(kill_switch, active, "active", FIELD_BOOL),
    ROW_AS(kill_switch, version, "version", FIELD_U64),
    ROW_AS(kill_switch, activated_ms, "activated_at", FIELD_TIME),
    ACTOR(activated_by, "activated_by"),
    SENTENCE(kill_switch, activate_reason, "activate_reason", false),
    ROW_AS(kill_switch, reset_ms, "reset_at", FIELD_TIME),
    ACTOR(reset_by, "reset_by"),
    ACTOR(approver, "approver"),
    SENTENCE(kill_switch, reset_reason, "reset_reason", false),
    SENTENCE(kill_switch, root_cause, "root_cause", false),
    ROW_AS(kill_switch, forced, "forced", FIELD_BOOL),
    ROW_AS(kill_switch, reset_asked_ms, "reset_asked_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(kill_switch, pressed_ms, "pressed_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(kill_switch, acts, "acts", FIELD_TEXTS, .count_offset = offsetof(struct kill_switch, act_count),
           .max = KILL_SWITCH_ACTS_MAX, .level = ADDED_LATER),
    ROW_AS(kill_switch, asked, "reset_asked", FIELD_STRUCT, .schema = &switch_asked_schema,
           .level = ADDED_LATER),
    ARTIFACTS(kill_switch),
    UNTIL(kill_switch),
};
const struct schema kill_switch_schema = SCHEMA("kill switch", struct kill_switch, switch_fields);

static const struct field define_fields[] = {
    NAME(switch_define),
    SCOPE(switch_define),
    ROW_AS(switch_define, description, "description", FIELD_TEXT, .max = FLAG_TEXT_BYTES_MAX),
    SENTENCE(switch_define, reason, "reason", false),
    ARTIFACTS(switch_define),
};
const struct schema switch_define_schema =
    SCHEMA("kill switch definition", struct switch_define, define_fields);

static const struct field activate_fields[] = {
    NAME(switch_activate),
    SENTENCE(switch_activate, reason, "reason", true),
    UNTIL(switch_activate),
};
const struct schema switch_activate_schema = SCHEMA("activation", struct switch_activate, activate_fields);

static const struct field delete_fields[] = {
    NAME(switch_delete),
    SENTENCE(switch_delete, reason, "reason", true),
};
const struct schema switch_delete_schema =
    SCHEMA("kill switch deletion", struct switch_delete, delete_fields);

/* --- reading --- */

static struct store_key switch_key(const char *name)
{
    return store_key1('k', span_text(name));
}

static struct store_key active_key(const char *name)
{
    return store_key1('K', span_text(name));
}

static bool is_built_in(const char *name)
{
    return strcmp(name, FLAG_DISABLE_NEW) == 0;
}

bool kill_switch_read(struct reader reader, const char *name, struct arena *arena, struct kill_switch *out)
{
    const struct store_key key = switch_key(name);
    if (!reader_get_record(reader, &key, &kill_switch_schema, arena, out)) {
        if (!is_built_in(name))
            return false;
        *out = (struct kill_switch){.name = FLAG_DISABLE_NEW,
                                    .all = true,
                                    .description = "Every flag at its safe value.",
                                    .version = 1};
    }
    out->built_in = is_built_in(name);
    return true;
}

bool kill_switch_has_flags(const struct kill_switch *self)
{
    return self->all || text_given(self->prefix) || self->flag_count > 0;
}

static bool names_flag(const struct kill_switch *self, const char *flag_key)
{
    const size_t length = strcspn(flag_key, "@"); /* a switch covers every environment */
    for (size_t i = 0; i < self->flag_count; i++)
        if (strncmp(self->flags[i], flag_key, length) == 0 && self->flags[i][length] == '\0')
            return true;
    return false;
}

bool kill_switch_covers(const struct kill_switch *self, const char *flag_key)
{
    if (is_built_in(flag_key))
        return false; /* the flag tells whether the switch is active */
    if (self->all)
        return true;
    if (text_given(self->prefix))
        return strncmp(flag_key, self->prefix, strlen(self->prefix)) == 0;
    return names_flag(self, flag_key);
}

struct names {
    struct arena *arena;
    const char *names[KILL_SWITCH_ROWS_MAX];
    uint32_t count, count_max;
};

static bool gather_name(void *context, struct span key, struct span value)
{
    struct names *names = context;
    (void)value;
    names->names[names->count++] = arena_text(names->arena, (const char *)key.data + 1, key.bytes - 1);
    return names->count < names->count_max;
}

/* The names of the switches with a key that begins so, in order. */
static const struct names *gather_names(struct reader reader, const struct store_key *all,
                                        struct arena *arena)
{
    struct names *names = arena_new(arena, sizeof *names);
    names->arena = arena;
    names->count_max = KILL_SWITCH_ROWS_MAX;
    reader_scan(reader, all, false, gather_name, names);
    return names;
}

typedef bool switch_test_fn(const struct kill_switch *self, const char *flag_key);

/* The first switch with a key that begins so, by name, that passes the test. */
static bool find_for_flag(struct reader reader, const struct store_key *all, switch_test_fn *test,
                          const char *flag_key, struct arena *arena, const char **name)
{
    SCOPED_ARENA(scratch, SCRATCH_BYTES);
    const struct names *names = gather_names(reader, all, &scratch);
    bool found = false;
    for (uint32_t i = 0; i < names->count && !found; i++) {
        struct kill_switch self;
        SCOPED_ARENA(one, SCRATCH_BYTES);
        found = kill_switch_read(reader, names->names[i], &one, &self) && test(&self, flag_key);
        if (found)
            *name = arena_text(arena, self.name, strlen(self.name));
    }
    return found;
}

bool kill_switch_covering(struct reader reader, const char *flag_key, struct arena *arena, const char **name)
{
    const struct store_key active = active_key("");
    if (reader_meta(reader)->active_switch_count == 0)
        return false; /* the rule: no scan for it */
    return find_for_flag(reader, &active, kill_switch_covers, flag_key, arena, name);
}

bool kill_switch_naming(struct reader reader, const char *flag_key, struct arena *arena, const char **name)
{
    const struct store_key all = switch_key("");
    return find_for_flag(reader, &all, names_flag, flag_key, arena, name);
}

static bool is_defined_for(const struct kill_switch *self, const char *flag_key)
{
    return !self->built_in && kill_switch_covers(self, flag_key);
}

bool kill_switch_defined_for(struct reader reader, const char *flag_key, struct arena *arena,
                             const char **name)
{
    const struct store_key all = switch_key("");
    return find_for_flag(reader, &all, is_defined_for, flag_key, arena, name);
}

static int key_compare(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void cover_flags(const struct kill_switch *self, const char *name, const char *const *keys,
                        uint32_t count, const char **out)
{
    for (uint32_t i = 0; i < count && (self->all || text_given(self->prefix)); i++)
        if (out[i] == NULL && kill_switch_covers(self, keys[i]))
            out[i] = name;
    for (size_t i = 0; i < self->flag_count; i++) {
        const char *const *found = bsearch(&self->flags[i], keys, count, sizeof *keys, key_compare);
        if (found != NULL && out[found - keys] == NULL)
            out[found - keys] = name;
    }
}

void kill_switch_cover(struct reader reader, const char *const *keys, uint32_t count, struct arena *arena,
                       const char **out)
{
    const struct store_key active = active_key("");
    memset(out, 0, count * sizeof *out);
    if (reader_meta(reader)->active_switch_count == 0)
        return;
    const struct names *names = gather_names(reader, &active, arena);
    for (uint32_t i = 0; i < names->count; i++) {
        struct kill_switch self;
        SCOPED_ARENA(one, SCRATCH_BYTES);
        if (kill_switch_read(reader, names->names[i], &one, &self))
            cover_flags(&self, names->names[i], keys, count, out);
    }
}

/* --- changing --- */

void kill_switch_save(struct apply *apply, struct kill_switch *self)
{
    const struct store_key key = switch_key(self->name);
    self->version++;
    store_put_record(apply->store, &key, &kill_switch_schema, self);
}

void kill_switch_answer(struct apply *apply, const struct kill_switch *self)
{
    apply_answer_json(apply, kill_switch_json(self));
}

bool kill_switch_find(struct apply *apply, const char *name, struct kill_switch *out)
{
    if (kill_switch_read(apply_reader(apply), name, apply->arena, out))
        return true;
    apply_refuse(apply, RESULT_SWITCH_NOT_FOUND, "there is no kill switch \"%s\"", name);
    return false;
}

static const char *flags_text(struct apply *apply, const struct kill_switch *self)
{
    if (self->all)
        return "all";
    if (text_given(self->prefix))
        return arena_printf(apply->arena, "prefix %s", self->prefix);
    SCOPED_BYTES(names, 0);
    bytes_append_text(&names, self->flag_count == 1 ? "flag " : "flags ");
    for (size_t i = 0; i < self->flag_count; i++)
        bytes_printf(&names, "%s%s", i > 0 ? ", " : "", self->flags[i]);
    return audit_value_text(apply->arena, bytes_span(&names));
}

static const char *scope_text(struct apply *apply, const struct kill_switch *self)
{
    if (self->artifact_count == 0)
        return flags_text(apply, self);
    const char *text = kill_switch_has_flags(self)
                           ? arena_printf(apply->arena, "%s; releases of", flags_text(apply, self))
                           : "releases of";
    for (size_t i = 0; i < self->artifact_count; i++)
        text = arena_printf(apply->arena, "%s%s %s", text, i > 0 ? "," : "", self->artifacts[i]);
    return audit_value_text(apply->arena, span_text(text));
}

static bool check_flags(struct apply *apply, const struct switch_define *request)
{
    for (size_t i = 0; i < request->flag_count; i++) {
        struct flag flag;
        if (is_built_in(request->flags[i])) {
            apply_refuse(apply, RESULT_FLAG_BUILT_IN, "flags[%zu]: \"%s\" is a kill switch itself", i,
                         FLAG_DISABLE_NEW);
            return false;
        }
        if (!wide_name_valid(request->flags[i]) ||
            !flag_read(apply_reader(apply), request->flags[i], apply->arena, &flag)) {
            apply_refuse(apply, RESULT_FLAG_NOT_FOUND, "flags[%zu]: there is no flag \"%.128s\"", i,
                         request->flags[i]);
            return false;
        }
    }
    return true;
}

static bool count_key(void *context, struct span key, struct span value)
{
    uint32_t *count = context;
    (void)key;
    (void)value;
    return ++*count < KILL_SWITCHES_MAX;
}

static bool check_definition(struct apply *apply, const struct switch_define *request, bool exists,
                             const struct kill_switch *existing)
{
    uint32_t count = 0;
    const int scopes = (request->flag_count != 0) + text_given(request->prefix) + request->all;
    const struct store_key all = switch_key("");
    if (is_built_in(request->name)) {
        apply_refuse(apply, RESULT_FLAG_BUILT_IN, "kill switch \"%s\" is built in and can't be redefined",
                     request->name);
        return false;
    }
    if (scopes > 1 || (scopes == 0 && request->artifact_count == 0)) {
        apply_refuse(apply, RESULT_INVALID, "kill switch \"%s\" takes exactly one of flags, prefix and all",
                     request->name);
        return false;
    }
    if (exists && existing->active) {
        apply_refuse(apply, RESULT_SWITCH_ACTIVE,
                     "kill switch \"%s\" is active; reset it before it is redefined", request->name);
        return false;
    }
    if (!exists)
        store_scan(apply->store, &all, false, count_key, &count);
    if (count >= KILL_SWITCHES_MAX) {
        apply_refuse(apply, RESULT_TOO_MANY, "there are %u kill switches, and no more may be defined",
                     KILL_SWITCHES_MAX);
        return false;
    }
    return check_flags(apply, request) && freeze_check_artifacts(apply, request);
}

static void record_definition(struct apply *apply, const struct kill_switch *before,
                              const struct kill_switch *self, const char *reason)
{
    struct field_pair fields[5] = {{"scope", scope_text(apply, self)},
                                   {"version", apply_number(apply, self->version)}};
    size_t count = 2;
    fields[count++] =
        (struct field_pair){"description", text_given(self->description) ? self->description : ""};
    if (before != NULL) {
        fields[count++] = (struct field_pair){"previous_description",
                                              text_given(before->description) ? before->description : ""};
        fields[count++] = (struct field_pair){"previous_scope", scope_text(apply, before)};
    }
    apply_record(apply, &(struct audit_record){.category = AUDIT_FLAGS,
                                               .event_name = EVENT_FLAGS_DEFINED,
                                               .action = "define",
                                               .reason = reason,
                                               .resource_type = "kill_switch",
                                               .resource = self->name,
                                               .fields = fields,
                                               .field_count = count});
}

static void define_switch(struct apply *apply, const void *body)
{
    const struct switch_define *request = body;
    struct kill_switch self = {0};
    const bool exists = kill_switch_read(apply_reader(apply), request->name, apply->arena, &self);
    const struct kill_switch before = self;
    if (!check_definition(apply, request, exists, &self))
        return;
    if (!exists) {
        self.version = removed_version(apply);
        self.reset_asked_ms = apply_wall_ms(apply); /* older activations were of another one with this name */
    }
    self.name = request->name;
    self.flags = request->flags;
    self.flag_count = request->flag_count;
    self.prefix = request->prefix;
    self.all = request->all;
    self.artifacts = request->artifacts;
    self.artifact_count = request->artifact_count;
    self.description = request->description;
    if (!safe_value_check_switch(apply, &self))
        return;
    kill_switch_save(apply, &self);
    record_definition(apply, exists ? &before : NULL, &self, request->reason);
    kill_switch_answer(apply, &self);
    apply->code = exists ? RESULT_OK : RESULT_CREATED;
}

const struct command_type switch_define_command = {
    .number = 50,
    .name = "switch.define",
    .schema = &switch_define_schema,
    .handler = define_switch,
    .answer = &kill_switch_shape,
    .permission = PERMISSION_WRITE_SWITCHES,
    .touches = TOUCHES_DEFINED_SWITCH,
    .previews = PREVIEWS_SWITCH_PLAINLY,
};

void kill_switch_turn_off(struct apply *apply, struct kill_switch *self)
{
    self->active = false;
    self->until_ms = 0;
    freeze_note_switch(apply, self);
    kill_switch_save(apply, self);
    const struct store_key active = active_key(self->name);
    store_delete(apply->store, &active);
    if (store_meta(apply->store)->active_switch_count == 0)
        apply_damaged(apply, "\"%s\" is reset, and none is active", self->name);
    store_meta(apply->store)->active_switch_count--;
}

void kill_switch_turn_on(struct apply *apply, struct kill_switch *self, const char *actor, const char *reason)
{
    CHECK(!self->active, "kill switch %s is active, and %s activates it", self->name, actor);
    self->active = true;
    staging_note_switch(apply, self);
    freeze_note_switch(apply, self);
    self->activated_ms = apply_wall_ms(apply);
    self->activated_by = actor;
    self->activate_reason = reason;
    self->asked = (struct switch_asked){0}; /* whoever asked didn't know of this */
    kill_switch_save(apply, self);
    const struct store_key active = active_key(self->name);
    store_put(apply->store, &active, span_of(NULL, 0));
    store_meta(apply->store)->active_switch_count++;
}

static bool activate_until(struct apply *apply, const char *name, const char *reason, uint64_t until_ms)
{
    struct kill_switch self;
    apply_attempt(apply, AUDIT_FLAGS, EVENT_KILLSWITCH_ACTIVATED, "activate", "kill_switch", name, reason);
    if (!kill_switch_find(apply, name, &self))
        return false;
    if (!text_given(reason)) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "reason",
                          "reason: missing, and required to activate \"%s\"", name);
        return false;
    }
    if (self.active) {
        char since[TIME_TEXT_BYTES];
        time_format(self.activated_ms, since);
        apply_refuse_with(apply, RESULT_SWITCH_ACTIVE, "activated_at", since,
                          "kill switch \"%s\" is active already, since %s by %s%s", name, since,
                          self.activated_by,
                          apply->level >= LEVEL_8 && self.asked.by != NULL
                              ? arena_printf(apply->arena, "; %s has asked for its reset", self.asked.by)
                              : "");
        return false;
    }
    if (until_ms != 0 && !freeze_check_end(apply, &self, until_ms))
        return false;
    char *until = arena_new(apply->arena, TIME_TEXT_BYTES);
    time_format(until_ms, until);
    self.until_ms = until_ms;
    kill_switch_turn_on(apply, &self, apply->principal, reason);
    struct field_pair fields[] = {{"scope", scope_text(apply, &self)},
                                  {"version", apply_number(apply, self.version)},
                                  {"until", until}};
    apply_record_attempt(apply, fields, until_ms != 0 ? 3 : 2);
    return true;
}

bool kill_switch_activate(struct apply *apply, const char *name, const char *reason)
{
    return activate_until(apply, name, reason, 0);
}

/* A request may wait at a frozen node while its sender activates the switch locally, and somebody resets it. */
static bool was_reset_since_request(struct apply *apply, const struct switch_activate *request)
{
    struct kill_switch self;
    return kill_switch_read(apply_reader(apply), request->name, apply->arena, &self) && !self.active &&
           text_is_listed(self.acts, self.act_count,
                          switch_make_act_id(apply->arena, apply->request_id, apply->principal, request->name,
                                             request->reason));
}

static void activate_switch(struct apply *apply, const void *body)
{
    const struct switch_activate *request = body;
    struct kill_switch self;
    if (was_reset_since_request(apply, request))
        apply_refuse(apply, RESULT_SWITCH_INACTIVE,
                     "kill switch %s was reset after this request; activate it with a new request id",
                     request->name);
    else if (activate_until(apply, request->name, request->reason, request->until_ms) &&
             kill_switch_find(apply, request->name, &self))
        kill_switch_answer(apply, &self);
}

const struct command_type switch_activate_command = {
    .number = 51,
    .name = "switch.activate",
    .schema = &switch_activate_schema,
    .handler = activate_switch,
    .answer = &kill_switch_shape,
    .permission = PERMISSION_ACTIVATE_SWITCHES,
    .touches = TOUCHES_SWITCH,
    .previews = PREVIEWS_SWITCH,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};

/* --- deleting --- */

static void kill_switch_delete(struct apply *apply, const void *body)
{
    const struct switch_delete *request = body;
    struct kill_switch self;
    apply_attempt(apply, AUDIT_FLAGS, EVENT_KILLSWITCH_DELETED, "delete", "kill_switch", request->name,
                  request->reason);
    if (!kill_switch_find(apply, request->name, &self))
        return;
    if (self.built_in)
        apply_refuse(apply, RESULT_FLAG_BUILT_IN, "kill switch \"%s\" is built in and can't be deleted",
                     self.name);
    else if (self.active)
        apply_refuse(apply, RESULT_SWITCH_ACTIVE,
                     "kill switch \"%s\" is active; reset it before it is deleted", self.name);
    if (apply_refused(apply) || !flag_check_person(apply, "deleting kill switch", self.name, request->reason))
        return;
    const struct store_key key = switch_key(self.name);
    store_delete(apply->store, &key);
    removed_version_keep(apply, ++self.version);
    struct field_pair fields[] = {{"scope", scope_text(apply, &self)},
                                  {"version", apply_number(apply, self.version)}};
    apply_record_attempt(apply, fields, 2);
    struct bytes *done = apply_answer(apply);
    value_map(done, 2);
    value_text(done, "name", self.name);
    value_u64(done, "version", self.version);
}

const struct command_type switch_delete_command = {
    .number = 53,
    .name = "switch.delete",
    .schema = &switch_delete_schema,
    .handler = kill_switch_delete,
    .answer = &kill_switch_deleted_shape,
    .permission = PERMISSION_WRITE_SWITCHES,
    .touches = TOUCHES_DELETED_SWITCH,
    .previews = PREVIEWS_SWITCH_PLAINLY,
    .safety = COMMAND_TERMINAL,
};

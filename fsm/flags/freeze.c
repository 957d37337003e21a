#include "fsm/flags/freeze.h"

#include <string.h>

#include "fsm/apply.h"
#include "fsm/flags/flag.h"
#include "fsm/fsm.h"

#define SCRATCH_BYTES (1024u * 1024u)

static const struct field freezes_fields[] = {
    ROW(freezes, names, FIELD_TEXTS, .count_offset = offsetof(struct freezes, name_count),
        .max = KILL_SWITCH_ROWS_MAX),
    ROW(freezes, plans_wait, FIELD_BOOL),
    ROW(freezes, woken, FIELD_NAME),
};
static const struct schema freezes_schema = SCHEMA("freezes", struct freezes, freezes_fields);

static struct store_key freezes_key(void)
{
    return store_key1('m', span_text("freezes"));
}

struct freezes freezes_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = freezes_key();
    struct freezes self;
    return reader_get_record(reader, &key, &freezes_schema, arena, &self) ? self : (struct freezes){0};
}

void freezes_write(struct apply *apply, const struct freezes *self)
{
    const struct store_key key = freezes_key();
    store_put_record(apply->store, &key, &freezes_schema, self);
}

/* --- what is frozen --- */

static bool matches_artifact(const char *pattern, const char *artifact)
{
    const size_t length = strcspn(pattern, "*");
    return strncmp(pattern, artifact, pattern[length] == '*' ? length : length + 1) == 0;
}

static bool is_frozen_by(const struct kill_switch *self, const struct freeze_question *question)
{
    bool is_frozen = self->built_in && question->is_guarded;
    for (size_t i = 0; i < self->artifact_count; i++)
        is_frozen |= matches_artifact(self->artifacts[i], question->artifact);
    for (size_t i = 0; i < question->despite_count; i++)
        is_frozen &=
            strcmp(question->despite[i], self->name) != 0 || self->activated_ms > question->despite_ms;
    return is_frozen && self->active && self->activated_ms >= question->since_ms &&
           (self->until_ms == 0 || self->until_ms > question->start_ms);
}

const char *freeze_find(struct reader reader, const struct freeze_question *question, struct arena *arena)
{
    const char *found = NULL;
    if (reader_meta(reader)->active_switch_count == 0)
        return NULL;
    SCOPED_ARENA(names, SCRATCH_BYTES);
    SCOPED_ARENA(one, SCRATCH_BYTES);
    const struct freezes all = freezes_read(reader, &names);
    for (size_t i = 0; i < all.name_count + question->is_guarded && found == NULL; i++) {
        struct kill_switch self;
        if (kill_switch_read(reader, i < all.name_count ? all.names[i] : FLAG_DISABLE_NEW, &one, &self) &&
            is_frozen_by(&self, question))
            found = arena_printf(arena, "%s", self.name);
        arena_clear(&one);
    }
    return found;
}

/* --- beginning and ending --- */

bool freeze_check_artifacts(struct apply *apply, const struct switch_define *request)
{
    for (size_t i = 0; i < request->artifact_count && !apply_refused(apply); i++) {
        const char *pattern = request->artifacts[i];
        const size_t length = strcspn(pattern, "*");
        if (strcmp(pattern, "*") != 0 &&
            (strlen(pattern + length) > 1 || !name_valid(arena_text(apply->arena, pattern, length))))
            apply_refuse_with(apply, RESULT_INVALID, "path", "artifacts",
                              "artifacts[%zu]: give a name, or the beginning of one and *", i);
    }
    return !apply_refused(apply);
}

bool freeze_check_end(struct apply *apply, const struct kill_switch *self, uint64_t until_ms)
{
    if (kill_switch_has_flags(self))
        apply_refuse_with(
            apply, RESULT_INVALID, "path", "until",
            "until: \"%s\" covers flags, so only a reset by two people ends it; activate it without a time",
            self->name);
    else if (until_ms <= apply_wall_ms(apply))
        apply_refuse_with(apply, RESULT_INVALID, "path", "until", "until: that time has passed");
    return !apply_refused(apply);
}

void freeze_note_switch(struct apply *apply, const struct kill_switch *self)
{
    if (self->artifact_count == 0 && !self->built_in)
        return;
    const struct freezes before = freezes_read(apply_reader(apply), apply->arena);
    struct freezes now = {.names = arena_new(apply->arena, (before.name_count + 1) * sizeof *now.names),
                          .plans_wait = true};
    for (size_t i = 0; i < before.name_count; i++)
        if (strcmp(before.names[i], self->name) != 0)
            now.names[now.name_count++] = before.names[i];
    if (self->active && !self->built_in)
        now.names[now.name_count++] = self->name;
    freezes_write(apply, &now);
}

/* @return by the wall clock; 0: none ends by itself */
static uint64_t find_first_end(struct reader reader, const struct freezes *all, const char **name)
{
    uint64_t first_ms = 0;
    SCOPED_ARENA(one, SCRATCH_BYTES);
    for (size_t i = 0; i < all->name_count; i++) {
        struct kill_switch self;
        if (kill_switch_read(reader, all->names[i], &one, &self) && self.until_ms != 0 &&
            (first_ms == 0 || self.until_ms < first_ms)) {
            first_ms = self.until_ms;
            *name = all->names[i];
        }
        arena_clear(&one);
    }
    return first_ms;
}

void freeze_tick(struct apply *apply)
{
    const struct freezes all = freezes_read(apply_reader(apply), apply->arena);
    const char *name = NULL;
    struct kill_switch self;
    const uint64_t end_ms = find_first_end(apply_reader(apply), &all, &name);
    if (end_ms == 0 || end_ms > apply_wall_ms(apply) ||
        !kill_switch_read(apply_reader(apply), name, apply->arena, &self))
        return;
    self.reset_ms = self.reset_asked_ms = apply_wall_ms(apply);
    self.reset_by = apply->principal;
    self.approver = self.activated_by;
    self.reset_reason = self.root_cause = "its time was over";
    self.forced = false;
    self.asked = (struct switch_asked){0};
    kill_switch_turn_off(apply, &self);
    apply_record(apply, &(struct audit_record){.category = AUDIT_FLAGS,
                                               .event_name = EVENT_KILLSWITCH_RESET,
                                               .action = "reset",
                                               .reason = self.reset_reason,
                                               .resource_type = "kill_switch",
                                               .resource = self.name});
}

uint64_t freeze_next_deadline_ms(struct view *view)
{
    const struct reader reader = view_reader(view);
    const char *name;
    SCOPED_ARENA(arena, SCRATCH_BYTES);
    const struct freezes all = freezes_read(reader, &arena);
    const uint64_t end_ms = find_first_end(reader, &all, &name);
    return all.plans_wait ? FSM_DEADLINE_SWEEP : end_ms != 0 ? store_time_ms(reader_meta(reader), end_ms) : 0;
}

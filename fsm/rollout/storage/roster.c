#include "fsm/rollout/storage/roster.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

/* Not fuzzed. Input: a hash that it has made itself */

/* With a level on each optional field, a line ends after the last one that is set. */
#define FIELD(member, ...) ROW(roster_line, member, __VA_ARGS__, .level = ADDED_LATER)

static const struct field line_fields[] = {
    ROW(roster_line, plan_id, FIELD_NAME, .required = true),
    FIELD(version, FIELD_U64),
    FIELD(scope, FIELD_U64, .max = UINT64_MAX),
    FIELD(updated_ms, FIELD_TIME),
    FIELD(names_file, FIELD_BOOL),
    FIELD(has_hosts, FIELD_BOOL),
    FIELD(is_busy, FIELD_BOOL),
    FIELD(is_withdrawn, FIELD_BOOL),
    FIELD(undo, FIELD_U64),
    FIELD(excused_ms, FIELD_U64),
    FIELD(tried_from, FIELD_U64),
    FIELD(one_per, FIELD_TEXT, .max = NAME_BYTES_MAX),
};
static const struct schema line_schema = SCHEMA("roster line", struct roster_line, line_fields);

static const struct field roster_fields[] = {
    ROW(roster, lines, FIELD_LIST, .schema = &line_schema,
        .count_offset = offsetof(struct roster, line_count), .max = PLAN_STARTED_MAX),
};
static const struct schema roster_schema = SCHEMA("roster", struct roster, roster_fields);

static struct store_key roster_key(const char *artifact)
{
    return store_key_named("roster/", artifact);
}

/* A collision only has more plans read. */
static uint64_t hash_version(const char *version)
{
    return version == NULL ? 0 : crc32c(0, version, strlen(version));
}

/* @return line_count: there is none */
static size_t find_line(const struct roster *self, const char *plan_id)
{
    size_t at = 0;
    while (at < self->line_count && strcmp(self->lines[at].plan_id, plan_id) != 0)
        at++;
    return at;
}

static void list_started(struct roster *self, struct reader reader, const char *artifact, struct arena *arena)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    self->line_count = plan_started(reader, artifact, arena, PLAN_STARTED_MAX, plan_ids);
    self->lines = arena_new(arena, (self->line_count + 1) * sizeof *self->lines);
    for (size_t i = 0; i < self->line_count; i++)
        self->lines[i] = (struct roster_line){.plan_id = plan_ids[i], .is_busy = true};
}

/* --- reading --- */

void roster_read_newest(struct roster *self, size_t count)
{
    while (self->count < count && self->count < self->line_count) {
        struct roster_line *line = &self->lines[self->count];
        if (!plan_read_alone(self->reader, line->plan_id, &self->arena, &self->plans[self->count])) {
            memmove(line, line + 1, (--self->line_count - self->count) * sizeof *line);
            continue;
        }
        self->count++;
        for (size_t i = count; i < self->line_count; i++)
            if (self->lines[i].version == line->version ||
                (line->undo != 0 && self->lines[i].undo == line->undo))
                count = i + 1;
    }
}

void roster_read_version(struct roster *self, const char *version)
{
    const uint64_t hash = hash_version(version);
    for (size_t i = self->count; version != NULL && i < self->line_count; i++)
        if (self->lines[i].version == hash || self->lines[i].tried_from == hash)
            roster_read_newest(self, i + 1);
}

struct plan *roster_read_plan(struct roster *self, const char *plan_id)
{
    size_t at = find_line(self, plan_id);
    if (at < self->line_count)
        roster_read_newest(self, at + 1);
    at = find_line(self, plan_id); /* an unreadable plan loses its line */
    return at < self->count ? &self->plans[at] : NULL;
}

void roster_open(struct roster *self, struct reader reader, const char *artifact)
{
    const struct store_key key = roster_key(artifact);
    const char *one_per = NULL;
    struct arena arena;
    size_t needed = 1;
    arena_init(&arena, PLAN_LINEUP_BYTES);
    *self = (struct roster){0};
    if (!reader_get_record(reader, &key, &roster_schema, &arena, self))
        list_started(self, reader, artifact, &arena);
    self->reader = reader;
    self->arena = arena;
    self->artifact = arena_text(&self->arena, artifact, strlen(artifact));
    self->plans = memory_new((self->line_count + 1) * sizeof *self->plans); /* mostly unused, so not zeroed */
    for (size_t i = 0; i < self->line_count; i++) {
        const struct roster_line *line = &self->lines[i];
        const bool has_other_label =
            line->one_per != NULL && (one_per == NULL || strcmp(line->one_per, one_per) != 0);
        one_per = has_other_label ? line->one_per : one_per;
        needed = has_other_label || line->is_busy ? i + 1 : needed;
    }
    roster_read_newest(self, needed);
}

void roster_close(struct roster *self)
{
    arena_done(&self->arena);
    free(self->plans);
}

void roster_add_draft(struct roster *self, const struct plan *plan)
{
    roster_read_version(self, plan->artifact.version);
    struct roster_line *lines = arena_new(&self->arena, (self->line_count + 1) * sizeof *lines);
    lines[0].plan_id = plan->plan_id;
    for (size_t i = 0; i < self->line_count; i++)
        lines[i + 1] = self->lines[i];
    self->lines = lines;
    self->line_count++;
    memmove(self->plans + 1, self->plans, self->count++ * sizeof *self->plans);
    self->plans[0] = *plan;
}

bool roster_host_has_left(const struct roster *self, const struct roster_line *line, const char *host_id)
{
    if (!line->has_hosts)
        return true;
    const struct store_key key = plan_node_key(line->plan_id, host_id);
    struct plan_node node;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    return !reader_get_record(self->reader, &key, &plan_node_schema, &one, &node) ||
           (node.state == (line->is_withdrawn && node.ran ? NODE_REVERTED : NODE_SUPERSEDED) &&
            !node.exposed && node.failed_ms == 0 && node.budget.slot == SLOT_NONE);
}

bool roster_read_latest(struct reader reader, const char *artifact, const char *version, struct arena *arena,
                        struct plan *out)
{
    const struct store_key key = roster_key(artifact);
    const uint64_t hash = hash_version(version);
    struct roster self;
    if (!reader_get_record(reader, &key, &roster_schema, arena, &self))
        return false;
    for (size_t i = 0; i < self.line_count; i++)
        if (self.lines[i].version == hash && self.lines[i].names_file)
            return plan_read_alone(reader, self.lines[i].plan_id, arena, out) &&
                   strcmp(out->artifact.version, version) == 0;
    return false;
}

/* --- writing --- */

static uint64_t hash_scope(const struct plan *plan)
{
    uint8_t digest[DIGEST_BYTES];
    SCOPED_BYTES(packed, 0);
    for (size_t i = 0; i < plan->stage_count; i++)
        schema_pack(&plan_target_schema, &plan->stages[i].spec.target, &packed);
    hash_once(packed.data, packed.length, digest);
    return get_u64(digest);
}

static bool is_busy(const struct plan *plan)
{
    const struct plan_budget *budget = &plan->budget;
    const struct plan_counts *counts;
    uint64_t stage, work = plan->due_ms | budget->look_ms;
    for (enum slot slot = SLOT_SWITCHING; slot <= SLOT_LOST; slot++)
        work |= budget->slots[slot];
    for (size_t i = 0; plan_wave_stage_at(plan, i, &stage, &counts); i++) {
        work |= counts->called;
        for (enum claim list = CLAIM_SERVING; list < CLAIM_COUNT; list++)
            work |= counts->waiting[list];
        if (counts->state[NODE_OFFERED] == 0)
            work |= counts->activated_untold | counts->failed_untold;
        work |= counts->reverted_untold | counts->revert_failed_untold;
    }
    return work != 0 || plan_is_under_way(plan) || budget->is_surveying;
}

static bool has_hosts(const struct plan *plan)
{
    const uint64_t *slots = plan->budget.slots;
    const uint64_t left =
        plan_sum(plan, NODE_SUPERSEDED) + (plan_is_withdrawn(plan) ? plan_sum(plan, NODE_REVERTED) : 0);
    const uint64_t not_out =
        slots[SLOT_EXCUSED] + slots[SLOT_PARKED] + slots[SLOT_AWAY] + slots[SLOT_PREPARING];
    return left != plan->node_count || plan_exposed(plan) + not_out > 0;
}

/* A plan stays busy until the round has brought its last change to all hosts. */
static void update_line(struct apply *apply, const struct plan *plan, struct roster_line *line)
{
    *line = (struct roster_line){
        .plan_id = line->plan_id,
        .names_file = line->names_file,
        .version = hash_version(plan->artifact.version),
        .scope = line->scope != 0 ? line->scope : hash_scope(plan),
        .is_busy =
            is_busy(plan) || (line->is_busy && plan_round_waits(apply_reader(apply), plan->artifact.name))};
    line->has_hosts = has_hosts(plan);
    line->updated_ms = line->is_busy || line->has_hosts ? 0 : plan->updated_ms;
    line->is_withdrawn = plan_is_withdrawn(plan);
    line->undo = plan->budget.undo;
    line->excused_ms = plan->budget.excused_ms;
    line->tried_from = plan->current == 0 ? hash_version(plan->guard.score.detail.signs.old_version) : 0;
    line->one_per = plan->one_per == NULL ? NULL : arena_printf(apply->arena, "%s", plan->one_per);
}

static void renew_lines(struct apply *apply, const struct plan_artifact *changed, struct roster *self)
{
    const char *latest = plan_of_version(apply_reader(apply), changed->name, changed->version, apply->arena);
    const struct roster before = *self;
    struct plan plan;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    list_started(self, apply_reader(apply), changed->name, apply->arena);
    for (struct roster_line *line = self->lines; line < self->lines + self->line_count; line++) {
        const size_t at = find_line(&before, line->plan_id);
        if (at < before.line_count)
            *line = before.lines[at];
        else if (plan_read_alone(apply_reader(apply), line->plan_id, &one, &plan))
            update_line(apply, &plan, line);
        if (line->version == hash_version(changed->version))
            line->names_file = latest != NULL && strcmp(line->plan_id, latest) == 0;
        arena_clear(&one);
    }
}

/* @return whether the line has changed */
static bool change_line(struct apply *apply, const struct plan *plan, struct roster_line *line)
{
    SCOPED_BYTES(both, 0);
    schema_pack(&line_schema, line, &both);
    const size_t half = both.length;
    update_line(apply, plan, line);
    schema_pack(&line_schema, line, &both);
    return !span_equal(span_of(both.data, half), span_of(both.data + half, both.length - half));
}

void roster_file(struct apply *apply, const struct plan *plan)
{
    const bool has_new_phase = !plan->stored.there || plan->stored.phase != plan->phase;
    if (!plan->started || plan_stages_flags(plan) || (!has_new_phase && !plan_phase_terminal(plan->phase)))
        return;
    const struct store_key key = roster_key(plan->artifact.name);
    struct roster self = {0};
    struct apply_part part;
    apply_part_begin(apply, &part);
    const bool is_new =
        !store_get_record(apply->store, &key, &roster_schema, apply->arena, &self) || has_new_phase;
    if (is_new)
        renew_lines(apply, &plan->artifact, &self);
    const size_t at = find_line(&self, plan->plan_id);
    if ((at < self.line_count && change_line(apply, plan, &self.lines[at])) || is_new)
        store_put_record(apply->store, &key, &roster_schema, &self);
    apply_part_end(apply, &part);
}

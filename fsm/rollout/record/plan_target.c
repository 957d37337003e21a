#include "fsm/rollout/record/plan_target.h"

#include <string.h>

#include "base/hash.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/record.h"

/* Not fuzzed. Input: a hash that it has made itself */

#define PPM 1000000u

uint32_t plan_cohort_ppm(const char *plan_id, const char *node_id)
{
    uint8_t digest[DIGEST_BYTES];
    SCOPED_BYTES(text, 0);
    bytes_append(&text, plan_id, strlen(plan_id) + 1); /* its NUL parts the two */
    bytes_append_text(&text, node_id);
    hash_once(text.data, text.length, digest);
    return (uint32_t)(get_u64(digest) % PPM);
}

bool stage_is_share(const struct plan_stage *stage)
{
    return stage->spec.target.percent != 0 && stage->spec.target.percent < 100;
}

static uint32_t place_in(const struct plan *plan, const char *node_id)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        if (stage_is_share(&plan->stages[i]))
            return plan_cohort_ppm(plan->plan_id, node_id);
    return 0; /* nobody asks for it */
}

struct candidate candidate_node(const struct plan *plan, const char *node_id, struct field_pair *labels,
                                size_t label_count)
{
    return (struct candidate){.node_id = node_id,
                              .labels = labels,
                              .label_count = label_count,
                              .enrolled_ms = NEVER_COUNTED,
                              .place = place_in(plan, node_id)};
}

bool plan_target_given(const struct plan_target *target)
{
    return target->percent != 0 || target->label_count != 0 || target->node_count != 0;
}

static bool has_label(const struct candidate *who, const struct field_pair *wanted)
{
    for (size_t i = 0; i < who->label_count; i++)
        if (strcmp(who->labels[i].key, wanted->key) == 0)
            return strcmp(who->labels[i].value, wanted->value) == 0;
    return false;
}

bool candidate_has_labels(const struct candidate *who, const struct field_pair *labels, size_t label_count)
{
    for (size_t i = 0; i < label_count; i++)
        if (!has_label(who, &labels[i]))
            return false;
    return true;
}

static bool is_named(const struct candidate *who, const struct plan_target *target)
{
    for (size_t i = 0; i < target->node_count; i++)
        if (strcmp(target->nodes[i], who->node_id) == 0)
            return true;
    return false;
}

bool stage_may_have(const struct plan *plan, size_t stage, const struct candidate *who)
{
    const struct plan_target *target = &plan->stages[stage].spec.target;
    if (target->node_count != 0)
        return is_named(who, target);
    if (plan_stages_flags(plan))
        return who->shows_flags;
    return candidate_has_labels(who, target->labels, target->label_count);
}

bool stage_uncounted(const struct plan_stage *stage)
{
    return stage->counted_ms == NEVER_COUNTED;
}

/* By its own cut; stage_has() also looks at earlier shares. */
static bool share_has(const struct plan_stage *stage, const struct candidate *who)
{
    const uint64_t end =
        who->enrolled_ms >= stage->counted_ms ? stage->spec.target.percent * (PPM / 100) : stage->share_end;
    return who->place < end;
}

bool stage_has(const struct plan *plan, size_t stage, const struct candidate *who)
{
    if (!stage_may_have(plan, stage, who))
        return false;
    if (!stage_is_share(&plan->stages[stage]) || share_has(&plan->stages[stage], who))
        return true;
    for (size_t i = 0; i < stage; i++)
        if (stage_is_share(&plan->stages[i]) && stage_may_have(plan, i, who) &&
            share_has(&plan->stages[i], who))
            return true;
    return false;
}

bool stage_left_halted(const struct plan *plan, size_t stage)
{
    return plan->stages[stage].phase == STAGE_HALTED && stage < plan->current;
}

uint64_t plan_stage_of(const struct plan *plan, const struct candidate *who)
{
    if (plan_is_guarded(plan)) /* until its turn comes */
        return who->enrolled_ms != NEVER_COUNTED && stage_may_have(plan, 0, who) ? plan->stage_count - 1
                                                                                 : PLAN_STAGE_NONE;
    for (size_t i = 0; i < plan->stage_count; i++)
        if (!stage_left_halted(plan, i) && stage_has(plan, i, who))
            return i;
    return PLAN_STAGE_NONE;
}

bool plan_labels_split(const char *text, struct arena *arena, struct field_pair **labels, size_t *count)
{
    *labels = arena_new(arena, PLAN_LABELS_MAX * sizeof **labels);
    *count = 0;
    do {
        const size_t length = strcspn(text, ","), key_bytes = strcspn(text, "=");
        if (key_bytes == 0 || key_bytes >= length || *count == PLAN_LABELS_MAX)
            return false;
        (*labels)[(*count)++] =
            (struct field_pair){arena_text(arena, text, key_bytes),
                                arena_text(arena, text + key_bytes + 1, length - key_bytes - 1)};
        text += length + (text[length] == ',');
    } while (*text != '\0');
    return true;
}

const char *plan_labels_join(const struct field_pair *labels, size_t count, struct arena *arena)
{
    const char *text = NULL;
    for (size_t i = 0; i < count; i++)
        text = arena_printf(arena, "%s%s%s=%s", i == 0 ? "" : text, i == 0 ? "" : ",", labels[i].key,
                            labels[i].value);
    return text;
}

/* --- two plans --- */

static bool reaches(const struct plan *plan, const struct candidate *who)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        if (!stage_is_share(&plan->stages[i]) && plan->stages[i].phase != STAGE_HALTED &&
            stage_may_have(plan, i, who))
            return true;
    return false;
}

bool plan_covers_target(const struct plan *plan, const struct plan_target *target)
{
    struct candidate who = {.node_id = "", .labels = target->labels, .label_count = target->label_count};
    if (reaches(plan, &who))
        return true;
    for (size_t i = 0; i < target->node_count; i++) {
        who.node_id = target->nodes[i];
        if (!reaches(plan, &who))
            return false;
    }
    return target->node_count > 0;
}

bool plan_covers(const struct plan *plan, const struct plan *other)
{
    for (size_t i = 0; i < other->stage_count; i++)
        if (!plan_covers_target(plan, &other->stages[i].spec.target))
            return false;
    return true;
}

bool plan_target_contradicts(const struct plan_target *target, const struct field_pair *labels,
                             size_t label_count)
{
    for (size_t i = 0; i < target->label_count; i++)
        for (size_t j = 0; j < label_count; j++)
            if (strcmp(target->labels[i].key, labels[j].key) == 0 &&
                strcmp(target->labels[i].value, labels[j].value) != 0)
                return true;
    return false;
}

static bool targets_overlap(const struct plan_target *a, const struct plan_target *b)
{
    if (a->node_count == 0 || b->node_count == 0)
        return !plan_target_contradicts(a, b->labels, b->label_count);
    for (size_t i = 0; i < a->node_count; i++)
        if (is_named(&(struct candidate){.node_id = a->nodes[i]}, b))
            return true;
    return false;
}

bool plans_overlap(const struct plan *a, const struct plan *b)
{
    for (size_t i = 0; i < a->stage_count; i++)
        for (size_t j = 0; j < b->stage_count; j++)
            if (targets_overlap(&a->stages[i].spec.target, &b->stages[j].spec.target))
                return true;
    return false;
}

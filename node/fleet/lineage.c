#include "node/fleet/lineage.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "fsm/cluster/leadership.h"
#include "fsm/fleet/host_status.h"
#include "fsm/memo.h"
#include "fsm/rollout/view/view.h"
#include "fsm/trail/audit.h"
#include "fsm/trail/audit_attempt.h"

/* Fuzzed by: route */

#define ARENA_BYTES (16u * 1024u * 1024u)

static const struct field seen_fields[] = {
    ROW(host_seen, cluster_id, FIELD_TEXT, .max = CLUSTER_ID_BYTES - 1),
    ROW(host_seen, generation, FIELD_U64),
    ROW(host_seen, index, FIELD_U64),
    ROW(host_seen, history, FIELD_TEXT, .max = HOST_HISTORY_BYTES - 1),
};
const struct schema host_seen_schema = SCHEMA("host seen", struct host_seen, seen_fields);

/* --- a place in the history --- */

struct mark {
    uint64_t audit_seq, hash; /* of that record, its first bytes */
    uint64_t time_ms;         /* of the state; 0: the host has no mark */
};

void lineage_name_history(struct view *view, char out[HOST_HISTORY_BYTES])
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    (void)text_print(out, HOST_HISTORY_BYTES, "%" PRIx64 ".%" PRIx64 ".%" PRIx64, meta->audit_seq,
                     get_u64(meta->audit_hash),
                     meta->moment_ms > meta->time_ms ? meta->moment_ms : meta->time_ms);
}

static struct mark read_mark(const char *text)
{
    uint64_t numbers[3] = {0};
    for (size_t i = 0; i < 3 && text != NULL; i++) {
        char *end;
        numbers[i] = strtoull(text, &end, 16);
        text = *end == '.' ? end + 1 : NULL;
    }
    const bool is_valid = numbers[0] > 0 && numbers[2] < UINT64_C(1) << 48;
    return is_valid ? (struct mark){numbers[0], numbers[1], numbers[2]} : (struct mark){0};
}

static bool take_hash(void *context, const struct audit_record *record)
{
    *(struct mark *)context = (struct mark){.audit_seq = record->seq, .hash = get_u64(record->hash.data)};
    return false;
}

/* After a change, all hosts come with the same record. @param out  gets another one, or stays, if that is pruned or damaged */
static void read_own_mark(struct view *view, uint64_t audit_seq, struct mark *out)
{
    const struct span key = span_of(&audit_seq, sizeof audit_seq);
    if (view_recall(view, MEMO_AUDIT_HASH, key, &out->hash)) {
        out->audit_seq = audit_seq;
        return;
    }
    (void)view_try_audit(view, NULL, audit_seq, take_hash, out);
    if (out->audit_seq == audit_seq)
        view_memorize(view, MEMO_AUDIT_HASH, key, out->hash);
}

enum place { PLACE_PAST, PLACE_LATER, PLACE_FORKED };

struct epoch_search {
    struct view *view;
    struct arena arena;
    uint64_t index, acquired_ms;
};

static bool visit_epoch(void *context, struct span key, struct span value)
{
    struct epoch_search *search = context;
    struct epoch epoch;
    (void)key;
    arena_clear(&search->arena);
    if (!view_unpack(search->view, &epoch_schema, value, &search->arena, &epoch))
        return false;
    if (epoch.index <= search->index)
        search->acquired_ms = epoch.acquired_ms;
    return epoch.index > search->index;
}

/* Every recovery begins with an election. A host that had seen an index before its leader was elected saw another entry there. */
static bool precedes_its_leader(struct view *view, uint64_t index, const struct mark *mark)
{
    const struct store_key epochs = store_key1('l', span_of(NULL, 0));
    struct epoch_search search = {.view = view, .index = index};
    arena_init(&search.arena, ARENA_BYTES);
    view_scan(view, &epochs, true, visit_epoch, &search);
    arena_done(&search.arena);
    return search.acquired_ms > store_wall_ms(reader_meta(view_reader(view)), mark->time_ms);
}

/* @param index  that the host has seen; it decides if the mark's record was pruned, or is damaged */
static enum place place_mark(struct view *view, const struct mark *mark, uint64_t index)
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    struct mark own = {.audit_seq = meta->audit_seq, .hash = get_u64(meta->audit_hash)};
    if (mark->audit_seq > own.audit_seq)
        return PLACE_LATER;
    if (mark->audit_seq < own.audit_seq)
        read_own_mark(view, mark->audit_seq, &own);
    const bool is_forked =
        own.audit_seq == mark->audit_seq ? own.hash != mark->hash : precedes_its_leader(view, index, mark);
    return is_forked ? PLACE_FORKED : PLACE_PAST;
}

static enum place place_host(struct view *view, const struct consensus_status *node,
                             const struct host_seen *seen, const struct mark *mark)
{
    if (mark->time_ms != 0 && seen->generation <= node->generation)
        return place_mark(view, mark, seen->index);
    if (seen->generation < node->generation) /* it may have seen what the forced quorum lost */
        return PLACE_FORKED;
    return seen->generation > node->generation || seen->index > view_index(view) ? PLACE_LATER : PLACE_PAST;
}

/* --- where a host stands --- */

/* What this state has done after the host's mark can't be part of what the host has seen. */
static uint64_t find_since_ms(struct view *view, const struct mark *mark, uint64_t unknown_ms)
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    return mark->time_ms != 0 && mark->time_ms < meta->time_ms ? store_wall_ms(meta, mark->time_ms)
                                                               : unknown_ms;
}

/* Every recovery begins with an election, so that stands in for a time that the host can't tell.
 * @return UINT64_MAX: this state doesn't have the current leadership */
static uint64_t find_leadership_ms(struct view *view, const struct consensus_status *node,
                                   struct arena *arena)
{
    struct epoch epoch;
    return node->leader_id != 0 && epoch_last(view_reader(view), arena, &epoch) && epoch.term == node->term
               ? epoch.acquired_ms
               : UINT64_MAX;
}

static void name_lost_history(struct view *view, const struct host *recorded, const struct mark *mark,
                              struct arena *arena, struct lineage *out)
{
    struct epoch epoch = {0};
    (void)epoch_last(view_reader(view), arena, &epoch);
    /* A host that is held keeps its mark. With a later one it has lost another history, which no earlier decision covers. */
    if (adoption_is_lost_history(recorded->followed) &&
        (recorded->ahead_ms == 0 || mark->time_ms <= recorded->ahead_ms))
        (void)text_print(out->lost, sizeof out->lost, "%s", recorded->followed);
    else
        (void)text_print(out->lost, sizeof out->lost, LOST_HISTORY "%" PRIu64, epoch.term);
    out->ahead_ms = mark->time_ms;
    out->since_ms = find_since_ms(view, mark, epoch.acquired_ms);
}

static void name_other_cluster(struct view *view, const char *cluster_id, const struct host *recorded,
                               struct arena *arena, struct lineage *out)
{
    const struct reader reader = view_reader(view);
    struct restored restored;
    (void)text_print(out->lost, sizeof out->lost, "%s", name_valid(cluster_id) ? cluster_id : "unknown");
    out->is_foreign = true;
    out->is_refused = !adoption_read(reader, out->lost).is_adopted;
    out->is_stranger = out->is_refused && !restored_knows_host(reader, cluster_id, recorded);
    out->ahead_ms = restored_read(reader, arena, &restored) ? restored.moment_ms : 1;
    out->since_ms = store_wall_ms(reader_meta(reader), out->ahead_ms);
}

struct lineage lineage_find(struct view *view, const struct consensus_status *node,
                            const struct host_report *report, const struct host_seen *seen, bool is_confirmed)
{
    struct lineage found = {0};
    if (!text_given(seen->cluster_id) || !text_given(node->cluster_id))
        return found;
    const struct mark mark = read_mark(seen->history);
    const bool is_ours = strcmp(seen->cluster_id, node->cluster_id) == 0;
    const enum place place = is_ours ? place_host(view, node, seen, &mark) : PLACE_FORKED;
    if (place == PLACE_PAST) {
        found.is_newer =
            !is_confirmed && seen->generation == node->generation && seen->index > view_index(view);
        return found;
    }
    struct host recorded = {0};
    SCOPED_ARENA(arena, ARENA_BYTES);
    (void)host_read(view_reader(view), report->host_id, &arena, &recorded);
    if (!is_ours)
        name_other_cluster(view, seen->cluster_id, &recorded, &arena, &found);
    else if (place == PLACE_FORKED || is_confirmed || adoption_is_lost_history(recorded.followed))
        name_lost_history(view, &recorded, &mark, &arena, &found);
    else
        found = (struct lineage){
            .is_newer = true, .since_ms = find_since_ms(view, &mark, find_leadership_ms(view, node, &arena))};
    found.is_later_generation = is_ours && seen->generation > node->generation;
    return found;
}

/* --- what it gets --- */

static bool has_other_versions(struct reader reader, const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host_row_is_unplaced(&host->artifacts[i]) && !host_has_facts(&host->artifacts[i].told))
            return true;
    return adoption_find_differences(reader, host, NULL, NULL) > 0;
}

/* Until the switch is over, the record can't say which version the host keeps. */
static bool is_switching(const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (host_activity_is_switch(host->artifacts[i].told.facts.activity))
            return true;
    return false;
}

/* The state keeps an adopted host on its versions. */
static bool may_follow(struct reader reader, const struct lineage *lineage, const struct host *host,
                       const struct host_memory *memory)
{
    const struct adoption adoption = adoption_read(reader, lineage->lost);
    if (adoption.is_overridden)
        return true;
    if ((!adoption.is_adopted && (lineage->is_foreign || lineage->is_later_generation)) ||
        !memory->is_complete || is_switching(host))
        return false;
    if (!adoption_covers_flags(&adoption, host))
        return false;
    return adoption.is_adopted || !has_other_versions(reader, host);
}

const char *lineage_find_obstacle(struct view *view, const struct lineage *lineage,
                                  const struct host_report *report, bool is_recorded, struct arena *arena)
{
    struct host host;
    struct arena own;
    arena_init(&own, ARENA_BYTES);
    const bool follows = is_recorded && host_read(view_reader(view), report->host_id, &own, &host) &&
                         may_follow(view_reader(view), lineage, &host, &report->memory);
    arena_done(&own);
    if (follows)
        return NULL;
    if (lineage->is_refused)
        return arena_printf(arena,
                            "the host has followed cluster %s, and this is another one. If it takes that "
                            "one's place: look at its plans, then autonomy fleet adopt %s",
                            lineage->lost, lineage->lost);
    return arena_printf(
        arena,
        "the host has seen a newer state than the cluster has, and keeps its versions and flags. "
        "See what differs: autonomy fleet adopt %s --dry-run",
        lineage->lost);
}

static bool is_ordered_rollback(struct view *view, const struct lineage *lineage, const char *host_id,
                                const json_t *offer)
{
    const char *action = json_string_value(json_object_get(offer, "action"));
    struct plan_wish wish;
    SCOPED_ARENA(arena, ARENA_BYTES);
    return strcmp(action, host_action_names[HOST_REVERT]) == 0 &&
           plan_wanted(view_reader(view), host_id, json_string_value(json_object_get(offer, "name")), &arena,
                       &wish) &&
           wish.recalled_ms > lineage->since_ms;
}

void lineage_limit_orders(struct view *view, const struct lineage *lineage, const char *host_id,
                          struct host_orders *orders)
{
    for (size_t i = json_array_size(orders->offers); i-- > 0;)
        if (lineage->is_refused || orders->differs ||
            !is_ordered_rollback(view, lineage, host_id, json_array_get(orders->offers, i)))
            json_array_remove(orders->offers, i);
    json_array_clear(orders->restarts);
    json_array_clear(orders->runs);
    json_array_clear(orders->relay_orders);
    orders->waiting = 0;
}

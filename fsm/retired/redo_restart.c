/* Ends a restart where its records say so. Today's rules may give turns later, and would then restart hosts a second time. */
#include <stdlib.h>

#include "fsm/fleet/older/restart_internal.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/retired/decisions.h"

/* Not fuzzed. Input: numbers in audit records that match their hashes */

/* @return false after a refusal */
static bool load_restart(struct apply *apply, const struct audit_record *record, struct older_restart *out)
{
    if (older_read(apply_reader(apply), record->resource, apply->arena, out))
        return true;
    apply_refuse(apply, RESULT_RESTART_NOT_FOUND, "there is no restart of \"%s\"", record->resource);
    return false;
}

void retired_redo_restart_stop(struct apply *apply, const struct audit_record *record)
{
    struct older_restart restart;
    /* A restart that has spared a host would resume when another host returns. */
    if (!load_restart(apply, record, &restart) ||
        (restart.phase != RESTART_RUNNING && restart.spared == NULL))
        return;
    restart.phase = RESTART_STOPPED;
    restart.spared = NULL;
    restart.why_stopped = record->reason;
    restart.has_stopped_itself = record->outcome == AUDIT_FAILURE;
    restart_recall_orders(apply, &restart);
    older_release_hosts(apply, &restart, restart.out, restart.out_count);
    restart_save(apply, &restart);
}

static void end_turn(struct apply *apply, const char *host_id, const char *artifact)
{
    struct apply_part part;
    struct host host;
    apply_part_begin(apply, &part);
    struct host_artifact *row =
        host_read(apply_reader(apply), host_id, apply->arena, &host) ? host_artifact(&host, artifact) : NULL;
    if (row != NULL) {
        row->restart_id = NULL;
        row->holds_restart = false;
        host_write(apply, &host);
    }
    apply_part_end(apply, &part);
}

void retired_redo_restart_end(struct apply *apply, const struct audit_record *record)
{
    struct older_restart restart;
    const char *restarted = audit_field(record, "restarted");
    if (!load_restart(apply, record, &restart) || restart.phase == RESTART_COMPLETED)
        return;
    older_release_hosts(apply, &restart, restart.turns, restart.turn_count);
    for (size_t i = 0; i < restart.turn_count; i++)
        end_turn(apply, restart.turns[i], restart.request.artifact);
    restart.phase = RESTART_COMPLETED;
    restart.all_seen = true;
    restart.turn_count = restart.out_count = 0;
    restart.why_stopped = restart.spared = NULL;
    restart.is_blocked = restart.has_stopped_itself = restart.awaits_partner = false;
    if (restarted != NULL)
        restart.restarted = strtoull(restarted, NULL, 10);
    restart_save(apply, &restart);
}

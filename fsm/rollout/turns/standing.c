#include "fsm/rollout/turns/standing.h"

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"

static bool is_up(const struct host *host, const struct host_artifact *row)
{
    return evidence_says_up(&row->told) && (!host->answers || row->evidence.healthy_ms != 0) &&
           host_maintenance_of(host, row)->state !=
               MAINTENANCE_UNDRAINING; /* its workers may have stopped since that report */
}

enum standing standing_last(const struct host *host, const struct host_artifact *row)
{
    if (maintenance_is_out(host_maintenance_of(host, row)))
        return STANDING_DRAINED;
    if (row != NULL && is_up(host, row))
        return STANDING_UP;
    for (size_t i = 0; row != NULL && evidence_has_readers(row) && i < host->artifact_count; i++) {
        const struct host_artifact *other = &host->artifacts[i];
        if (evidence_has_active_worker(other) && evidence_is_reader(&row->told, other->told.name) &&
            is_up(host, other))
            return STANDING_PARTLY_UP;
    }
    return row != NULL && host_version_on(row) != NULL ? STANDING_DOWN : STANDING_EMPTY;
}

enum standing standing_of(const struct host *host, const struct host_artifact *row)
{
    return host->silent_ms != 0 && !maintenance_is_out(host_maintenance_of(host, row))
               ? STANDING_SILENT
               : standing_last(host, row);
}

bool standing_is_down(const struct host *host, const struct host_artifact *row)
{
    return row != NULL && host_version_on(row) != NULL && standing_of(host, row) != STANDING_UP;
}

bool standing_is_down_since(const struct host *host, const struct host_artifact *row, uint64_t time_ms)
{
    return row != NULL && (row->evidence.down_ms != 0 || !host_row_has_nothing(row)) &&
           standing_last(host, row) != STANDING_UP && row->evidence.down_ms <= time_ms &&
           row->evidence.undrained_ms <= time_ms;
}

/* Agents call a worker crashing for an hour after its last exit, which is too long to hold up a rollback. */
bool standing_keeps_crashing(const struct host_artifact *row, uint64_t now_ms)
{
    return row != NULL && (row->told.restarts > 0 || row->told.facts.health == ARTIFACT_CRASHING) &&
           (!evidence_says_up(&row->told) ||
            now_ms < (row->evidence.healthy_ms != 0 ? row->evidence.healthy_ms : row->since_ms) +
                         EVIDENCE_STEADY_MS);
}

bool standing_is_shaky(const struct host_artifact *row, uint64_t now_ms)
{
    return standing_keeps_crashing(row, now_ms) && evidence_says_up(&row->told);
}

/* @return the row itself, unless it is of files and one of their readers fails its requests */
static const struct host_artifact *find_failing(const struct host *host, const struct host_artifact *row)
{
    for (size_t i = 0; row != NULL && evidence_has_readers(row) && i < host->artifact_count; i++) {
        const struct host_artifact *other = &host->artifacts[i];
        if (other->evidence.failing_ms != 0 && evidence_is_reader(&row->told, other->told.name))
            return other;
    }
    return row;
}

uint64_t standing_failing_ms(const struct host *host, const struct host_artifact *row)
{
    return row != NULL ? find_failing(host, row)->evidence.failing_ms : 0;
}

enum failing standing_failing(const struct host *host, const struct host_artifact *row)
{
    return row != NULL ? (enum failing)find_failing(host, row)->told.facts.failing : FAILS_FEW;
}

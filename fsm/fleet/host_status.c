#include "fsm/fleet/host_status.h"

#include "fsm/fleet/host_guess.h"
#include "fsm/fleet/host_internal.h"

const char *const artifact_origin_names[ORIGIN_COUNT] = {"own", "plan", "by_hand"};

/* Preparing and waiting cause no report of their own. They follow from the host's orders. */
static enum artifact_activity find_activity(const struct host_artifact *row, const struct host_facts *facts)
{
    if (facts->activity >= ACTIVITY_SWITCHING)
        return facts->activity;
    if (host_waits(row) != NULL)
        return ACTIVITY_WAITING;
    if (host_row_has_offer(row))
        return ACTIVITY_PREPARING;
    return row->restart_id != NULL ? ACTIVITY_RESTARTING : ACTIVITY_IDLE;
}

/* An agent names `version` only while that serves. A worker that should serve and doesn't is unhealthy, whatever the reason. */
static enum artifact_health find_health(const struct host_artifact *row, const struct host_facts *facts,
                                        enum artifact_activity activity)
{
    if (row->told.restarts > 0)
        return ARTIFACT_CRASHING;
    if (facts->health == ARTIFACT_CRASHING || text_given(row->told.version))
        return facts->health;
    if (activity == ACTIVITY_RESTARTING)
        return ARTIFACT_HEALTH_UNKNOWN;
    const bool should_serve = host_version_is_known(facts->installed) && !host_activity_is_switch(activity);
    return should_serve ? ARTIFACT_UNHEALTHY : facts->health;
}

/* An agent that has followed offers says so when a person changes its version. */
static enum artifact_origin find_origin(const struct host_artifact *row, const char *version)
{
    if (row->told.by_hand)
        return ORIGIN_BY_HAND;
    const bool is_wanted = row->version != NULL &&
                           (text_same(row->version, version) || host_end_of(row, &row->told) == HOST_DONE);
    const bool has_followed = version != NULL && row->offer_id != NULL && text_given(row->told.offer_id);
    return is_wanted || has_followed ? ORIGIN_PLAN : ORIGIN_OWN;
}

struct host_status host_last_status(const struct host_artifact *row)
{
    if (row == NULL)
        return (struct host_status){0};
    const struct host_facts facts = host_has_facts(&row->told) ? row->told.facts : host_guess_facts(row);
    if (row->stop.state == MAINTENANCE_OUT) /* its agent calls that a restart, which would never end */
        return (struct host_status){.version = facts.installed,
                                    .health = ARTIFACT_HEALTH_UNKNOWN,
                                    .failure = facts.failure,
                                    .origin = find_origin(row, facts.installed)};
    const enum artifact_activity activity = find_activity(row, &facts);
    return (struct host_status){.version = facts.installed,
                                .next = facts.next,
                                .health = find_health(row, &facts, activity),
                                .activity = activity,
                                .failure = facts.failure,
                                .borrowed_hook_failed = facts.borrowed_hook_failed,
                                .owes_undrain = facts.owes_undrain,
                                .origin = find_origin(row, facts.installed)};
}

struct host_status host_status(const struct host *host, const struct host_artifact *row)
{
    struct host_status status = host_last_status(row);
    if (host->silent_ms != 0)
        status.health = ARTIFACT_HEALTH_UNKNOWN;
    return status;
}

/* --- questions about one artifact --- */

static bool is_unhealthy(struct host_status status)
{
    return status.health == ARTIFACT_UNHEALTHY || status.health == ARTIFACT_CRASHING;
}

static bool is_changing(struct host_status status)
{
    return status.activity == ACTIVITY_PREPARING || host_activity_is_switch(status.activity) ||
           (status.activity == ACTIVITY_RESTARTING && status.health == ARTIFACT_HEALTH_UNKNOWN);
}

bool host_row_is_changing(const struct host_artifact *row)
{
    return is_changing(host_last_status(row));
}

bool host_row_is_interrupted(const struct host_artifact *row)
{
    return host_activity_is_switch(host_last_status(row).activity) && row->offer_id != NULL &&
           !host_row_has_offer(row) && !host_row_is_by_hand(row);
}

enum host_arrival host_arrival(const struct host_artifact *row)
{
    const struct host_status status = host_last_status(row);
    const enum host_end end = row != NULL ? host_end_of(row, &row->told) : HOST_UNDECIDED;
    if (end == HOST_UNDECIDED || host_activity_is_switch(status.activity))
        return ARRIVAL_PENDING;
    if (end == HOST_GAVE_UP && !text_same(status.version, row->version))
        return status.failure >= FAILURE_HOOK && status.failure != FAILURE_COMPARE ? ARRIVAL_RETURNED
                                                                                   : ARRIVAL_REFUSED;
    if (status.owes_undrain)
        return ARRIVAL_OWES_UNDRAIN;
    if (end != HOST_UNWELL)
        return end == HOST_DONE ? ARRIVAL_ARRIVED : ARRIVAL_NOT_STARTING;
    return status.borrowed_hook_failed ? ARRIVAL_HOOK_FAILED : ARRIVAL_UNHEALTHY;
}

bool host_row_has_nothing(const struct host_artifact *row)
{
    const char *version = host_last_status(row).version;
    return row == NULL || version == NULL ||
           (!host_version_is_known(version) && row->evidence.ran_count == 0 && !row->evidence.has_worker);
}

/* --- the whole host --- */

bool maintenance_is_out(const struct host_maintenance *self)
{
    return self->state == MAINTENANCE_DRAINING || self->state == MAINTENANCE_OUT;
}

bool host_is_in_maintenance(const struct host *host)
{
    return maintenance_is_out(&host->maintenance);
}

bool host_row_is_stopped(const struct host_artifact *row)
{
    return row != NULL && (maintenance_is_out(&row->stop) || row->stop.state == MAINTENANCE_UNDRAINING);
}

bool host_row_awaits_start(const struct host_artifact *row, const struct host_maintenance *absence)
{
    return absence->state >= MAINTENANCE_UNDRAINING && row->told.facts.activity == ACTIVITY_RESTARTING;
}

/* Files that went to such a host would count as proven, and meet their reader on all hosts at once when it starts. */
const struct host_artifact *host_find_stopper(const struct host *host, const struct host_artifact *row)
{
    const struct host_artifact *stopped = row;
    if (row == NULL || !row->told.files || row->evidence.is_agent || host_name_is_staged(row->told.name))
        return row;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *other = &host->artifacts[i];
        const bool is_stopped = host_row_is_stopped(other) || host_row_awaits_start(other, &other->stop);
        if (is_stopped && text_is_listed(row->told.readers, row->told.reader_count, other->told.name))
            return other;
        if (row->told.reader_count > 0 || !other->evidence.has_worker)
            continue;
        if (!is_stopped)
            return row;
        stopped = other;
    }
    return stopped;
}

const struct host_maintenance *host_maintenance_of(const struct host *host, const struct host_artifact *row)
{
    static const uint8_t distances[MAINTENANCE_STATE_COUNT] = {[MAINTENANCE_RETURNING] = 1,
                                                               [MAINTENANCE_UNDRAINING] = 2,
                                                               [MAINTENANCE_DRAINING] = 3,
                                                               [MAINTENANCE_OUT] = 4};
    const struct host_artifact *stopper = host_find_stopper(host, row);
    return stopper != NULL && distances[stopper->stop.state] > distances[host->maintenance.state]
               ? &stopper->stop
               : &host->maintenance;
}

/* Nearly all rows are like this, and every read and write of a record sums them up. */
static bool is_settled(const struct host_artifact *row)
{
    return host_told_is_plain(&row->told) && !host_has_facts(&row->told) &&
           (row->version == NULL || text_same(row->version, row->told.version));
}

struct host_summary host_summarize(const struct host *host)
{
    if (host->silent_ms != 0)
        return (struct host_summary){.health = HEALTH_SILENT};
    if (host_is_in_maintenance(host))
        return (struct host_summary){.health = HEALTH_WELL,
                                     .is_changing = host->maintenance.state == MAINTENANCE_DRAINING};
    struct host_summary sum = {.health = host->twin_ms != 0 ? HEALTH_UNWELL : HEALTH_WELL,
                               .is_changing = host->relay_order_count > 0};
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        if (is_settled(row) || row->stop.state == MAINTENANCE_OUT)
            continue;
        const struct host_status status = host_last_status(row);
        sum.is_changing |= is_changing(status);
        if (host_name_is_staged(row->told.name))
            continue;
        if (is_unhealthy(status) || host_end_of(row, &row->told) == HOST_GAVE_UP)
            sum.health = HEALTH_UNWELL;
    }
    return sum;
}

bool host_is_changing(const struct host *host)
{
    return host_summarize(host).is_changing;
}

/* What one row of a host's record says: how its offer stands, and which of the agent's facts it keeps. */
#include <string.h>

#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"

bool host_name_is_staged(const char *name)
{
    return strncmp(name, STAGED_NAME, strlen(STAGED_NAME)) == 0;
}

const char *host_waits(const struct host_artifact *row)
{
    const char *id = row->told.waiting_id;
    const bool stands = text_given(id) && (text_same(id, row->offer_id) || text_same(id, row->restart_id));
    return stands && text_given(row->told.waits) ? row->told.waits : NULL;
}

enum host_end host_end_of(const struct host_artifact *artifact, const struct host_told *told)
{
    if (artifact->version == NULL)
        return HOST_UNDECIDED;
    if (text_same(artifact->version, told->version))
        return HOST_DONE;
    if (!text_same(artifact->offer_id, told->offer_id))
        return HOST_UNDECIDED;
    return told->failed ? HOST_GAVE_UP : host_row_is_removal(artifact) ? HOST_DONE : HOST_UNWELL;
}

bool host_row_is_by_hand(const struct host_artifact *row)
{
    return row->by_hand_ms != 0 && (row->version == NULL || row->offered_ms <= row->by_hand_ms);
}

bool host_row_is_removal(const struct host_artifact *row)
{
    return row->action == HOST_REVERT && text_same(row->version, HOST_NO_VERSION);
}

bool host_row_is_uninstalled(const struct host_artifact *row)
{
    return host_row_is_removal(row) && host_end_of(row, &row->told) == HOST_DONE;
}

const char *host_version_on(const struct host_artifact *artifact)
{
    const struct host_told *told = &artifact->told;
    if (!text_same(told->version, NULL))
        return told->version;
    if (host_row_is_uninstalled(artifact))
        return NULL;
    const bool is_done = artifact->version != NULL && !told->failed && !told->by_hand &&
                         text_same(artifact->offer_id, told->offer_id);
    return is_done ? artifact->version : artifact->on; /* it hasn't been well yet, or isn't any more */
}

bool host_row_has_offer(const struct host_artifact *row)
{
    return row->version != NULL && host_end_of(row, &row->told) == HOST_UNDECIDED &&
           !text_same(row->on, row->version) && !host_row_is_by_hand(row);
}

/* --- facts --- */

bool host_version_is_known(const char *version)
{
    return text_given(version) && strcmp(version, HOST_UNKNOWN_VERSION) != 0;
}

bool host_activity_is_switch(enum artifact_activity activity)
{
    return activity == ACTIVITY_SWITCHING || activity == ACTIVITY_RETURNING;
}

bool host_has_facts(const struct host_told *told)
{
    const struct host_facts *facts = &told->facts;
    return facts->installed != NULL || (facts->health | facts->activity | facts->failure) != 0 ||
           facts->borrowed_hook_failed || facts->owes_undrain;
}

bool host_told_is_plain(const struct host_told *told)
{
    return text_given(told->version) && !told->failed && told->restarts == 0 && told->on == NULL;
}

void host_trim_facts(struct host_told *told)
{
    struct host_facts *facts = &told->facts;
    facts->wants_retry = false;
    facts->attempt = 0;
    if (facts->activity >= ACTIVITY_SWITCHING)
        return;
    facts->activity = ACTIVITY_IDLE;
    facts->next = NULL;
    if (host_told_is_plain(told) && facts->health != ARTIFACT_CRASHING && !facts->borrowed_hook_failed &&
        facts->failing == FAILS_FEW)
        *facts = (struct host_facts){0};
}

bool host_facts_same(const struct host_facts *a, const struct host_facts *b)
{
    const bool same_versions = text_same(a->installed, b->installed) && text_same(a->next, b->next);
    if (host_activity_is_switch(a->activity) && host_activity_is_switch(b->activity))
        return a->failure == b->failure &&
               (same_versions || (text_same(a->installed, b->next) && text_same(a->next, b->installed)));
    return same_versions && a->activity == b->activity && a->failure == b->failure &&
           a->borrowed_hook_failed == b->borrowed_hook_failed && a->owes_undrain == b->owes_undrain &&
           a->is_unprobed == b->is_unprobed && a->failing == b->failing &&
           (a->health == ARTIFACT_CRASHING) == (b->health == ARTIFACT_CRASHING);
}

#include "node/membership/away.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "node/client/client.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: two members of what json_parse() took; test_away.c has odd answers */

#define VOTERS_MIN     3u
#define STEP_MS_MAX    1000u /* of the time between two turns: in the rest, this node wasn't watching */
#define LOOK_TIMEOUTS  2u    /* of elections: who is away for so long is looked for at its URL */
#define LOOK_EVERY_MS  500u
#define LOOK_MS        2000u /* for an answer, and how long that holds */
#define REMOVE_DEAD_ID "remove-dead/"
#define REMOVE_LOST_ID "remove-lost/"

struct absentee {
    struct away *away;
    uint64_t node_id; /* 0: this place is free */
    uint64_t away_ms;
    struct client_call *call;            /* NULL: nothing is asked */
    uint64_t look_at_ms, empty_until_ms; /* its URL has answered from an empty folder */
};

struct away {
    struct service *service;
    uint64_t term, watched_ms;
    struct absentee rows[NODES_MAX];
};

/* --- watching --- */

static bool is_in_contact(const struct service *service, const struct consensus_member *member)
{
    return member->connected || member->node_id == service->now.node_id;
}

static struct absentee *find_absentee(struct away *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < NODES_MAX; i++)
        if (self->rows[i].node_id == node_id)
            return &self->rows[i];
    return NULL;
}

static void on_status(void *context, const struct client_answer *answer)
{
    struct absentee *absentee = context;
    const struct service *service = absentee->away->service;
    json_t *json = NULL;
    struct error error = {0};
    absentee->call = NULL;
    absentee->empty_until_ms = 0;
    if (answer->error != ERROR_OK || answer->status != 200 ||
        json_parse(answer->body, &json, &error) != ERROR_OK)
        return;
    const char *name = json_string_value(json_object_get(json, "node_id"));
    if (name && strcmp(name, member_name(service, absentee->node_id)) == 0 &&
        json_is_null(json_object_get(json, "cluster_id")))
        absentee->empty_until_ms = clock_now_ms(&service->clock) + LOOK_MS;
    json_decref(json);
}

/** A request to join under its name would prove less: it may come from a copied configuration on another host, while the
 * member restarts. */
static void look_for(struct absentee *absentee, uint64_t now)
{
    const struct service *service = absentee->away->service;
    const struct config *config = service->config;
    struct error error = {0};
    if (config->remove_dead_after_ms == 0 || absentee->call || now < absentee->look_at_ms ||
        absentee->away_ms < LOOK_TIMEOUTS * (uint64_t)config->election_timeout_ms)
        return;
    const struct client_request request = {.base = member_url(service, absentee->node_id),
                                           .path = "/v1/ha/status",
                                           .timeout_ms = LOOK_MS,
                                           .done = on_status,
                                           .context = absentee};
    absentee->look_at_ms = now + LOOK_EVERY_MS;
    (void)!client_send(service->client, &request, &absentee->call, &error); /* again at the next look */
}

void away_watch(struct away *self)
{
    const struct service *service = self->service;
    const uint64_t now = clock_now_ms(&service->clock), step_ms = now - self->watched_ms;
    for (struct absentee *row = self->rows; row < self->rows + NODES_MAX; row++) {
        const struct consensus_member *member = member_configured(service, row->node_id);
        if (member && !is_in_contact(service, member) && self->term == service->now.term) {
            row->away_ms += step_ms < STEP_MS_MAX ? step_ms : STEP_MS_MAX;
            look_for(row, now);
        } else {
            client_cancel(row->call);
            *row = (struct absentee){0};
        }
    }
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        if (is_in_contact(service, member) || find_absentee(self, member->node_id))
            continue;
        struct absentee *place = find_absentee(self, 0);
        CHECK(place != NULL, "no room for one of %u members", service->now.member_count);
        *place = (struct absentee){.away = self, .node_id = member->node_id};
    }
    self->term = service->now.term;
    self->watched_ms = now;
}

/* --- judging --- */

static bool is_recorded(const struct service *service, uint64_t node_id)
{
    const struct member_row *row = members_find(&service->members, node_id);
    return row && !row->removed;
}

static bool is_well(const struct service *service, const struct consensus_member *member)
{
    return member->node_id == service->now.node_id ||
           (member->connected && !member->fetching && member->match_index != 0 &&
            member->match_index + CONSENSUS_LAG_ENTRIES_MAX >= service->now.commit_index);
}

struct census {
    uint32_t voters, well, dead;
    const struct absentee *longest; /* of the dead ones; NULL: there is none */
};

/** @param after_ms  a voter that is away for so long is dead; 0: none is */
static struct census count_voters(struct away *self, uint64_t after_ms)
{
    const struct service *service = self->service;
    struct census census = {0};
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *member = &service->now.members[i];
        const struct absentee *absentee = find_absentee(self, member->node_id);
        if (member->role != MEMBER_VOTER)
            continue;
        census.voters++;
        census.well += is_well(service, member);
        if (after_ms == 0 || !absentee || absentee->away_ms < after_ms ||
            !is_recorded(service, member->node_id))
            continue;
        census.dead++;
        if (!census.longest || absentee->away_ms > census.longest->away_ms)
            census.longest = absentee;
    }
    return census;
}

/* The voters that would fail together with this standby. A node without a zone may be in any. */
static uint32_t count_zone_voters(const struct service *service, const struct consensus_member *standby)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *voter = &service->now.members[i];
        count +=
            voter->role == MEMBER_VOTER && is_in_contact(service, voter) &&
            (standby->zone[0] == '\0' || voter->zone[0] == '\0' || strcmp(voter->zone, standby->zone) == 0);
    }
    return count;
}

static const struct consensus_member *choose_standby(const struct service *service)
{
    const struct consensus_member *best = NULL;
    for (uint32_t i = 0; i < service->now.member_count; i++) {
        const struct consensus_member *standby = &service->now.members[i];
        if (standby->role == MEMBER_STANDBY && is_recorded(service, standby->node_id) &&
            is_well(service, standby) &&
            (best == NULL || count_zone_voters(service, standby) < count_zone_voters(service, best)))
            best = standby;
    }
    return best;
}

static bool wish_replacement(struct away *self, struct away_wish *out)
{
    const struct service *service = self->service;
    const struct absentee *dead = count_voters(self, service->config->replace_dead_after_ms).longest;
    const struct consensus_member *standby = dead != NULL ? choose_standby(service) : NULL;
    if (standby == NULL)
        return false;
    *out = (struct away_wish){.kind = MEMBER_CHANGE_REPLACE};
    snprintf(out->member, sizeof out->member, "%016" PRIx64, dead->node_id);
    snprintf(out->replacement, sizeof out->replacement, "%016" PRIx64, standby->node_id);
    snprintf(out->reason, sizeof out->reason, "out of contact for %" PRIu64 " s (replace_dead_after)",
             dead->away_ms / 1000);
    return true;
}

static void wish_removal(uint64_t node_id, const char *id_prefix, struct away_wish *out)
{
    char random[33];
    random_id(random);
    *out = (struct away_wish){.kind = MEMBER_CHANGE_REMOVE};
    snprintf(out->member, sizeof out->member, "%016" PRIx64, node_id);
    snprintf(out->request_id, sizeof out->request_id, "%s%s", id_prefix, random);
}

bool away_wish(struct away *self, struct away_wish *out)
{
    const struct service *service = self->service;
    const struct census census = count_voters(self, service->config->remove_dead_after_ms);
    if (wish_replacement(self, out))
        return true;
    if (census.well * 2 <= census.voters)
        return false;
    for (const struct absentee *row = self->rows; row < self->rows + NODES_MAX; row++) {
        if (clock_now_ms(&service->clock) < row->empty_until_ms && is_recorded(service, row->node_id)) {
            wish_removal(row->node_id, REMOVE_LOST_ID, out);
            snprintf(out->reason, sizeof out->reason,
                     "its data is lost: a node of its name answers at its URL from an empty folder "
                     "(remove_dead_after)");
            return true;
        }
    }
    if (!census.longest || census.well < VOTERS_MIN || census.well + census.dead < census.voters)
        return false;
    wish_removal(census.longest->node_id, REMOVE_DEAD_ID, out);
    snprintf(out->reason, sizeof out->reason, "out of contact for %" PRIu64 " s (remove_dead_after)",
             census.longest->away_ms / 1000);
    return true;
}

static bool was_asked_as(const struct member_change *change, const char *kind)
{
    return change->principal && strcmp(change->principal, SYSTEM_PRINCIPAL) == 0 && change->request_id &&
           strncmp(change->request_id, kind, strlen(kind)) == 0;
}

enum error_code away_check(const struct service *service, const struct member_change *change,
                           struct error *error)
{
    const struct consensus_member *member = member_configured(service, change->node_id);
    const bool dead = was_asked_as(change, REMOVE_DEAD_ID);
    uint32_t well = 0;
    if (!member || !(dead || was_asked_as(change, REMOVE_LOST_ID)))
        return ERROR_OK;
    if (is_in_contact(service, member))
        return error_set(error, ERROR_CONFLICT, "%s is back", change->member);
    for (uint32_t i = 0; i < service->now.member_count; i++)
        well += service->now.members[i].role == MEMBER_VOTER && is_well(service, &service->now.members[i]);
    if (dead && well < VOTERS_MIN)
        return error_set(error, ERROR_CONFLICT, "only %u other voters are well", well);
    return ERROR_OK;
}

/* --- life --- */

struct away *away_open(struct service *service)
{
    struct away *self = memory_zero(1, sizeof *self);
    self->service = service;
    return self;
}

void away_close(struct away *self)
{
    free(self);
}

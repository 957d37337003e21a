/* What only an operator decides, at a node that is stopped: an entry that no node survives is replaced; and when a majority
 * is lost for good, one node goes on alone, in a new generation.
 *
 * What tells the new history from the old one, should old voters come back: the wire refuses another
 * generation; and terms are far above all that the old side could reach, so that no (term, index) has two
 * contents. Two nodes that are forced at the same time by mistake get different terms, too. */
#include "consensus/consensus_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* Fuzzed by: configuration */

#define TERMS_SKIPPED (1ull << 20) /* more elections than the old side could hold */
#define TERMS_OF_NODE 0xffffull    /* and some more, by the node's id */

static uint64_t forced_term(uint64_t term, uint64_t node_id)
{
    return term + TERMS_SKIPPED + (node_id & TERMS_OF_NODE);
}

static uint32_t list_members(const struct configuration *configuration,
                             struct consensus_member out[NODES_MAX])
{
    for (uint32_t i = 0; i < configuration->count; i++) {
        out[i] = (struct consensus_member){.node_id = configuration->members[i].node_id,
                                           .role = configuration->members[i].role,
                                           .heard_ms = UINT64_MAX};
        memcpy(out[i].address, configuration->members[i].address, ADDRESS_BYTES_MAX);
    }
    return configuration->count;
}

enum error_code consensus_last_members(const struct consensus *self, struct consensus_member out[NODES_MAX],
                                       uint32_t *count, struct error *error)
{
    struct configuration configuration = {0};
    const enum error_code code = engine_last_configuration(self->log, &configuration, error);

    if (code == ERROR_OK)
        *count = list_members(&configuration, out);
    return code;
}

enum error_code consensus_survey(struct consensus *self, struct consensus_survey *out, struct error *error)
{
    struct configuration configuration = {0};
    struct consensus_survey survey = {.last_index = log_last_index(self->log),
                                      .committed_index = log_mark_index(self->log),
                                      .term = log_term(self->log),
                                      .generation = self->identity.generation,
                                      .forced_generation = self->identity.generation + 1};

    CHECK(!self->started, "a survey comes before start");
    if (!consensus_has_cluster(self))
        return error_set(error, ERROR_INVALID, "%s doesn't belong to a cluster", self->folder);
    enum error_code code = consensus_check_store(self, error);
    if (code == ERROR_OK)
        code = engine_last_configuration(self->log, &configuration, error);
    if (code != ERROR_OK)
        return code;
    if (configuration.count == 0)
        return error_set(error, ERROR_INVALID,
                         "%s has joined cluster %s, but has received nothing from it yet", self->folder,
                         self->identity.cluster_id);
    if (self->snapshots.diverged || self->applied_index < log_snapshot_index(self->log))
        return error_set(error, ERROR_CORRUPT,
                         "the store in %s has applied entry %" PRIu64
                         ", but it is damaged, or the log doesn't have the entries after that: this node "
                         "can't continue the cluster",
                         log_state_folder(self->log), self->applied_index);
    if (self->applied_index > survey.committed_index)
        survey.committed_index = self->applied_index;
    survey.last_term = log_term_of(self->log, survey.last_index);
    survey.forced_term = forced_term(survey.term, self->identity.node_id);
    survey.member_count = list_members(&configuration, survey.members);
    *out = survey;
    return ERROR_OK;
}

static bool votes_alone(const struct consensus *self, const struct consensus_survey *survey)
{
    uint32_t voters = 0;
    bool votes = false;

    for (uint32_t i = 0; i < survey->member_count; i++) {
        voters += survey->members[i].role == MEMBER_VOTER;
        votes = votes || (survey->members[i].role == MEMBER_VOTER &&
                          survey->members[i].node_id == self->identity.node_id);
    }
    return votes && voters == 1;
}

/* The configuration with one voter, and the record of it. @param payload  keeps the first entry's data */
static void make_forced_entries(uint64_t node_id, const char *address, uint64_t last_index, uint64_t term,
                                struct span command, struct bytes *payload, struct entry out[2])
{
    struct configuration alone = {.count = 1, .members = {{node_id, MEMBER_VOTER, ""}}};

    snprintf(alone.members[0].address, sizeof alone.members[0].address, "%s", address);
    configuration_encode(&alone, payload);
    out[0] = (struct entry){
        .index = last_index + 1, .term = term, .type = ENTRY_CHANGE, .data = bytes_span(payload)};
    out[1] = (struct entry){.index = last_index + 2, .term = term, .type = ENTRY_COMMAND, .data = command};
}

enum error_code consensus_force_quorum(struct consensus *self, struct span command, struct error *error)
{
    struct consensus_survey survey;
    struct entry entries[2];
    enum error_code code = consensus_survey(self, &survey, error);

    if (code != ERROR_OK)
        return code;
    if (votes_alone(self, &survey))
        return error_set(error, ERROR_CONFLICT, "this node is the only voter already; start it");
    if (strlen(self->advertise_address) >= ADDRESS_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the address %s is too long", self->advertise_address);
    SCOPED_BYTES(payload, 0);
    make_forced_entries(self->identity.node_id, self->advertise_address, survey.last_index,
                        survey.forced_term, command, &payload, entries);
    code = log_force(self->log, survey.forced_generation, entries, 2, error);
    log_identity(self->log, &self->identity);
    return code;
}

/* --- without a log --- */

enum error_code consensus_survey_state(const char *folder, const struct machine_state *state,
                                       uint64_t node_id, struct consensus_survey *out, struct error *error)
{
    struct configuration configuration = {0};
    const uint64_t mark_index = log_look_at_mark(folder);

    if (configuration_decode(span_of(state->configuration, state->configuration_bytes), &configuration,
                             error) != ERROR_OK)
        return error_prefix(error, "the state's membership");
    *out = (struct consensus_survey){.last_index = state->index,
                                     .last_term = state->term,
                                     .committed_index = mark_index > state->index ? mark_index : state->index,
                                     .term = state->term,
                                     .generation = state->generation,
                                     .forced_term = forced_term(state->term, node_id),
                                     .forced_generation = state->generation + 1};
    out->member_count = list_members(&configuration, out->members);
    return ERROR_OK;
}

enum error_code consensus_force_state(const char *folder, const char *state_folder,
                                      const struct machine_state *state, const struct consensus_member *own,
                                      struct span command, struct error *error)
{
    struct wire_identity identity = {.node_id = own->node_id, .generation = state->generation + 1};
    struct entry entries[2];

    memcpy(identity.cluster_id, state->cluster_id, sizeof identity.cluster_id);
    SCOPED_BYTES(payload, 0);
    make_forced_entries(own->node_id, own->address, state->index, forced_term(state->term, own->node_id),
                        command, &payload, entries);
    return log_force_behind(folder, &identity, state_folder, state, entries, 2, error);
}

/* --- an entry that ends every node --- */

enum error_code consensus_command(struct consensus *self, uint64_t index, struct bytes *out,
                                  struct error *error)
{
    struct entry *entries = NULL;
    uint32_t count = 0;

    CHECK(!self->started, "an entry is looked at before start");
    enum error_code code = consensus_check_store(self, error);
    if (code != ERROR_OK)
        return code;
    if (index <= self->applied_index)
        return error_set(error, ERROR_CONFLICT,
                         "this node has applied entry %" PRIu64
                         " and stored what came of it (it is at %" PRIu64 "): that entry doesn't end it",
                         index, self->applied_index);
    if (index < log_first_index(self->log) || index > log_last_index(self->log))
        return error_set(
            error, ERROR_NOT_FOUND,
            "the log has no entry %" PRIu64 ": it goes from %" PRIu64 " to %" PRIu64 "%s", index,
            log_first_index(self->log), log_last_index(self->log),
            index > log_last_index(self->log)
                ? ". If the other nodes have it, this one was behind and needs nothing: start it with them"
                : "");
    code = log_read(self->log, index, 1, &entries, &count, error);
    if (code != ERROR_OK)
        return code;
    if (entries[0].type == ENTRY_COMMAND)
        bytes_append(out, entries[0].data.data, entries[0].data.bytes);
    else
        code = error_set(error, ERROR_INVALID, "entry %" PRIu64 " is %s: only commands can be skipped", index,
                         entries[0].type == ENTRY_CHANGE ? "a change of the membership" : "an empty one");
    log_entries_free(entries, count);
    return code;
}

enum error_code consensus_replace_command(struct consensus *self, uint64_t index, struct span command,
                                          struct error *error)
{
    const struct entry entry = {
        .index = index, .term = log_term_of(self->log, index), .type = ENTRY_COMMAND, .data = command};

    CHECK(!self->started && index > self->applied_index, "entry %" PRIu64 " isn't applied yet", index);
    return log_replace(self->log, &entry, error);
}

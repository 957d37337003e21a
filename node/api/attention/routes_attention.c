/* A walk serves each request that came before it began, and later ones while the state and the pulses stay the same. So however many
 * consoles ask, each waits for one walk of its own at most, and nothing is done while nobody asks. */
#include "node/api/attention/routes_attention.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "fsm/access/audience.h"
#include "fsm/attention/attention.h"
#include "fsm/attention/charts.h"
#include "fsm/attention/pulses.h"
#include "fsm/rollout/view/uploads.h"
#include "node/api/rollout/archives.h"
#include "node/api/routes.h"
#include "node/flags/local_switches.h"
#include "node/http/argument.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"
#include "node/http/status.h"
#include "node/http/strangers.h"
#include "node/requests/margin.h"
#include "node/requests/warnings.h"

/* Not fuzzed. Input: a time that the node has written itself */

#define PAGES_KEPT     16u /* people look for different things */
#define ARCHIVES_NAMED 20u
#define SWITCHES_BYTES (LOCAL_ACTS_MAX * 1024u * 1024u)

/* Which state a walk has seen, and when. */
struct stamp {
    uint64_t generation, index, pulses_hash;
    uint8_t digest[DIGEST_BYTES];
    struct attention_time time; /* all 0: there was no walk */
};

struct kept_page {
    struct stamp stamp;
    char *question;
    json_t *json;
    struct attention_survey *survey; /* with one, `json` has the archives that the same walk found needed */
};

struct shelf { /* of one lane */
    struct kept_page pages[PAGES_KEPT];
    uint32_t next_page;
};

struct surveys {
    struct shelf of_lists, of_status;
};

struct question {
    uint64_t index; /* what was applied when it came */
    const struct page *page;
};

struct surveys *surveys_new(void)
{
    return memory_zero(1, sizeof(struct surveys));
}

static void forget_page(struct kept_page *page)
{
    free(page->question);
    json_decref(page->json);
    attention_survey_free(page->survey);
}

void surveys_free(struct surveys *self)
{
    if (self == NULL)
        return;
    for (size_t i = 0; i < PAGES_KEPT; i++) {
        forget_page(&self->of_lists.pages[i]);
        forget_page(&self->of_status.pages[i]);
    }
    free(self);
}

/* --- is a walk new enough? --- */

static struct stamp stamp_now(struct request *request, struct view *view)
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    const uint64_t wall_ms = service_wall_ms(request->service);
    struct stamp stamp = {.generation = meta->generation, .index = meta->index};
    stamp.pulses_hash = view_pulses(view) != NULL ? view_pulses(view)->hash : 0;
    memcpy(stamp.digest, meta->digest, DIGEST_BYTES);
    stamp.time.now_ms = wall_ms > view_wall_ms(view) ? wall_ms : view_wall_ms(view);
    stamp.time.holds_until_ms = UINT64_MAX;
    return stamp;
}

/* The outcome has what a confirmed read or a long poll has waited for. */
static bool stamp_serves(const struct stamp *kept, const struct stamp *now, const struct request *request)
{
    const struct question *question = request->parsed;
    if (now->time.now_ms < kept->time.now_ms || now->time.now_ms >= kept->time.holds_until_ms ||
        kept->generation != now->generation || kept->pulses_hash != now->pulses_hash)
        return false;
    if (kept->index >= now->index)
        return memcmp(kept->digest, now->digest, DIGEST_BYTES) == 0;
    return kept->index >= question->index && kept->index >= request->outcome.index;
}

/* Where the answer to this question is kept, or will be. Only callers who may see the same output share it. */
static struct kept_page *page_of(struct request *request, struct view *view, const char *question)
{
    struct surveys *surveys = server_surveys(request->server);
    struct shelf *self = flow_choose_lane(request) == LANE_LIST ? &surveys->of_lists : &surveys->of_status;
    question = arena_printf(&request->arena, "%s for %s", question, audience_describe(view, &request->arena));
    for (size_t i = 0; i < PAGES_KEPT; i++)
        if (self->pages[i].question != NULL && strcmp(self->pages[i].question, question) == 0)
            return &self->pages[i];
    struct kept_page *page = &self->pages[self->next_page++ % PAGES_KEPT];
    forget_page(page);
    *page = (struct kept_page){.question = text_copy(question)};
    return page;
}

static struct question *note_question(struct request *request)
{
    struct question *question = arena_new(&request->arena, sizeof *question);
    struct error ignored = {0}; /* the read says so, if there is still no state by then */
    struct view *view = NULL;
    question->index = UINT64_MAX;
    if (service_view(request->service, &view, &ignored) == ERROR_OK) {
        question->index = view_index(view);
        service_view_close(request->service, view);
    }
    request->parsed = question;
    return question;
}

/* --- what only this node knows --- */

static void see_warnings(const struct service_status *status, const struct consensus_member *member,
                         struct attention_node *out)
{
    const struct consensus_status *now = &status->consensus;
    out->is_disk_full = member->health.is_disk_full;
    out->unreached = (uint32_t)member->health.unreached;
    out->is_disk_low = warning_holds(now, member, WARNING_DISK_LOW, status->wall_ms);
    if (warning_holds(now, member, WARNING_CLOCK_OFF, status->wall_ms))
        out->clock_off_ms = member->clock_off_ms;
    if (warning_holds(now, member, WARNING_CERTIFICATE_ENDS, status->wall_ms))
        out->certificate_end_ms = member->health.notes.certificate_end_s * 1000;
    if (warning_holds(now, member, WARNING_ARCHIVES_FULL, status->wall_ms))
        out->crowding_archive_bytes = member->health.notes.crowding_archive_bytes;
    out->odd_setting = warning_find_odd_setting(now, member);
}

static void see_nodes(struct arena *arena, const struct service_status *status, struct attention_cluster *out)
{
    for (uint32_t i = 0; i < status->consensus.member_count; i++) {
        const struct consensus_member *member = &status->consensus.members[i];
        const bool was_heard = member->heard_ms < status->wall_ms;
        out->nodes[out->node_count++] = (struct attention_node){
            .name = status_name(arena, status, member->node_id),
            .votes = member->role == MEMBER_VOTER,
            .reachable = member->node_id == status->consensus.node_id || member->connected,
            .is_stale = member->stale && member->role != MEMBER_SPARE,
            .bit = member->bit,
            .blocked = member->blocked,
            .is_crowded = member->crowded,
            .sync_ms = member->sync_ms,
            .commit_ms = member->commit_ms,
            .away_ms =
                (was_heard ? status->wall_ms - member->heard_ms : status->started_wall_ms) / 1000 * 1000};
        see_warnings(status, member, &out->nodes[i]);
        if (member->commit_ms != CONSENSUS_UNKNOWN && member->node_id == status->consensus.leader_id)
            out->leader = out->nodes[i];
        if (member->commit_ms != CONSENSUS_UNKNOWN && member->node_id == status->consensus.faster_id)
            out->faster_voter = out->nodes[i];
    }
}

static void see_trouble(struct arena *arena, const struct service_status *status,
                        const struct node_trouble *trouble, struct attention_cluster *out)
{
    if (trouble->kind != TROUBLE_NONE)
        out->damages[out->damage_count++] =
            (struct attention_damage){.name = status_name(arena, status, trouble->node_id),
                                      .why = trouble->why,
                                      .kind = trouble->kind == TROUBLE_REPAIRING  ? DAMAGE_REPAIRING
                                              : trouble->kind == TROUBLE_DIFFERS  ? DAMAGE_DIFFERS
                                              : trouble->kind == TROUBLE_DISPUTED ? DAMAGE_DISPUTED
                                                                                  : DAMAGE_BEYOND_REPAIR};
}

static bool is_behind(struct service *service, const struct service_status *status)
{
    const struct consensus_status *consensus = &status->consensus;
    return consensus->fetching || consensus->state_lost || status->freshness != NODE_CURRENT ||
           !service_caught_up(service);
}

struct attention_cluster attention_see_cluster(struct service *service, struct arena *arena)
{
    struct service_status *status = arena_new(arena, sizeof *status);
    struct margin margin;
    service_status(service, status);
    margin_measure(&status->consensus, &margin);
    struct attention_cluster cluster = {
        .needs_every_voter = margin.voters == 0,
        .clocks_disagree = !status->consensus.clocks_agree,
        .name = status->name,
        .outside = text_given(status->removed)            ? status->removed
                   : text_given(status->fenced)           ? status->fenced
                   : text_given(status->unconfirmed_move) ? status->unconfirmed_move
                                                          : NULL,
        .has_majority = status->consensus.quorum && status->quorum_loss_reason[0] == '\0',
        .has_leader = status->consensus.leader_id != 0,
        .takes_changes = status->cluster_write_ready,
        .lost_ms = status->last_lost_ms > status->last_restored_ms ? status->last_lost_ms : 0,
        .is_behind = is_behind(service, status),
        .is_cut_off = status->freshness == NODE_LEFT_BEHIND,
        .is_copy = status->copy,
        .is_backup_overdue = status->is_backup_overdue,
        .drill_every_ms = status->drill_every_ms,
        .disk_full = status->consensus.disk_full};
    if (time_parse(status->leader_acquired_at, &cluster.leader_ms) != 0)
        cluster.leader_ms = 0;
    see_nodes(arena, status, &cluster);
    see_trouble(arena, status, &status->scrub.own, &cluster);
    for (uint32_t i = 0; i < status->scrub.other_count; i++)
        see_trouble(arena, status, &status->scrub.others[i], &cluster);
    return cluster;
}

static void see_archives(struct request *request, json_t *needed, struct attention_cluster *out)
{
    json_t *missing = archives_find_missing(server_files(request->server), needed);
    const size_t count = json_array_size(missing);
    const char *names = "";
    for (size_t i = 0; i < count && i < ARCHIVES_NAMED; i++)
        names = arena_printf(&request->arena, "%s%s%s %s", names, i > 0 ? ", " : "",
                             json_string_value(json_object_get(json_array_get(missing, i), "artifact")),
                             json_string_value(json_object_get(json_array_get(missing, i), "version")));
    if (count > ARCHIVES_NAMED)
        names = arena_printf(&request->arena, "%s and %zu more", names, count - ARCHIVES_NAMED);
    out->missing_archives = names;
    out->missing_archive_count = count;
    json_decref(missing);
}

struct attention_cluster attention_see_node(struct request *request, struct view *view, struct arena *arena)
{
    struct switch_local *acts = arena_new(arena, LOCAL_ACTS_MAX * sizeof *acts);
    service_update_status(request->service);
    struct attention_cluster cluster = attention_see_cluster(request->service, &request->arena);
    cluster.local_acts = acts;
    cluster.local_act_count =
        local_switches_holding(server_local_switches(request->server), view_reader(view), arena, acts);
    strangers_list(server_strangers(request->server), view, service_now_ms(request->service), arena,
                   &cluster);
    return cluster;
}

/* --- the routes --- */

static enum error_code attention_check(struct request *request, struct error *error)
{
    (void)error;
    (void)note_question(request);
    return ERROR_OK;
}

enum error_code attention_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    struct kept_page *self = page_of(request, view, "attention");
    struct stamp now = stamp_now(request, view);
    if (!stamp_serves(&self->stamp, &now, request)) {
        struct attention_survey *survey = NULL;
        const enum error_code code = attention_survey_new(view, &now.time, &survey, error);
        if (code != ERROR_OK)
            return code;
        attention_survey_free(self->survey);
        self->survey = survey;
        json_decref(self->json);
        self->json = view_needed_archives(view);
        self->stamp = now;
    }
    SCOPED_ARENA(arena, SWITCHES_BYTES);
    struct attention_cluster cluster = attention_see_node(request, view, &arena);
    see_archives(request, self->json, &cluster);
    request->answer.index = self->stamp.index;
    *out = attention_json(self->survey, &cluster, now.time.now_ms);
    return ERROR_OK;
}

static enum error_code list_check(struct request *request, struct error *error)
{
    const enum error_code code = query_page(request, error);
    const struct page *page = request->parsed;
    if (code != ERROR_OK)
        return code;
    if (page->find != NULL && strlen(page->find) > NAME_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "find: longer than %u bytes", NAME_BYTES_MAX);
    note_question(request)->page = page;
    return ERROR_OK;
}

/* The path and the route's own arguments, as one text. */
static const char *spell_question(struct request *request)
{
    const char *text = "";
    for (uint32_t i = 0; i < request->part_count; i++)
        text = arena_printf(&request->arena, "%s/%s", text, request->parts[i]);
    struct argument_walk walk = {.route = request->route, .at = ""};
    for (const char *name; (name = argument_next(&walk)) != NULL;) {
        const char *value = request_query(request, name);
        if (value != NULL)
            text = arena_printf(&request->arena, "%s %s %zu %s", text, name, strlen(value), value);
    }
    return text;
}

typedef enum error_code walk_fn(struct request *request, struct view *view, struct attention_time *time,
                                json_t **out, struct error *error);

static enum error_code answer_kept(struct request *request, struct view *view, walk_fn *walk, json_t **out,
                                   struct error *error)
{
    struct kept_page *kept = page_of(request, view, spell_question(request));
    struct stamp now = stamp_now(request, view);
    if (!stamp_serves(&kept->stamp, &now, request)) {
        json_t *json = NULL;
        const enum error_code code = walk(request, view, &now.time, &json, error);
        if (code != ERROR_OK)
            return code;
        json_decref(kept->json);
        kept->json = json;
        kept->stamp = now;
    }
    request->answer.index = kept->stamp.index;
    *out = json_deep_copy(kept->json); /* the answer goes to another thread */
    return ERROR_OK;
}

static enum error_code walk_artifacts(struct request *request, struct view *view, struct attention_time *time,
                                      json_t **out, struct error *error)
{
    const struct question *question = request->parsed;
    return view_artifacts(view, question->page, time, out, error);
}

static enum error_code artifact_list(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    return answer_kept(request, view, walk_artifacts, out, error);
}

static enum error_code walk_fleet(struct request *request, struct view *view, struct attention_time *time,
                                  json_t **out, struct error *error)
{
    const struct question *question = request->parsed;
    struct fleet_filter filter = {.page = *question->page,
                                  .artifact = request_query(request, "artifact"),
                                  .version = request_query(request, "version"),
                                  .label = request_query(request, "label"),
                                  .state = TILE_COUNT,
                                  .time = time};
    const enum error_code code = query_word(request, "state", &filter.state, error);
    return code != ERROR_OK ? code : view_fleet(view, &filter, out, error);
}

static enum error_code fleet_get(struct request *request, struct view *view, json_t **out,
                                 struct error *error)
{
    return answer_kept(request, view, walk_fleet, out, error);
}

static enum error_code walk_releases(struct request *request, struct view *view, struct attention_time *time,
                                     json_t **out, struct error *error)
{
    const struct question *question = request->parsed;
    return view_releases(view, request_query(request, "artifact"), question->page->limit, time, out, error);
}

static enum error_code release_list(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    return answer_kept(request, view, walk_releases, out, error);
}

static enum error_code walk_progress(struct request *request, struct view *view, struct attention_time *time,
                                     json_t **out, struct error *error)
{
    return view_progress(view, request_parameter(request, "plan_id"), time, out, error);
}

static enum error_code progress_get(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    return answer_kept(request, view, walk_progress, out, error);
}

const struct route attention_routes[] = {
    {.method = "GET",
     .path = "/v1/attention",
     .kind = ROUTE_READ,
     .bound = BOUND_STATUS,
     .view = attention_get,
     .prepare = attention_check,
     .id = "get_attention",
     .about = "What needs someone, the worst first, with a verdict and what it rests on.",
     ANSWERS(&attention_shape)},
    {.method = "GET",
     .path = "/v1/artifacts",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = artifact_list,
     .prepare = list_check,
     .query = "find limit cursor",
     .id = "list_artifacts",
     .about = "Each artifact: which versions hosts run, and what its newest plan is doing.",
     ANSWERS(&artifact_page_shape)},
    {.method = "GET",
     .path = "/v1/fleet",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = fleet_get,
     .prepare = list_check,
     .query = "find artifact version label state limit cursor",
     .id = "get_fleet",
     .about = "The hosts that match a filter, the worst first, with counts by state, label and version.",
     ANSWERS(&fleet_shape)},
    {.method = "GET",
     .path = "/v1/releases",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = release_list,
     .prepare = list_check,
     .query = "artifact limit",
     .id = "list_releases",
     .about = "The plans that are under way, the worst first; or those of one artifact, newest first.",
     ANSWERS(&release_list_shape)},
    {.method = "GET",
     .path = "/v1/releases/{plan_id}",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = progress_get,
     .prepare = attention_check,
     .not_found = "plan_not_found",
     .id = "get_release",
     .about = "A plan's error rates over time, its gates as numbers, and its hosts by stage.",
     ANSWERS(&progress_shape)},
    {0},
};

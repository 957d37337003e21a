/* autonomyd recover force-quorum: one node continues alone. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/kv/kv.h"
#include "base/process/exit_code.h"
#include "fsm/cluster/recovery.h"
#include "node/backup/restore.h"
#include "node/offline/defaults.h"
#include "node/offline/peer_survey.h"
#include "node/offline/recover_command.h"
#include "node/requests/internal.h"
#include "node/split_brain/fence.h"
#include "node/state/applying.h"
#include "node/state/own_command.h"

static const char usage[] =
    "autonomyd recover force-quorum: one node goes on alone when the majority of the voters is lost for "
    "good.\n"
    "\n"
    "Usage, on a host whose autonomyd is stopped, as the user that it runs as:\n"
    "  autonomyd recover force-quorum --dry-run\n"
    "  autonomyd recover force-quorum --cluster-id ID --reason TEXT\n"
    "\n"
    "  --dry-run        says what it would do and what may be lost, and forces nothing; like each start, it\n"
    "                   sets a damaged store aside and removes what is left of old ones\n"
    "  --cluster-id ID  which cluster: the dry run prints it, you type it\n"
    "  --from-state     when no node has a sound log: continues from this node's state folder alone. "
    "Changes\n"
    "                   that only the log had are lost; the dry run says which are known\n"
    "  --reason TEXT    why, for the audit trail\n" DEFAULTS_OPERATOR_HELP DEFAULTS_CONFIG_HELP "\n"
    "Run the dry run on every node that is left, and force the one whose log is furthest: the greatest last\n"
    "term wins, then the greatest last index. Nothing else of the cluster may run meanwhile: it is refused\n"
    "while another member answers. The others come back with an empty data folder, under new ids.\n"
    "\n"
    "When every node ends while it applies the same entry, no majority is lost: `autonomyd recover "
    "skip-entry`.\n"
    "To empty another node's data folder and keep its keys: `autonomyd recover rejoin`.\n"
    "\n"
    "Exit codes: 0 done, or the dry run found nothing against it; 1 refused, the message says why; 2 wrong\n"
    "usage; 3 environment (data folder held: stop the node; disk full).\n";

struct forcing {
    const struct recover_arguments *arguments;
    uint64_t generation; /* to be forced; 0: it didn't come to that */
    bool forced;         /* as a look at the log afterwards says */
};

/** The node that is to continue, as its log or its state describes it. */
struct survivor {
    const struct config *config;
    struct uv_loop_s *loop;
    struct view *view;
    const char *cluster_id;
    uint64_t node_id, time_ms;
    uint32_t level;
    struct consensus_survey survey;
};

static const char *check_arguments(const struct recover_arguments *arguments)
{
    return arguments->dry_run ||
                   (arguments->cluster_id && arguments->reason && !text_is_blank(arguments->reason))
               ? NULL
               : "without --dry-run, --cluster-id ID and --reason TEXT are required";
}

/* --- the plan --- */

static void show_members(const struct peer_survey *others)
{
    for (uint32_t i = 0; i < others->count; i++) {
        const struct peer *member = &others->members[i];
        printf("  %-22s%s%s%s%s\n", i == 0 ? "other members" : "", member->name,
               member->node_id == 0 ? ""
               : member->voter      ? " (voter)"
                                    : " (no voter)",
               member->answers ? ": ANSWERS, " : ": doesn't answer", member->answers ? member->how : "");
    }
}

static void show_plan(const struct survivor *node, const struct peer_survey *others)
{
    const struct consensus_survey *survey = &node->survey;
    printf("%s, data in %s\n", node->config->name, node->config->data_dir);
    printf("  %-22s%s\n", "cluster", node->cluster_id);
    printf("  %-22s%" PRIu64 "\n", "last term", survey->last_term);
    printf("  %-22s%" PRIu64 "\n", "last index", survey->last_index);
    printf("  %-22s%" PRIu64 "\n", "known to be committed", survey->committed_index);
    show_members(others);
    applying_warn(node->config->data_dir);
    printf("\nforce-quorum on this node would\n"
           "  - make it the only voter, in generation %" PRIu64 " (now %" PRIu64 ") and term %" PRIu64
           " (now %" PRIu64 ");\n",
           survey->forced_generation, survey->generation, survey->forced_term, survey->term);
    if (survey->last_index > survey->committed_index)
        printf("  - commit entries %" PRIu64 " to %" PRIu64
               ", of which it doesn't know whether they were committed;\n",
               survey->committed_index + 1, survey->last_index);
    if (survey->last_index < survey->committed_index)
        printf("  - LOSE entries %" PRIu64 " to %" PRIu64
               ", which were committed, but aren't in this state;\n",
               survey->last_index + 1, survey->committed_index);
    printf(
        "  - give all other members up: they come back with an empty data folder, under new ids.\n"
        "May be lost: what the others acknowledged behind index %" PRIu64 " of term %" PRIu64 ".\n"
        "Compare before: among the nodes that are left, the greatest last term wins, then the greatest last "
        "index.\n",
        survey->last_index, survey->last_term);
}

/* --- doing it --- */

static enum error_code refuse_living(const struct consensus_survey *survey, const struct peer_survey *others,
                                     struct error *error)
{
    for (uint32_t i = 0; i < others->count; i++) {
        const struct peer *member = &others->members[i];
        if (member->generation > survey->generation)
            return error_set(
                error, ERROR_CONFLICT,
                "%s is of generation %" PRIu64 ", this node of %" PRIu64
                ": the cluster was recovered there. Let this node join it instead: move its data "
                "folder away and start it with `join:` configured",
                member->name, member->generation, survey->generation);
        if (member->answers)
            return error_set(error, ERROR_CONFLICT,
                             "%s answers (%s), so two histories would continue. If a majority is alive, "
                             "there is nothing to force; otherwise stop that node first",
                             member->name, member->how);
    }
    return ERROR_OK;
}

static enum error_code make_record(const struct survivor *node, const struct recover_arguments *arguments,
                                   const struct peer_survey *others, struct bytes *out, struct error *error)
{
    const struct consensus_survey *survey = &node->survey;
    char lost[REASON_BYTES_MAX] = "", request_id[64];
    size_t length = 0;
    for (uint32_t i = 0; i < others->count; i++)
        if (others->members[i].node_id != 0 && length + NAME_BYTES_MAX + 2 < sizeof lost)
            length += (size_t)snprintf(lost + length, sizeof lost - length, "%s%s", length > 0 ? ", " : "",
                                       others->members[i].name);
    const uint64_t node_id = node->node_id;
    snprintf(request_id, sizeof request_id, "force-quorum/%016" PRIx64 "/%" PRIu64, node_id,
             survey->forced_generation);
    const struct quorum_force body = {.node_id = node_id,
                                      .generation = survey->forced_generation,
                                      .term = survey->forced_term,
                                      .last_index = survey->last_index,
                                      .last_term = survey->last_term,
                                      .lost = lost,
                                      .reason = arguments->reason};
    if (!utf8_valid(body.reason, strlen(body.reason)))
        return error_set(error, ERROR_INVALID, "the reason is not UTF-8");
    const struct command_origin origin = {
        .source = AUDIT_CLI, .request_id = request_id, .principal = arguments->operator_name};
    enum error_code code = own_command_encode(OWN_COMMAND(quorum_force_command, body), &origin, out, error);
    if (code == ERROR_OK)
        command_stamp(out->data, out->length, node->time_ms, node->level);
    return code;
}

/** Shows the plan, and refuses if anything speaks against it. @param record  filled unless this is a dry run */
static enum error_code prepare(struct forcing *self, const struct survivor *node, struct bytes *record,
                               struct error *error)
{
    const struct recover_arguments *arguments = self->arguments;
    static struct peer_survey others;
    if (!arguments->dry_run && strcmp(arguments->cluster_id, node->cluster_id) != 0)
        return error_set(error, ERROR_INVALID,
                         "%s doesn't belong to cluster %.40s: look at what the dry run says before you go on",
                         node->config->data_dir, arguments->cluster_id);
    peer_survey_list_from(node->config, node->view, node->node_id, &node->survey, &others);
    if (peer_survey_ask(node->loop, node->config, node->cluster_id, &others, error) != ERROR_OK)
        return error->code;
    show_plan(node, &others);
    (void)fflush(stdout);
    enum error_code code = refuse_living(&node->survey, &others, error);
    if (code != ERROR_OK || arguments->dry_run)
        return code;
    code = make_record(node, arguments, &others, record, error);
    if (code == ERROR_OK)
        self->generation = node->survey.forced_generation;
    return code;
}

static enum error_code force_quorum(struct service *service, void *context, struct error *error)
{
    struct forcing *self = context;
    struct consensus_status status;
    struct survivor node = {.config = service->config, .loop = service->loop, .level = service->level};
    if (consensus_survey(service->consensus, &node.survey, error) != ERROR_OK)
        return error->code;
    consensus_status(service->consensus, &status);
    node.cluster_id = status.cluster_id;
    node.node_id = status.node_id;
    node.time_ms = consensus_time_ms(service->consensus);
    node.view = state_view(service->state);
    if (state_condemned(service->state))
        printf("WARNING: this node's state is damaged, and a forced quorum leaves no node to repair it from. "
               "Prefer "
               "another node. (%s)\n",
               state_condemned(service->state));
    SCOPED_BYTES(record, 0);
    enum error_code code = prepare(self, &node, &record, error);
    state_view_close(service->state, node.view);
    if (code == ERROR_OK && !self->arguments->dry_run)
        code = consensus_force_quorum(service->consensus, bytes_span(&record), error);
    return code;
}

static enum error_code read_generation(struct service *service, void *context, struct error *error)
{
    struct forcing *self = context;
    struct consensus_survey survey;
    if (consensus_survey(service->consensus, &survey, error) != ERROR_OK)
        return error->code;
    self->forced = survey.generation == self->generation;
    return ERROR_OK;
}

/* --- without a log --- */

static enum error_code find_own_id(const struct survivor *node, uint64_t *out, struct error *error)
{
    struct peer_survey *members = memory_zero(1, sizeof *members);
    peer_survey_add_recorded(node->view, 0, members);
    for (uint32_t i = 0; i < members->count; i++)
        if (strcmp(members->members[i].name, node->config->name) == 0)
            *out = members->members[i].node_id;
    free(members);
    return *out != 0
               ? ERROR_OK
               : error_set(error, ERROR_INVALID,
                           "the state in %s has no member named %s: set `name` to that of one of its members",
                           node->config->data_dir, node->config->name);
}

static enum error_code check_state(const char *data_dir, const char *folder, struct fsm *fsm,
                                   struct error *error)
{
    char path[1200];
    snprintf(path, sizeof path, "%s/%s/" KV_DAMAGED_FILE, data_dir, folder);
    if (disk_exists(path))
        error_set(error, ERROR_CORRUPT, "%s says so", path);
    else if (fsm_verify(fsm, error) == ERROR_OK)
        return ERROR_OK;
    return error_prefix(error, "the state is damaged too; try another node, or restore the last backup");
}

static enum error_code force_state(struct forcing *self, struct survivor node, const char *folder,
                                   struct fsm *fsm, struct error *error)
{
    const struct config *config = node.config;
    const struct clock clock = clock_system();
    char log[1100];
    struct fsm_state state;
    struct machine_state stored;
    struct consensus_member own = {0};
    snprintf(log, sizeof log, "%s/log", config->data_dir);
    fsm_describe(fsm, &state);
    state_to_machine(&state, &stored);
    if (check_state(config->data_dir, folder, fsm, error) != ERROR_OK ||
        find_own_id(&node, &own.node_id, error) != ERROR_OK ||
        consensus_survey_state(log, &stored, own.node_id, &node.survey, error) != ERROR_OK)
        return error->code;
    snprintf(own.address, sizeof own.address, "%s", config->wire_advertise);
    node.cluster_id = state.cluster_id;
    node.node_id = own.node_id;
    node.time_ms = (uint64_t)((int64_t)clock_wall_ms(&clock) + state.ahead_ms);
    node.level = state.level;
    SCOPED_BYTES(record, 0);
    enum error_code code = prepare(self, &node, &record, error);
    if (code == ERROR_OK && !self->arguments->dry_run)
        code = consensus_force_state(log, folder, &stored, &own, bytes_span(&record), error);
    return code;
}

static int run_from_state(const struct config *config, recover_visit_fn *visit, struct forcing *self,
                          struct error *error)
{
    char path[1100], folder[NAME_BYTES_MAX];
    struct disk_lock *lock = NULL;
    struct fsm *fsm = NULL;
    uv_loop_t loop;
    const int code = visit(config, read_generation, self, error);
    if (code == EXIT_CLEAN)
        return exit_code_of(error_set(error, ERROR_CONFLICT,
                                      "this node's log is sound, and may have more than its state: start the "
                                      "node, or leave out --from-state"));
    if (error->code != ERROR_CORRUPT)
        return code;
    *error = (struct error){0};
    snprintf(path, sizeof path, "%s/lock", config->data_dir);
    if (disk_lock_take(path, &lock, error) != ERROR_OK)
        return exit_code_of(error->code);
    enum error_code result = state_open_stored(config->data_dir, folder, &fsm, error);
    if (result == ERROR_OK) {
        CHECK(uv_loop_init(&loop) == 0, "a loop needs a few descriptors");
        struct survivor node = {.config = config, .loop = &loop, .view = view_open(fsm)};
        result = force_state(self, node, folder, fsm, error);
        view_close(node.view);
        uv_run(&loop, UV_RUN_DEFAULT); /* until the last handle is gone */
        CHECK(uv_loop_close(&loop) == 0, "nothing is left on the loop");
    }
    fsm_close(fsm);
    disk_lock_release(lock);
    return result == ERROR_OK ? EXIT_CLEAN : exit_code_of(result);
}

/* --- the command --- */

/** What was written and couldn't be synced may be in the log, and opening that makes it last. So a failure is told
 * only when the log has been opened again, and nothing is in it: else two nodes would be forced.
 * @param code  of the failure */
static int settle(const struct config *config, recover_visit_fn *visit, struct forcing *self, int code,
                  struct error *error)
{
    struct error failure = {0};
    if (visit(config, read_generation, self, &failure) == EXIT_CLEAN)
        return self->forced ? EXIT_CLEAN : code;
    const struct error why = *error;
    return exit_code_of(
        error_set(error, ERROR_UNKNOWN,
                  "unknown: this node may be forced or not. Look (--dry-run says its generation) "
                  "before you force another one; repeating is safe (%.150s; %.150s)",
                  why.message, failure.message));
}

/** What the next start would do to the log that is to be forced. */
static enum error_code check_pending(const char *data_dir, struct error *error)
{
    char path[1100];
    snprintf(path, sizeof path, "%s/rejoin", data_dir);
    if (restore_is_staged(data_dir))
        return error_set(error, ERROR_CONFLICT,
                         "a restore is staged in %s: the next start finishes it, and makes a new cluster of "
                         "one node. Start this node, or force another one",
                         data_dir);
    return disk_exists(path)
               ? error_set(error, ERROR_CONFLICT,
                           "this node is to join anew: its next start archives this log, since %s says so. "
                           "Start it and let it join, or force another node; when no other is left, remove "
                           "that file first",
                           path)
               : ERROR_OK;
}

static bool has_state(const struct config *config)
{
    char folder[NAME_BYTES_MAX];
    struct fsm *fsm = NULL;
    struct error error = {0};
    const bool is_there = state_open_stored(config->data_dir, folder, &fsm, &error) == ERROR_OK;
    fsm_close(fsm);
    return is_there;
}

/** A start would make what isn't there, and a fenced node would take part in nothing afterwards. */
static enum error_code check_folder(const struct config *config, struct error *error)
{
    char path[1100], fenced[ERROR_MESSAGE_BYTES];
    if (check_pending(config->data_dir, error) != ERROR_OK)
        return error->code;
    snprintf(path, sizeof path, "%s/log", config->data_dir);
    if (!disk_exists(path) && !has_state(config))
        return error_set(error, ERROR_NOT_FOUND, "there is no log in %s to continue from", config->data_dir);
    if (fence_read(config->data_dir, fenced, error) != ERROR_OK)
        return error->code;
    return fenced[0]
               ? error_set(error, ERROR_CONFLICT,
                           "this node is fenced: others have what it lacks. Start them, and let this one "
                           "join them. When no other is left, remove %.300s/fence first (%.300s)",
                           config->data_dir, fenced)
               : ERROR_OK;
}

static int run(const struct config *config, struct recover_arguments *arguments, recover_visit_fn *visit,
               struct error *error)
{
    struct forcing self = {.arguments = arguments};
    int code = arguments->from_state ? run_from_state(config, visit, &self, error)
                                     : visit(config, force_quorum, &self, error);
    if (code != EXIT_CLEAN && self.generation > 0)
        code = settle(config, visit, &self, code, error);
    if (code == EXIT_CLEAN && !arguments->dry_run)
        printf("\nDone. Start it: autonomyd --config %s\n", arguments->config);
    return code;
}

const struct recover_command force_quorum_command = {
    .title = "autonomyd recover",
    .verb = "force-quorum",
    .usage = usage,
    .missing = "no command given: force-quorum, skip-entry, rejoin, confirm-move or convert",
    .own = {"cluster-id", required_argument, NULL, 'i'},
    .second = {"from-state", no_argument, NULL, 's'},
    .check_arguments = check_arguments,
    .check_folder = check_folder,
    .run = run};

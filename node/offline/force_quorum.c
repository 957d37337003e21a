/* autonomyd recover force-quorum: one node continues alone. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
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

static void show_plan(const struct service *service, const struct consensus_survey *survey,
                      const struct peer_survey *others)
{
    struct consensus_status status;
    consensus_status(service->consensus, &status);
    printf("%s, data in %s\n", service->config->name, service->config->data_dir);
    printf("  %-22s%s\n", "cluster", status.cluster_id);
    printf("  %-22s%" PRIu64 "\n", "last term", survey->last_term);
    printf("  %-22s%" PRIu64 "\n", "last index", survey->last_index);
    printf("  %-22s%" PRIu64 "\n", "known to be committed", survey->committed_index);
    show_members(others);
    applying_warn(service->config->data_dir);
    printf("\nforce-quorum on this node would\n"
           "  - make it the only voter, in generation %" PRIu64 " (now %" PRIu64 ") and term %" PRIu64
           " (now %" PRIu64 ");\n",
           survey->forced_generation, survey->generation, survey->forced_term, survey->term);
    if (survey->last_index > survey->committed_index)
        printf("  - commit entries %" PRIu64 " to %" PRIu64
               ", of which it doesn't know whether they were committed;\n",
               survey->committed_index + 1, survey->last_index);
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

static enum error_code make_record(const struct service *service, const struct recover_arguments *arguments,
                                   const struct consensus_survey *survey, const struct peer_survey *others,
                                   struct bytes *out, struct error *error)
{
    char lost[REASON_BYTES_MAX] = "", request_id[64];
    size_t length = 0;
    for (uint32_t i = 0; i < others->count; i++)
        if (others->members[i].node_id != 0 && length + NAME_BYTES_MAX + 2 < sizeof lost)
            length += (size_t)snprintf(lost + length, sizeof lost - length, "%s%s", length > 0 ? ", " : "",
                                       others->members[i].name);
    const uint64_t node_id = consensus_node_id(service->consensus);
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
        command_stamp(out->data, out->length, consensus_time_ms(service->consensus), service->level);
    return code;
}

static enum error_code force_quorum(struct service *service, void *context, struct error *error)
{
    struct forcing *self = context;
    const struct recover_arguments *arguments = self->arguments;
    struct consensus_survey survey;
    struct consensus_status status;
    static struct peer_survey others;
    struct bytes record;
    if (consensus_survey(service->consensus, &survey, error) != ERROR_OK)
        return error->code;
    consensus_status(service->consensus, &status);
    if (!arguments->dry_run && strcmp(arguments->cluster_id, status.cluster_id) != 0)
        return error_set(error, ERROR_INVALID,
                         "%s doesn't belong to cluster %.40s: look at what the dry run says before you go on",
                         service->config->data_dir, arguments->cluster_id);
    peer_survey_list(service, &survey, &others);
    if (peer_survey_ask(service->loop, service->config, status.cluster_id, &others, error) != ERROR_OK)
        return error->code;
    show_plan(service, &survey, &others);
    (void)fflush(stdout);
    enum error_code code = refuse_living(&survey, &others, error);
    if (code != ERROR_OK || arguments->dry_run)
        return code;
    bytes_init(&record, 0);
    code = make_record(service, arguments, &survey, &others, &record, error);
    if (code == ERROR_OK) {
        self->generation = survey.forced_generation;
        code = consensus_force_quorum(service->consensus, bytes_span(&record), error);
    }
    bytes_done(&record);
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

/** A start would make what isn't there, and a fenced node would take part in nothing afterwards. */
static enum error_code check_folder(const struct config *config, struct error *error)
{
    char path[1100], fenced[ERROR_MESSAGE_BYTES];
    if (check_pending(config->data_dir, error) != ERROR_OK)
        return error->code;
    snprintf(path, sizeof path, "%s/log", config->data_dir);
    if (!disk_exists(path))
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
    int code = visit(config, force_quorum, &self, error);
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
    .missing = "no command given: force-quorum, skip-entry or rejoin",
    .own = {"cluster-id", required_argument, NULL, 'i'},
    .check_arguments = check_arguments,
    .check_folder = check_folder,
    .run = run};

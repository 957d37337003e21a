/* autonomyd recover skip-entry: an entry that crashes every node becomes a refused one. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/process/exit_code.h"
#include "fsm/entry_skip.h"
#include "node/offline/defaults.h"
#include "node/offline/peer_survey.h"
#include "node/offline/recover_command.h"
#include "node/offline/skip_report.h"
#include "node/requests/internal.h"
#include "node/state/applying.h"

static const char usage[] =
    "autonomyd recover skip-entry: an entry of the log that ends every node that applies it becomes a "
    "refused\n"
    "one, so that the cluster starts again.\n"
    "\n"
    "Usage, on each host of the cluster, while autonomyd is stopped on all of them, as the user that it runs "
    "as:\n"
    "  autonomyd recover skip-entry INDEX --dry-run\n"
    "  autonomyd recover skip-entry INDEX --reason TEXT --yes\n"
    "\n"
    "  INDEX            which entry: the last line of the node's log names "
    "it\n" DEFAULTS_CONFIG_HELP DEFAULTS_OPERATOR_HELP
    "  --dry-run        shows what it is, and changes nothing; like each start, it sets a damaged store "
    "aside and\n"
    "                   removes what is left of old ones\n"
    "  --reason TEXT    why, for the audit trail\n"
    "  --yes            does it\n"
    "  --force          skips an entry at which this node didn't crash; use it if another node did\n"
    "\n"
    "While another node answers, this is refused: whoever goes on has survived the entry. Start the nodes "
    "when\n"
    "all of them were told. One that wasn't, and survives the entry, is fenced.\n"
    "\n"
    "Example:\n"
    "  sudo -u autonomy autonomyd recover skip-entry 4711 --dry-run\n"
    "\n"
    "Exit codes: 0 done, or the dry run found nothing against it; 1 refused, the message says why; 2 wrong\n"
    "usage; 3 environment (data folder held: stop the node; disk full).\n";

static const char *check_arguments(const struct recover_arguments *arguments)
{
    const char *reason = arguments->reason, *name = arguments->operator_name;
    return arguments->dry_run == arguments->yes ? "give either --dry-run or --yes"
           : arguments->dry_run                 ? NULL
           : !reason || text_is_blank(reason)   ? "with --yes, --reason TEXT is required"
           : strlen(reason) > REASON_BYTES_MAX || (name && strlen(name) > PRINCIPAL_BYTES_MAX)
               ? "--reason or --operator is too long"
               : NULL;
}

/* --- doing it --- */

static void show(const struct service *service, uint64_t index, const struct entry_skip_about *about)
{
    char time[TIME_TEXT_BYTES];
    time_format(about->wall_ms, time);
    printf("%s, data in %s\n", service->config->name, service->config->data_dir);
    printf("  %-14s%" PRIu64 "\n", "entry", index);
    printf("  %-14s%s%s\n", "command", about->command,
           about->skipped ? ": what stood there is skipped already" : "");
    printf("  %-14s%s\n", "asked for by", about->principal);
    printf("  %-14s%s\n", "at", time);
    if (about->request_id[0])
        printf("  %-14s%s\n", "request id", about->request_id);
    printf("\nSkipped, it does nothing, and whoever asked for it is refused. Tell every node of the cluster "
           "before any of them "
           "starts.\n");
}

/** Whoever goes on has carried the entry out, and would be fenced by hearing that it was skipped here. */
static enum error_code refuse_living(const struct service *service, struct error *error)
{
    static struct peer_survey others;
    struct consensus_survey survey;
    struct consensus_status status;
    if (consensus_survey(service->consensus, &survey, error) != ERROR_OK)
        return error->code;
    consensus_status(service->consensus, &status);
    peer_survey_list(service, &survey, &others);
    if (peer_survey_ask(service->loop, service->config, status.cluster_id, &others, error) != ERROR_OK)
        return error->code;
    for (uint32_t i = 0; i < others.count; i++)
        if (others.members[i].answers)
            return error_set(error, ERROR_CONFLICT,
                             "%s answers (%s): stop every node first. If the others go on without this one, "
                             "skip nothing, and let it join them anew with an empty data folder",
                             others.members[i].name, others.members[i].how);
    return ERROR_OK;
}

/** After a kill or a power cut the log holds entries that the store doesn't have yet, and clients were told that
 * they succeeded. A mistyped index must not remove one. */
static enum error_code refuse_without_crash(const char *data_dir, uint64_t index, struct error *error)
{
    char instead[64] = "";
    const uint64_t crashed = applying_last_crash(data_dir);
    if (crashed == index)
        return ERROR_OK;
    if (crashed != 0)
        snprintf(instead, sizeof instead, " (its last crash was at entry %" PRIu64 ")", crashed);
    return error_set(error, ERROR_CONFLICT,
                     "this node has no record of a crash at entry %" PRIu64
                     "%s. Skipping it may undo a change that was acknowledged. "
                     "Check the index in the nodes' logs; if a node did crash at this entry, add --force",
                     index, instead);
}

static enum error_code replace(struct service *service, const struct recover_arguments *arguments,
                               struct span command, struct error *error)
{
    if (command.bytes > 0 &&
        consensus_replace_command(service->consensus, arguments->index, command, error) != ERROR_OK)
        return error->code;
    if (skip_report_add(service->config->data_dir, arguments->index, arguments->operator_name,
                        arguments->reason, error) != ERROR_OK)
        return error_prefix(error, "the entry is skipped, but who did it, and why, can't be kept");
    printf("\nDone on this node.\n");
    return ERROR_OK;
}

static enum error_code skip_entry(struct service *service, void *context, struct error *error)
{
    const struct recover_arguments *arguments = context;
    struct entry_skip_about about;
    SCOPED_BYTES(entry, 0);
    SCOPED_BYTES(command, 0);
    SCOPED_ARENA(arena, 2 * COMMAND_BYTES_MAX + (64u << 20));
    enum error_code code = consensus_command(service->consensus, arguments->index, &entry, error);
    if (code == ERROR_OK)
        code = entry_skip_make(bytes_span(&entry), &arena, &about, &command, error);
    if (code == ERROR_OK) {
        show(service, arguments->index, &about);
        (void)fflush(stdout);
        if (arguments->yes)
            code = refuse_living(service, error);
        if (code == ERROR_OK && !about.skipped && !arguments->force)
            code = refuse_without_crash(service->config->data_dir, arguments->index, error);
        if (arguments->yes && code == ERROR_OK)
            code = replace(service, arguments, bytes_span(&command), error);
    }
    return code;
}

static enum error_code check_folder(const struct config *config, struct error *error)
{
    char path[1100];
    snprintf(path, sizeof path, "%s/log", config->data_dir);
    return disk_exists(path) ? ERROR_OK
                             : error_set(error, ERROR_NOT_FOUND, "there is no log in %s", config->data_dir);
}

static int run(const struct config *config, struct recover_arguments *arguments, recover_visit_fn *visit,
               struct error *error)
{
    return visit(config, skip_entry, arguments, error);
}

const struct recover_command skip_entry_command = {.title = "autonomyd recover skip-entry",
                                                   .verb = "skip-entry",
                                                   .usage = usage,
                                                   .takes_index = true,
                                                   .missing =
                                                       "the entry's INDEX is required, and nothing else",
                                                   .own = {"yes", no_argument, NULL, 'y'},
                                                   .second = {"force", no_argument, NULL, 'f'},
                                                   .check_arguments = check_arguments,
                                                   .check_folder = check_folder,
                                                   .run = run};

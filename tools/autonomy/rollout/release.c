/* `autonomy release FILE`: creates a guarded plan, or finds the one that an earlier run created, and follows it. */
#include <ctype.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#include "base/document/document.h"
#include "base/hash.h"
#include "base/levels.h"
#include "base/limits.h"
#include "base/semver.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/preview_token.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/cluster/level.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/rollout/archive.h"
#include "tools/autonomy/rollout/archive_check.h"
#include "tools/autonomy/rollout/plan_file.h"
#include "tools/autonomy/rollout/plan_text.h"
#include "tools/autonomy/rollout/promotion.h"
#include "tools/autonomy/rollout/release.h"
#include "tools/autonomy/rollout/release_compare.h"
#include "tools/autonomy/rollout/upload.h"

#define ATTEMPTS_MAX 1000u /* plans of one version */

struct release {
    json_t *artifact, *scope;
    struct archive_identity archive;
    struct document file;               /* of -f, or empty: the plan is built on top of it */
    const char *plan_id, *next_plan_id; /* the second is free */
    json_t *existing;                   /* that plan; NULL: it is to be created */
    uint32_t level;                     /* of the cluster */
    json_t *cautions;                   /* about a plan that this command creates */
};

/* The labels of its last stage; NULL: it has none. */
static json_t *scope_of(const json_t *plan)
{
    const json_t *stages = json_object_get(plan, "stages");
    return json_object_get(json_object_get(json_array_get(stages, json_array_size(stages) - 1), "target"),
                           "labels");
}

static enum cli_exit read_archive(struct cli *cli, struct release *self)
{
    const char *path = cli->positional[0];
    struct error error = {0};
    struct stat about;
    self->artifact = json_pack("{s:s*}", "url", cli_value(cli, "url"));
    if (stat(path, &about) == 0 && S_ISDIR(about.st_mode))
        return cli_fail(cli, CLI_USAGE, "%s is a folder\npack it first: autonomy artifact build %s", path,
                        cli_quoted(cli, path));
    if (archive_put_file(cli, path, self->artifact, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s", error.message);
    if (archive_put_identity(cli, path, self->artifact, &self->archive, &error) != ERROR_OK)
        return cli_fail(cli, CLI_USAGE, "%s isn't an artifact: %s\nbuild one: autonomy artifact build FOLDER",
                        path, error.message);
    if (cli_value(cli, "url") == NULL)
        json_object_set_new(self->artifact, "url",
                            json_sprintf(UPLOADED_URL "%s", member_text(cli, self->artifact, "sha256")));
    return CLI_DONE;
}

/* A removal is a release of no version. */
static enum cli_exit read_removal(struct cli *cli, struct release *self)
{
    const char *name = cli->positional[0];
    json_t *newest = NULL;
    if (!name_valid(name) || cli_value(cli, "url") != NULL)
        return cli_fail(cli, CLI_USAGE, "--remove takes an artifact's name, and no --url");
    self->archive.about.name = name;
    self->artifact = json_pack("{s:s, s:s}", "name", name, "version", HOST_NO_VERSION);
    const enum cli_exit exit =
        cli_call(cli, "GET", arena_printf(&cli->arena, "/v1/artifacts/%s/rollout", name), NULL, &newest);
    json_decref(newest);
    return exit != CLI_DONE || cli_on(cli, "dry-run")
               ? exit
               : confirm(cli,
                         arena_printf(&cli->arena, "uninstalls %s from its hosts, and keeps its data", name),
                         name);
}

static bool uploads_file(const struct cli *cli)
{
    return cli_value(cli, "url") == NULL && !cli_on(cli, "remove");
}

static enum cli_exit read_overrides(struct cli *cli, struct release *self)
{
    const char *key;
    json_t *value;
    const enum cli_exit exit = plan_file_read(cli, &self->file);
    if (exit != CLI_DONE)
        return exit;
    json_object_foreach(self->file.json, key, value)
    {
        if (strcmp(key, "one_per") == 0)
            continue;
        if ((strcmp(key, "guard") != 0 && strcmp(key, "monitor") != 0) || !json_is_object(value))
            return cli_fail(
                cli, CLI_USAGE,
                "%s: can't use \"%s\"; a release takes one_per and the sections guard and monitor, such as\n "
                " guard: {approve_after: [canary]}",
                self->file.name, printable(cli, key));
    }
    return CLI_DONE;
}

static enum cli_exit find_scope(struct cli *cli, struct release *self)
{
    const char *labels = cli_value(cli, "labels"), *why = NULL;
    json_t *newest = NULL;
    if (labels != NULL && cli_on(cli, "all-hosts"))
        return cli_fail(cli, CLI_USAGE, "give either --labels or --all-hosts");
    if (labels != NULL) {
        self->scope = plan_labels_parse(cli, labels, &why);
        return why == NULL ? CLI_DONE
                           : cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,...; \"%s\" %s", labels, why);
    }
    if (cli_on(cli, "all-hosts"))
        return CLI_DONE;
    const enum cli_exit exit = cli_get_if_there(
        cli, arena_printf(&cli->arena, "/v1/artifacts/%s/rollout", member_text(cli, self->artifact, "name")),
        &newest);
    self->scope = json_incref(scope_of(newest));
    json_decref(newest);
    return exit;
}

static const char *name_plan(struct cli *cli, const json_t *artifact, uint32_t attempt)
{
    char *name = arena_printf(&cli->arena, "%.56s-%.64s", member_text(cli, artifact, "name"),
                              cli_on(cli, "remove") ? "removal" : member_text(cli, artifact, "version"));
    for (char *at = name; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && strchr("._-", *at) == NULL)
            *at = '_';
    return attempt == 1 ? name : arena_printf(&cli->arena, "%s-%u", name, attempt);
}

static bool is_same_json(const json_t *a, const json_t *b)
{
    return a == b || json_equal(a, b);
}

static bool is_same_release(const struct release *self, const json_t *plan)
{
    return json_object_get(plan, "guard") != NULL && is_same_json(self->scope, scope_of(plan)) &&
           is_same_json(json_object_get(self->artifact, "sha256"),
                        json_object_get(json_object_get(plan, "artifact"), "sha256"));
}

/* A retry or a recovery can change the outcome of such a plan afterwards. */
static bool has_completed(struct cli *cli, const json_t *plan)
{
    return member_is(cli, plan, "phase", "completed") && !member_is(cli, plan, "outcome", "superseded");
}

/* A plan that has ended without success is tried again with --despite, or if it started on no host, or may be blameless.
 * The overrides unchecked and scope aren't about its past, so a job that repeats one still wants the first result. */
static bool is_to_be_repeated(struct cli *cli, const json_t *plan)
{
    const char *outcome = member_text(cli, plan, "outcome");
    const bool insists = cli_typed(cli, "despite") && strcmp(cli_value(cli, "despite"), "unchecked") != 0 &&
                         strcmp(cli_value(cli, "despite"), "scope") != 0;
    if (insists && member_is(cli, plan, "phase", "rolled_back"))
        return true; /* its rollback may wait for a dead machine */
    if (*outcome == '\0' || has_completed(cli, plan))
        return false;
    return insists || release_is_rehearsal(plan) ||
           (cli_on(cli, "remove") && strcmp(outcome, "superseded") == 0) ||
           json_is_true(json_object_get(json_object_get(plan, "guard"), "is_cause_uncertain")) ||
           (strcmp(outcome, "rolled_back") == 0 &&
            json_is_false(json_object_get(json_object_get(plan, "guard"), "has_started")));
}

/* The plans of a version are NAME-VERSION, NAME-VERSION-2 and so on. */
static enum cli_exit find_plan(struct cli *cli, struct release *self)
{
    for (uint32_t attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
        const char *plan_id = name_plan(cli, self->artifact, attempt);
        json_t *plan = NULL;
        const enum cli_exit exit =
            cli_get_if_there(cli, arena_printf(&cli->arena, "/v1/rollouts/%s?nodes=false", plan_id), &plan);
        if (plan == NULL) {
            self->next_plan_id = plan_id;
            self->plan_id = self->existing != NULL ? self->plan_id : plan_id;
            return exit;
        }
        if (is_same_release(self, plan) && release_is_rehearsal(plan) == cli_on(cli, "skip-promote")) {
            self->plan_id = plan_id;
            json_decref(self->existing);
            self->existing = is_to_be_repeated(cli, plan) ? NULL : json_incref(plan);
        }
        json_decref(plan);
    }
    return cli_fail(cli, CLI_FAILED, "this version has %u releases already; give it a new version",
                    ATTEMPTS_MAX);
}

/* --- hosts that have kept a version since a recovery --- */

#define ADOPTED "adopted" /* a finding that only this command knows */

/* @return the overrides for the cluster. @param is_found  whether ADOPTED was among them */
static json_t *split_overrides(struct cli *cli, bool *is_found)
{
    json_t *names = cli_typed(cli, "despite") ? cli_split(cli_value(cli, "despite")) : json_array();
    for (size_t i = json_array_size(names); i-- > 0;)
        if (strcmp(json_string_value(json_array_get(names, i)), ADOPTED) == 0) {
            json_array_remove(names, i);
            *is_found = true;
        }
    return names;
}

static void choose_new_plan(struct release *self)
{
    json_decref(self->existing);
    self->existing = NULL;
    self->plan_id = self->next_plan_id;
}

static enum cli_exit check_kept_version(struct cli *cli, struct release *self, const json_t *kept,
                                        bool is_overridden)
{
    const char *sha256 = member_text(cli, kept, "sha256");
    const bool has_version = member_is(cli, kept, "has", member_text(cli, self->artifact, "version"));
    if (has_version && *sha256 && !member_is(cli, self->artifact, "sha256", sha256))
        return cli_fail(
            cli, CLI_FAILED, "%s",
            printable(
                cli,
                voice_fill(cli,
                           "since the recovery, {artifact} {has} is on {hosts#host} with another digest, and "
                           "they would keep that file; give the new file a new version",
                           kept)));
    const bool is_older =
        semver_meets(member_text(cli, kept, "has"),
                     arena_printf(&cli->arena, ">%s", member_text(cli, self->artifact, "version")));
    if (is_older && self->existing == NULL && !is_overridden)
        return cli_fail(cli, CLI_FAILED,
                        "since the recovery %s, and this version is older. To move them back, even across a "
                        "lost no_rollback, add --despite " ADOPTED,
                        printable(cli, voice_fill(cli, "{artifact} is {has} on {hosts#host}", kept)));
    const bool may_stay = json_is_true(json_object_get(kept, "is_compared"))
                              ? member_is(cli, kept, "plan_id", self->plan_id)
                              : !has_version;
    if (!has_completed(cli, self->existing) || !(may_stay || is_older))
        return CLI_DONE;
    if (!is_overridden)
        return cli_fail(
            cli, CLI_FAILED,
            "release %s has this file already, but since the recovery %s. To move them, even across "
            "a lost no_rollback, add --despite " ADOPTED,
            self->plan_id, printable(cli, voice_fill(cli, "{artifact} is {has} on {hosts#host}", kept)));
    choose_new_plan(self);
    return CLI_DONE;
}

/* @return why the answer may lack hosts; NULL: it has all */
static const char *read_kept_versions(struct cli *cli, const char *artifact, struct cluster_answer *answer)
{
    cluster_client_send(cli->client, "GET", "/v1/fleet/recovery", NULL, answer);
    if (json_is_true(json_object_get(answer->json, "may_keep_versions"))) {
        cluster_answer_done(answer);
        cluster_client_send(cli->client, "GET", cli_query(cli, "/v1/fleet/adoption", "artifact", artifact),
                            NULL, answer);
    }
    if (answer->exit != CLI_DONE)
        return printable(cli, answer->message);
    return json_is_true(json_object_get(answer->json, "is_kept_cut")) ? "there are too many" : NULL;
}

/* The plans don't know these hosts' files. */
static enum cli_exit check_kept_versions(struct cli *cli, struct release *self)
{
    struct cluster_answer answer;
    enum cli_exit exit = CLI_DONE;
    bool is_overridden = false;
    json_decref(split_overrides(cli, &is_overridden));
    const char *why_unknown = read_kept_versions(cli, member_text(cli, self->artifact, "name"), &answer);
    if (why_unknown != NULL && !is_overridden)
        exit = cli_fail(cli, answer.exit != CLI_DONE ? answer.exit : CLI_FAILED,
                        "can't check for versions that hosts have kept since a recovery: %s. Try again, or "
                        "add --despite " ADOPTED,
                        why_unknown);
    else if (why_unknown != NULL && has_completed(cli, self->existing))
        choose_new_plan(self);
    const json_t *rows = json_object_get(answer.json, "kept");
    for (size_t i = 0; exit == CLI_DONE && i < json_array_size(rows); i++)
        exit = check_kept_version(cli, self, json_array_get(rows, i), is_overridden);
    cluster_answer_done(&answer);
    return exit;
}

/* --- a new plan --- */

static void print_stages(struct cli *cli, const struct release *self, const json_t *trial)
{
    size_t i;
    json_t *item;
    const json_t *stages = json_object_get(trial, "stages");
    fprintf(cli->out, cli->for_people ? "%s %s %s, as release %s:\n" : "%s %s %s, as plan %s:\n",
            self->archive.about.name,
            cli_on(cli, "remove") ? "is removed from"
                                  : arena_printf(&cli->arena, "%s goes to%s", self->archive.about.version,
                                                 cli_on(cli, "skip-promote") ? " one canary among" : ""),
            self->scope == NULL ? "all hosts that aren't pinned"
                                : plan_target_text(cli, json_object_get(json_array_get(stages, 0), "target")),
            self->plan_id);
    json_array_foreach(stages, i, item)
    {
        if (!cli->for_people || !member_is(cli, item, "covers", "omitted: it adds no host"))
            fprintf(cli->out, "  %-8s %s\n", member_text(cli, item, "stage_id"),
                    printable(cli, member_text(cli, item, "covers")));
    }
    plan_print_notes(cli, trial, cli->out);
    json_array_foreach(json_object_get(trial, "warnings"), i, item)
        fprintf(cli->out, "warning: %s\n", printable(cli, json_string_value(item)));
    if (*member_text(cli, trial, "lacks"))
        fprintf(cli->out, "%s\n", printable(cli, member_text(cli, trial, "lacks")));
    release_print_prometheus(cli, json_object_get(trial, "prometheus"));
    release_print_signals(cli, json_object_get(trial, "signals"));
    if (*member_text(cli, trial, "switch"))
        fprintf(cli->out, "%s\n", member_text(cli, trial, "switch"));
    if (cli_on(cli, "dry-run"))
        fputs("A fault that shows on the canary in that time reaches one host.\n", cli->out);
    json_array_foreach(json_object_get(trial, "undetected"), i, item)
        fprintf(cli->out, "%s\n", json_string_value(item));
    fputs(cli_on(cli, "dry-run") ? "Nothing was changed.\n"
                                 : "Ctrl-C stops following it. The release continues.\n",
          cli->out);
}

/* A typo in a label would leave a plan that waits for ever, and whose scope later releases inherit. */
static enum cli_exit check_scope(struct cli *cli, const json_t *trial)
{
    const json_t *stages = json_object_get(trial, "stages");
    const char *warning = json_string_value(json_array_get(json_object_get(trial, "warnings"), 0));
    if (warning == NULL ||
        !json_is_true(json_object_get(json_array_get(stages, json_array_size(stages) - 1), "no_host")))
        return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "nothing was released: %s. Give other --labels, or --all-hosts",
                    printable(cli, warning));
}

/* Prints the warnings at once, so that there is time to stop the upload. As JSON, the trial has them, too. */
static enum cli_exit check_archive(struct cli *cli, const char *top, json_t *trial)
{
    const struct archive_check check = {.path = cli->positional[0], .top = top, .warnings = json_array()};
    struct error error = {0};
    size_t i;
    json_t *warning;
    const enum error_code code = archive_check(cli, &check, &(struct artifact){0}, &error);
    utf8_mend(error.message);
    if (code == ERROR_IO)
        json_array_append_new(check.warnings, json_sprintf("the archive wasn't checked: %s", error.message));
    json_array_foreach(check.warnings, i, warning)
        fprintf(cli->err, "autonomy: warning: %s\n", printable(cli, json_string_value(warning)));
    if (cli->json)
        json_array_extend(json_object_get(trial, "warnings"), check.warnings);
    json_decref(check.warnings);
    if (code == ERROR_OK || code == ERROR_IO)
        return CLI_DONE;
    if (code == ERROR_CLOSED)
        return cli_fail(cli, CLI_INTERRUPTED, "interrupted; nothing was released");
    (void)cli_fail(cli, CLI_FAILED, "nothing was released, because no host could run %s: %s", check.path,
                   printable(cli, error.message));
    hint_say(cli, "pack it again: autonomy artifact build FOLDER");
    return CLI_FAILED;
}

static bool has_matchers(const struct artifact_metrics *metrics)
{
    for (enum counter counter = 0; counter < COUNTERS; counter++) {
        const char *selector = artifact_counter(metrics, counter);
        if (selector != NULL && strchr(selector, '{') != NULL)
            return true;
    }
    return false;
}

/* Files are judged by their readers, so they lack nothing. */
static void describe_checks(const struct artifact_worker *worker, json_t *guard)
{
    const char *lacking = worker->command_count > 0 ? "absent" : NULL;
    json_object_update_new(guard, json_pack("{s:s*, s:s*}", "probe",
                                            worker->probe.kind != PROBE_NONE ? "present" : lacking,
                                            "counters", worker->metrics.url != NULL ? "present" : lacking));
}

/* These settings can't take the word none in the API, which lists them in guard.without. */
static void move_dropped_settings(json_t *plan, uint32_t level)
{
    static const char *const settings[][2] = {
        {"guard", "approve_after"}, {"guard", "prometheus"}, {"monitor", "error_rate_bps"}};
    json_t *dropped = json_array();
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        json_t *section = json_object_get(plan, settings[i][0]),
               *value = json_object_get(section, settings[i][1]);
        if (text_same(json_string_value(value), "none")) {
            json_object_del(section, settings[i][1]);
            json_array_append_new(dropped, json_string(settings[i][1]));
        }
    }
    if (level >= LEVEL_8 && json_array_size(dropped) > 0)
        json_object_set(json_object_get(plan, "guard"), "without", dropped);
    json_decref(dropped);
}

/* @return borrowed */
static json_t *build_plan(struct cli *cli, const struct release *self)
{
    json_t *plan = self->file.json;
    json_object_set_new(plan, "plan_id", json_string(self->plan_id));
    json_object_update_missing_new(
        plan,
        json_pack("{s:O, s:[{s:o*}], s:b, s:s*, s:s*, s:{}}", "artifact", self->artifact, "stages", "target",
                  self->scope ? json_pack("{s:O}", "labels", self->scope) : NULL, "publish", 1, "reason",
                  cli_value(cli, "reason"), "start_at", cli_value(cli, "start-at"), "guard"));
    json_t *guard = json_object_get(plan, "guard");
    if (cli_typed(cli, "prove") || json_object_get(guard, "prove_seconds") == NULL)
        json_object_set_new(guard, "prove_seconds",
                            json_integer((json_int_t)((cli_duration_ms(cli, "prove") + 999) / 1000)));
    json_object_update_new(guard,
                           json_pack("{s:o, s:b, s:b}", "despite", split_overrides(cli, &(bool){false}),
                                     "scope_assumed", !cli_typed(cli, "labels") && !cli_on(cli, "all-hosts"),
                                     "has_matchers", has_matchers(&self->archive.about.worker.metrics)));
    if (cli_typed(cli, "canary"))
        json_object_set_new(guard, "canary", json_string(cli_value(cli, "canary")));
    release_ask_comparison(cli, &self->archive.about, guard);
    if (self->level >= LEVEL_8)
        describe_checks(&self->archive.about.worker, guard);
    move_dropped_settings(plan, self->level);
    return plan;
}

/* A policy's default replaces a time of proof that nobody gave. */
static enum cli_exit try_plan(struct cli *cli, const json_t *plan, bool is_prove_given, json_t **trial)
{
    if (!is_prove_given)
        json_object_set_new(json_object_get(plan, "guard"), "prove_assumed", json_true());
    return cli_call(cli, "POST", "/v1/rollouts?dry_run=true", plan, trial);
}

static enum cli_exit check_preview(struct cli *cli, const json_t *plan, json_t *trial)
{
    json_t *facts = json_deep_copy(plan);
    json_object_del(facts, "reason");
    json_object_set(facts, "cautions", json_object_get(trial, "cautions"));
    return preview_token_check(cli, facts, trial);
}

static enum cli_exit create_plan(struct cli *cli, struct release *self)
{
    json_t *trial = NULL, *created = NULL;
    const bool is_prove_given = cli_typed(cli, "prove") ||
                                json_object_get(json_object_get(self->file.json, "guard"), "prove_seconds");
    const json_t *plan = build_plan(cli, self);
    enum cli_exit exit = plan_file_check(cli, &self->file);
    if (exit == CLI_DONE)
        exit = try_plan(cli, plan, is_prove_given, &trial);
    const json_t *policy = json_object_get(trial, "policy");
    const json_t *counters = json_object_get(policy ? policy : json_object_get(plan, "guard"), "prometheus");
    json_t *found = NULL;
    if (exit == CLI_DONE && json_is_object(counters))
        exit = cli_call(cli, "POST", "/v1/prometheus/trial", counters, &found);
    if (!cli_on(cli, "remove"))
        json_object_set_new(trial, "undetected",
                            release_list_undetected(&self->archive.about, found != NULL));
    if (!cli_on(cli, "remove") && cli_on(cli, "dry-run"))
        json_object_set_new(trial, "signals", release_list_signals(&self->archive.about, counters));
    if (exit == CLI_DONE && found == NULL && cli_on(cli, "dry-run") &&
        self->archive.about.worker.metrics.url != NULL)
        release_warn_of_counters(cli, self->archive.about.name, json_object_get(trial, "warnings"));
    if (self->archive.about.worker.port_count > 0)
        json_object_set_new(
            trial, "switch",
            json_string(release_say_switch(&self->archive.about, cli_on(cli, "skip-promote"))));
    json_object_set_new(trial, "prometheus", found);
    if (exit == CLI_DONE)
        exit = check_scope(cli, trial);
    if (exit == CLI_DONE)
        exit = check_preview(cli, plan, trial);
    if (exit == CLI_DONE)
        self->cautions = release_print_cautions(cli, trial);
    if (exit == CLI_DONE && !cli_on(cli, "remove"))
        exit = check_archive(cli, self->archive.top, trial);
    if (exit == CLI_DONE && uploads_file(cli))
        exit = upload_archive(cli, cli->positional[0], self->artifact);
    if (exit == CLI_DONE && !cli_on(cli, "dry-run"))
        exit = cli_call(cli, "POST", "/v1/rollouts", plan, &created);
    if (exit == CLI_DONE && !cli->json)
        print_stages(cli, self, trial);
    else if (exit == CLI_DONE && cli_on(cli, "dry-run"))
        json_print(cli, trial);
    else if (exit == CLI_DONE)
        plan_print_notes(cli, trial, cli->err);
    json_decref(created);
    json_decref(trial);
    return exit;
}

/* Without a scope, the newest release's is taken. If that has the file already, the caller may have meant another. */
static enum cli_exit check_repeated_scope(struct cli *cli, struct release *self)
{
    struct release next = *self;
    struct cluster_answer answer;
    if (cli_typed(cli, "labels") || cli_on(cli, "all-hosts") || self->scope == NULL)
        return CLI_DONE;
    if (cli_typed(cli, "version") && !cli_typed(cli, "from"))
        return cli_fail(cli, CLI_FAILED,
                        "nothing was promoted: release %s has this version already. Say where it should go "
                        "with --labels",
                        self->plan_id);
    next.plan_id = self->next_plan_id;
    cluster_client_send(cli->client, "POST", "/v1/rollouts?dry_run=true",
                        json_value_text(cli, build_plan(cli, &next)), &answer);
    const enum cli_exit exit = member_is(cli, answer.json, "path", "guard.scope_assumed")
                                   ? cli_fail(cli, CLI_FAILED, "%s", printable(cli, answer.message))
                                   : CLI_DONE;
    cluster_answer_done(&answer);
    return exit;
}

static enum cli_exit say_plan_exists(struct cli *cli, const struct release *self)
{
    const json_t *url = json_object_get(json_object_get(self->existing, "artifact"), "url");
    const char *outcome =
        has_completed(cli, self->existing) ? "completed" : member_text(cli, self->existing, "outcome");
    if (cli->json && cli_on(cli, "dry-run"))
        return answer_print(cli, CLI_DONE,
                            json_pack("{s:b, s:s, s:b, s:O?}", "dry_run", 1, "plan_id", self->plan_id,
                                      "exists", 1, "outcome", json_object_get(self->existing, "outcome")));
    fprintf(cli->err, "Release %s (%s) has this file already, so nothing new is released.\n", self->plan_id,
            *outcome ? outcome : "under way");
    if (*outcome == '\0' && url != NULL && !json_is_null(url) &&
        !json_equal(url, json_object_get(self->artifact, "url")))
        fprintf(cli->err,
                "It keeps its own URL. If that is wrong, run `autonomy rollout cancel --plan-id %s`, "
                "and repeat this.\n",
                self->plan_id);
    else if (*outcome != '\0' && strcmp(outcome, "completed") != 0)
        fprintf(cli->err, "To release it again, add --despite %s.\n",
                strcmp(outcome, "superseded") == 0 ? "newer" : "withdrawn");
    if (*outcome == '\0' && (cli_typed(cli, "file") || cli_typed(cli, "one-per") || cli_typed(cli, "canary")))
        fputs("It keeps the settings that it was created with. To change them, undo it, and repeat this with "
              "--despite withdrawn.\n",
              cli->err);
    const bool may_be_needed = strcmp(member_text(cli, self->existing, "phase"), "rolled_back") != 0;
    if (may_be_needed && uploads_file(cli) && json_equal(url, json_object_get(self->artifact, "url")))
        (void)!upload_archive(cli, cli->positional[0],
                              self->artifact); /* the nodes may have lost it; the plan's result stands */
    return CLI_DONE;
}

/* Another job may take the plan's id at the same moment. Then the next id is free, or that job's plan is this release. */
static enum cli_exit find_or_create_plan(struct cli *cli, struct release *self)
{
    json_t *overrides = json_deep_copy(self->file.json);
    const char *taken_id = "";
    enum cli_exit exit;
    while ((exit = find_plan(cli, self)) == CLI_DONE && (exit = check_kept_versions(cli, self)) == CLI_DONE) {
        if (self->existing != NULL) {
            exit = check_repeated_scope(cli, self);
            exit = exit == CLI_DONE ? say_plan_exists(cli, self) : exit;
            break;
        }
        const bool may_repeat =
            strcmp(self->plan_id, taken_id) != 0; /* else this caller can't see that plan */
        cli->expected_code = may_repeat ? "plan_exists" : NULL;
        exit = create_plan(cli, self);
        if (!may_repeat || cli->expected_code != NULL)
            break;
        taken_id = self->plan_id;
        json_decref(self->cautions);
        self->cautions = NULL;
        json_decref(self->file.json);
        self->file.json = json_deep_copy(overrides);
        random_id(cli->client->request_id); /* the next request has another body */
    }
    cli->expected_code = NULL;
    json_decref(overrides);
    return exit;
}

enum cli_exit release_file(struct cli *cli, struct promotion *temporary)
{
    struct release self = {0};
    if (temporary->path != NULL)
        cli->positional[0] = temporary->path;
    enum cli_exit exit = cli_on(cli, "remove") ? read_removal(cli, &self) : read_archive(cli, &self);
    if (exit == CLI_DONE)
        exit = read_overrides(cli, &self);
    if (exit == CLI_DONE)
        exit = find_scope(cli, &self);
    if (exit == CLI_DONE)
        exit = level_read(cli, &self.level);
    if (exit == CLI_DONE)
        exit = find_or_create_plan(cli, &self);
    promotion_done(cli, temporary);
    document_done(&self.file);
    json_decref(self.artifact);
    json_decref(self.scope);
    json_decref(self.existing);
    if (exit == CLI_DONE && !cli_on(cli, "dry-run"))
        exit = wait_for_release(cli, self.plan_id, self.cautions);
    json_decref(self.cautions);
    return exit;
}

static enum cli_exit run_release(struct cli *cli)
{
    struct promotion promotion = {0};
    enum cli_exit exit = promotion_fetch(cli, &promotion);
    if (exit == CLI_DONE)
        exit = release_file(cli, &promotion);
    promotion_done(cli, &promotion);
    return exit;
}

static const struct flag with_release[] = {
    REASON_ROW(false),
    {.name = "url",
     .type = FLAG_WORD,
     .value = "URL",
     .help = "where hosts download it; when absent, FILE is uploaded to the nodes"},
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only hosts that have all of these; when absent, the hosts of earlier releases, or all"},
    {.name = "version",
     .type = FLAG_WORD,
     .value = "VERSION",
     .help = "promote an earlier release of the artifact that is named in place of FILE"},
    {.name = "from",
     .type = FLAG_WORD,
     .value = "NAME",
     .help = "with --version: the login of the cluster that has released it"},
    {.name = "all-hosts", .type = FLAG_SWITCH, .help = "all hosts, whatever earlier releases had"},
    {.name = "remove",
     .type = FLAG_SWITCH,
     .help = "uninstall the artifact that is named in place of FILE, stage by stage; its data stays"},
    {0}};

const struct flag with_release_course[] = {
    {.name = "canary",
     .type = FLAG_WORD,
     .names = NAMES_HOSTS,
     .value = "HOST|LABEL=VALUE",
     .help = "the host that goes first, such as web-1 or ring=canary"},
    ONE_PER_ROW,
    RELEASE_TIME_ROWS,
    {.name = "file",
     .type = FLAG_PATH,
     .letter = 'f',
     .value = "PLAN_FILE",
     .help = "overrides the defaults: approvals, stage sizes, an error ceiling, a kill switch"},
    {.name = "skip-promote",
     .type = FLAG_SWITCH,
     .help = "rehearse: stop after the canary, show its signals and answers, and put the old version back"},
    {.name = "start-at",
     .type = FLAG_TIME,
     .side = TIME_AHEAD,
     .value = "TIME",
     .help = "don't start before this time"},
    {.name = "despite",
     .type = FLAG_WORD,
     .value = "FINDING,...",
     .help = "override withdrawn, newer, failures, settings, unchecked, scope, adopted, policy, compare, "
             "drain, window, or a freeze by name; needs --reason"},
    DRY_RUN_ROW,
    PREVIEW_TOKEN_ROW,
    {0}};

static const struct command release_row = {
    .path = "release",
    .summary = "Ship a version; a bad one stops at its first host",
    .run = run_release,
    .sets = {with_release, with_release_course, with_server_write, with_confirmed, with_output_text},
    .positional = "FILE",
    .positional_min = 1,
    .positional_max = 1,
    .detail =
        "FILE is an archive from `artifact build`. It goes to one host, then to 5%, 25% and the rest. "
        "Each stage must prove itself, and a failure is rolled back "
        "automatically. Repeating the command follows the same release. Exit codes: 0 proven, 1 refused, "
        "8 rolled back, 9 failed and some hosts still run it, 10 superseded, 11 still under way.",
    .example = "autonomy release checkout-2.4.1.tar.gz --reason \"Pay on one page\"",
    .mcp = {.kind = MCP_CHANGES, .is_tied = true, .follows = true},
};

const struct command *const release_rows[] = {&release_row, NULL};

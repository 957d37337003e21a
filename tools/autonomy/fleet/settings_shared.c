/* `autonomy settings set A,B`: previews a change for each service, and then makes them in turn. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/autonomy/attention/wait.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/scope.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/client/cluster_client.h"
#include "tools/autonomy/fleet/settings.h"
#include "tools/autonomy/rollout/plan_text.h"

struct errand {
    struct cli *cli;
    json_t *body;
    const char *command; /* the command's id */
    json_t
        *targets; /* {artifact, labels}; `started` is the answer to a change that still has to be followed */
    json_t *outcomes;
};

/* --- the scopes --- */

static json_t *parse_labels(struct cli *cli, const char *text)
{
    const char *why = NULL;
    return text_given(text) ? plan_labels_parse(cli, text, &why) : json_object();
}

static bool has_given_labels(struct cli *cli, const char *scope)
{
    json_t *own = parse_labels(cli, scope), *given = parse_labels(cli, cli_value(cli, "labels")),
           *both = json_copy(own);
    json_object_update(both, given);
    const bool has_all = json_equal(both, own);
    json_decref(both);
    json_decref(given);
    json_decref(own);
    return has_all;
}

/* Adds the number of the artifact's hosts that have these labels. */
static enum cli_exit count_hosts(struct cli *cli, const char *labels, json_int_t *sum)
{
    json_t *settings = NULL;
    const enum cli_exit exit = settings_fetch(cli, labels, &settings);
    const json_t *scope = json_array_get(json_object_get(settings, "scopes"), 0);
    *sum += json_integer_value(json_object_get(json_object_get(scope, "hosts"), "total"));
    json_decref(settings);
    return exit;
}

/* A host in none of these scopes may have the old secret from a file.
 * @param first  the index of the artifact's first target */
static enum cli_exit refuse_left_out(const struct errand *self, size_t first)
{
    struct cli *cli = self->cli;
    json_int_t meant = 0, reached = 0;
    enum cli_exit exit = count_hosts(cli, cli_value(cli, "labels"), &meant);
    for (size_t i = first; i < json_array_size(self->targets) && exit == CLI_DONE; i++)
        exit = count_hosts(cli, member_text(cli, json_array_get(self->targets, i), "labels"), &reached);
    if (exit != CLI_DONE || reached >= meant)
        return exit;
    return cli_fail(cli, CLI_FAILED,
                    "no service was changed, because the scopes of %s leave out %s with these labels. "
                    "First give them a setting of their own, or use the labels of one scope; see: autonomy "
                    "settings show %s",
                    cli->positional[0], voice_count(cli, (uint64_t)(meant - reached), "host"),
                    cli->positional[0]);
}

/* @param may_widen  each scope that has the given labels is meant, not only the one with exactly these */
static enum cli_exit add_targets(struct errand *self, const char *artifact, bool may_widen)
{
    struct cli *cli = self->cli;
    const size_t before = json_array_size(self->targets);
    json_t *settings = NULL, *scope;
    size_t i;
    cli->positional[0] = artifact;
    if (!name_valid(artifact))
        return cli_fail(cli, CLI_USAGE, "name the artifacts with commas between, such as shop,shop-jobs");
    enum cli_exit exit = may_widen ? settings_fetch(cli, NULL, &settings) : CLI_DONE;
    json_array_foreach(json_object_get(settings, "scopes"), i, scope)
    {
        const char *labels = member_text(cli, scope, "scope");
        if ((json_array_size(json_object_get(scope, "values")) > 0 ||
             member_is(cli, scope, "is_unfinished", "true")) &&
            has_given_labels(cli, labels))
            json_array_append_new(self->targets,
                                  json_pack("{s:s, s:s}", "artifact", artifact, "labels", labels));
    }
    if (json_array_size(self->targets) > before)
        exit = refuse_left_out(self, before);
    else
        json_array_append_new(self->targets, json_pack("{s:s, s:s*}", "artifact", artifact, "labels",
                                                       cli_value(cli, "labels")));
    json_decref(settings);
    return exit;
}

/* One command never gives a secret to two environments. */
static enum cli_exit find_targets(struct errand *self, const json_t *services)
{
    const json_t *labels = json_object_get(self->body, "labels");
    json_t *environments = NULL;
    enum cli_exit exit = scope_read_environments(self->cli, &environments);
    const bool may_widen = json_object_size(labels) > 0 &&
                           (environments == NULL ||
                            json_object_get(labels, member_text(self->cli, environments, "label")) != NULL);
    for (size_t i = 0; i < json_array_size(services) && exit == CLI_DONE; i++)
        exit = add_targets(self, json_string_value(json_array_get(services, i)), may_widen);
    json_decref(environments);
    return exit;
}

/* Makes the command's artifact, body and request id those of one target. @return its labels */
static const char *turn_to(struct errand *self, size_t position)
{
    struct cli *cli = self->cli;
    const json_t *target = json_array_get(self->targets, position);
    const char *labels = member_text(cli, target, "labels");
    cli->positional[0] = member_text(cli, target, "artifact");
    json_object_set_new(self->body, "labels", parse_labels(cli, labels));
    (void)text_print(cli->client->request_id, sizeof cli->client->request_id, "%s.%zu", self->command,
                     position);
    return labels;
}

/* --- the changes --- */

static enum cli_exit preview_all(struct errand *self, const char *by_name)
{
    struct cli *cli = self->cli;
    for (size_t i = 0; i < json_array_size(self->targets); i++) {
        const char *text;
        const enum cli_exit exit = settings_check_set(cli, turn_to(self, i), self->body, by_name, &text);
        if (exit != CLI_DONE) {
            hint_say(cli, "that was for %s; no service was changed", cli->positional[0]);
            return exit;
        }
        if (cli_on(cli, "dry-run") && !cli->json)
            fprintf(cli->out, "%s\n", text);
        if (cli_on(cli, "dry-run"))
            json_array_append_new(self->outcomes, json_pack("{s:b, s:s}", "dry_run", 1, "message", text));
    }
    if (cli_on(cli, "dry-run") && !cli->json)
        fputs("A dry run counts every secret as changed.\nNothing was changed.\n", cli->out);
    return CLI_DONE;
}

/* @param may_leave  a change that repairs its first host isn't followed further for now */
static enum cli_exit follow(struct errand *self, json_t *target, bool may_leave)
{
    json_t *outcome = NULL;
    bool is_repairing = false;
    const enum cli_exit exit = wait_follow_restart(self->cli, json_object_get(target, "started"),
                                                   may_leave ? &is_repairing : NULL, &outcome);
    if (!is_repairing) {
        json_array_append(self->outcomes, outcome);
        json_object_del(target, "started");
    }
    json_decref(outcome);
    return exit;
}

static enum cli_exit change_one(struct errand *self, size_t position)
{
    struct cli *cli = self->cli;
    json_t *answer = NULL, *target = json_array_get(self->targets, position);
    (void)turn_to(self, position);
    const enum cli_exit exit = cli_call(cli, "POST", settings_path(cli, ""), self->body, &answer);
    if (exit != CLI_DONE)
        return exit;
    if (!cli->json)
        fprintf(cli->out, "%s\n", printable(cli, member_text(cli, answer, "message")));
    if (member_is(cli, answer, "restart_id", "")) {
        json_object_set_new(answer, "unchanged", json_true());
        json_array_append_new(self->outcomes, answer);
        return CLI_DONE;
    }
    json_object_set_new(target, "started", answer);
    return follow(self, target, position + 1 < json_array_size(self->targets));
}

/* A password that has repaired one service is proven, and the next service is probably failing too. So
 * the next service's change starts without waiting. */
static enum cli_exit change_all(struct errand *self)
{
    const size_t count = json_array_size(self->targets);
    enum cli_exit exit = CLI_DONE;
    if (!self->cli->json)
        fputs("Ctrl-C lets the running change continue, and begins no other. Repeating the command finishes "
              "it.\n",
              self->cli->out);
    for (size_t i = 0; i < count && exit == CLI_DONE; i++) {
        exit = change_one(self, i);
        if (exit != CLI_DONE && i + 1 < count)
            hint_say(self->cli,
                     "the change for %s wasn't begun; repeat the command once this one has completed, or was "
                     "taken back",
                     member_text(self->cli, json_array_get(self->targets, i + 1), "artifact"));
    }
    for (size_t i = 0; i < count && exit == CLI_DONE; i++)
        if (json_object_get(json_array_get(self->targets, i), "started") != NULL)
            exit = follow(self, json_array_get(self->targets, i), false);
    return exit;
}

enum cli_exit settings_set_shared(struct cli *cli, const char *services, json_t *body, const char *by_name)
{
    if (cli_client(cli) == NULL)
        return CLI_USAGE;
    struct errand self = {cli, body, arena_printf(&cli->arena, "%.100s", cli->client->request_id),
                          json_array(), json_array()};
    json_t *names = cli_split(services);
    json_object_set_new(body, "shared",
                        json_pack("{s:O, s:O*, s:s}", "services", names, "labels",
                                  json_object_get(body, "labels"), "command", self.command));
    enum cli_exit exit = find_targets(&self, names);
    if (exit == CLI_DONE)
        exit = preview_all(&self, by_name);
    if (exit == CLI_DONE && !cli_on(cli, "dry-run"))
        exit = change_all(&self);
    json_t *answer = json_pack("{s:o}", "changes", self.outcomes);
    if (cli->json && json_array_size(self.outcomes) > 0)
        json_print(cli, answer);
    json_decref(answer);
    json_decref(self.targets);
    json_decref(names);
    return exit;
}

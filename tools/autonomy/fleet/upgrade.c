/* `autonomy fleet upgrade TARBALL...`: checks the fleet, packs the agent as an artifact, and releases that. */
#include <jansson.h>
#include <string.h>

#include "base/archive/agent_copy.h"
#include "base/levels.h"
#include "base/semver.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/cluster/level.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/fleet/agent_archive.h"
#include "tools/autonomy/rollout/plan_text.h"
#include "tools/autonomy/rollout/release.h"

#define NAMED_MAX 5u
#define SCOPE     AGENT_COPY_SCOPE_LABEL "=" AGENT_COPY_SCOPE_VALUE

struct host_names {
    const char *text; /* the first few */
    size_t count;
};

static void add_name(struct cli *cli, struct host_names *self, const char *name)
{
    if (self->count++ < NAMED_MAX)
        self->text = self->text ? arena_printf(&cli->arena, "%s, %s", self->text, name) : name;
}

static const char *say_names(struct cli *cli, const struct host_names *self)
{
    const char *more =
        self->count > NAMED_MAX ? arena_printf(&cli->arena, " and %zu more", self->count - NAMED_MAX) : "";
    return printable(cli, arena_printf(&cli->arena, "%s%s", self->text, more));
}

/* A node refuses reports with fields that only a newer agent sends. */
static enum cli_exit check_nodes(struct cli *cli, const char *version)
{
    json_t *members = NULL, *member;
    size_t i;
    enum cli_exit exit = cli_list(cli, "/v1/ha/members", 0, &members);
    json_array_foreach(members, i, member)
    {
        const char *found = member_text(cli, member, "version");
        if (exit == CLI_DONE && !semver_meets(found, arena_printf(&cli->arena, ">=%s", version)))
            exit = cli_fail(
                cli, CLI_FAILED,
                "nothing was released: node %s runs %s, and may refuse the reports of agent %s. Upgrade "
                "all nodes first",
                printable(cli, member_text(cli, member, "name")),
                found[0] ? printable(cli, found) : "an unknown version", version);
    }
    json_decref(members);
    return exit;
}

static bool has_labels(const json_t *labels, json_t *wanted)
{
    const char *key;
    const json_t *value;
    bool has = true;
    json_object_foreach(wanted, key, value) has &= json_equal(json_object_get(labels, key), value) != 0;
    return has;
}

struct survey {
    struct host_names taking, left_out, unfit, newer, sick;
    const char *missing_arch;
};

static bool has_sick_worker(struct cli *cli, const json_t *host)
{
    const json_t *artifact;
    size_t i;
    bool has = false;
    json_array_foreach(json_object_get(host, "artifacts"), i, artifact) has |=
        !member_is(cli, artifact, "name", AGENT_COPY_NAME) &&
        json_is_string(json_object_get(json_object_get(artifact, "status"), "version")) &&
        !member_is(cli, json_object_get(artifact, "status"), "health", "healthy");
    return has;
}

static void survey_host(struct cli *cli, const struct agent_archive *archive, const json_t *host,
                        struct survey *self)
{
    const json_t *labels = json_object_get(host, "labels");
    const char *name = arena_printf(&cli->arena, "%s", member_text(cli, host, "host_id")),
               *arch = member_text(cli, labels, AGENT_COPY_ARCH_LABEL);
    if (!member_is(cli, labels, AGENT_COPY_SCOPE_LABEL, AGENT_COPY_SCOPE_VALUE)) {
        add_name(cli, &self->left_out, name);
        return;
    }
    add_name(cli, &self->taking, name);
    if (has_sick_worker(cli, host))
        add_name(cli, &self->sick, name);
    if (!text_is_listed(archive->archs, archive->arch_count, arch)) {
        add_name(cli, &self->unfit, name);
        self->missing_arch = arena_printf(&cli->arena, "%s", arch);
    }
    if (semver_meets(member_text(cli, host, "agent_version"),
                     arena_printf(&cli->arena, ">%s", archive->version)))
        add_name(cli, &self->newer, name);
}

static enum cli_exit judge_survey(struct cli *cli, const struct survey *self)
{
    if (self->taking.count == 0)
        return cli_fail(
            cli, CLI_FAILED,
            "nothing was released: no host%s has opted in. On each, add `agent_keys: [PUBLIC_KEY]` to "
            "edged.yaml, and restart edged",
            cli_on(cli, "labels") ? " with these labels" : "");
    if (self->unfit.count > 0)
        return cli_fail(cli, CLI_FAILED,
                        "nothing was released: there is no agent for %s. Also give the tarball for %s",
                        say_names(cli, &self->unfit), printable(cli, self->missing_arch));
    if (self->newer.count == self->taking.count)
        return cli_fail(cli, CLI_FAILED,
                        "nothing was released: all these hosts have a newer agent. To go back: autonomy "
                        "rollout undo edged");
    /* At level 7, an agent is as sick as its workers, and all sick hosts get it without waiting for a proof. */
    uint32_t level = 0;
    if (self->sick.count > 0 && self->taking.count < self->sick.count + 2 && !cli_on(cli, "canary") &&
        (level_read(cli, &level) != CLI_DONE || level < LEVEL_8))
        return cli_fail(cli, CLI_FAILED,
                        "nothing was released: too few hosts serve to try the agent on one. Workers aren't "
                        "healthy on %s. Fix them first, or name the first host with --canary",
                        say_names(cli, &self->sick));
    if (self->left_out.count > 0)
        fprintf(cli->err, "autonomy: warning: left out, because they have no agent_keys: %s\n",
                say_names(cli, &self->left_out));
    if (self->newer.count > 0)
        fprintf(cli->err,
                "autonomy: warning: these have a newer agent, and keep it if it is their installed one: %s\n",
                say_names(cli, &self->newer));
    return CLI_DONE;
}

static enum cli_exit check_hosts(struct cli *cli, const struct agent_archive *archive)
{
    const char *labels = cli_value(cli, "labels"), *why = NULL, *cursor = NULL;
    json_t *wanted = labels != NULL ? plan_labels_parse(cli, labels, &why) : NULL;
    struct survey survey = {0};
    enum cli_exit exit;
    if (why != NULL)
        return cli_fail(cli, CLI_USAGE, "--labels takes KEY=VALUE,...; \"%s\" %s", labels, why);
    do {
        json_t *hosts = NULL;
        exit = cli_page(cli, "/v1/hosts", CLI_PAGE_ROWS, &cursor, &hosts);
        for (size_t i = 0; i < json_array_size(hosts); i++)
            if (has_labels(json_object_get(json_array_get(hosts, i), "labels"), wanted))
                survey_host(cli, archive, json_array_get(hosts, i), &survey);
        json_decref(hosts);
    } while (exit == CLI_DONE && cursor != NULL);
    if (exit == CLI_DONE)
        exit = judge_survey(cli, &survey);
    if (json_object_get(wanted, AGENT_COPY_SCOPE_LABEL) == NULL)
        cli_give(cli, "labels", labels != NULL ? arena_printf(&cli->arena, "%s," SCOPE, labels) : SCOPE);
    json_decref(wanted);
    return exit;
}

static enum cli_exit run_fleet_upgrade(struct cli *cli)
{
    struct agent_archive archive = {0};
    enum cli_exit exit = agent_archive_make(cli, cli_value(cli, "sign"), cli_value(cli, "build"), &archive);
    if (exit == CLI_DONE)
        exit = check_nodes(cli, archive.version);
    if (exit == CLI_DONE)
        exit = check_hosts(cli, &archive);
    if (exit == CLI_DONE)
        exit = release_file(cli, &archive.files);
    promotion_done(cli, &archive.files);
    return exit;
}

static const struct flag with_upgrade[] = {
    {.name = "sign",
     .type = FLAG_PATH,
     .required = true,
     .value = "KEYFILE",
     .help = "the secret key whose public key hosts have in agent_keys"},
    REASON_ROW(false),
    {.name = "labels",
     .letter = 'l',
     .type = FLAG_WORD,
     .value = "KEY=VALUE,...",
     .help = "only hosts that have all of these; when absent, all that have opted in"},
    {.name = "build",
     .type = FLAG_WORD,
     .value = "NAME",
     .help = "release it as VERSION+NAME; needed to repeat a version with another key or architecture"},
    {0}};

const struct command fleet_upgrade_row = {
    .path = "fleet upgrade",
    .summary = "Upgrade the agents; a bad one stops at its first host",
    .run = run_fleet_upgrade,
    .sets = {with_upgrade, with_release_course, with_server_write, with_output_text},
    .positional = "TARBALL...",
    .positional_min = 1,
    .positional_max = AGENT_ARCHIVE_ARCHS_MAX,
    .detail =
        "Takes the agent from a release's tarballs, one for each architecture in the fleet, signs it, and "
        "releases it as the artifact `edged` to hosts that have `agent_keys`. Workers keep running. A host "
        "whose new agent crashes, hangs or reaches no node goes back automatically. Upgrade the nodes "
        "first. To go back: `autonomy rollout undo edged`. The exit codes are those of `release`.",
    .example = "autonomy fleet upgrade autonomy-0.8.0-linux-amd64.tar.gz --sign agent.key --reason \"0.8.0\"",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it reads a secret key on this machine"},
};

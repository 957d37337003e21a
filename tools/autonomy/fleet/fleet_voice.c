#include "tools/autonomy/fleet/fleet_voice.h"

#include <jansson.h>

#include "tools/autonomy/attention/attention.h"
#include "tools/autonomy/attention/service_status.h"
#include "tools/autonomy/cli/filter.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/rollout/plan_text.h"

#define NAMED_MAX 5u

static const char *name_troubled(struct cli *cli, const json_t *page)
{
    const json_t *hosts = json_object_get(page, "items");
    const size_t count = json_array_size(hosts);
    const char *names = "";
    for (size_t i = 0; i < count && i < NAMED_MAX; i++)
        names = arena_printf(&cli->arena, "%s%s%s", names, i > 0 ? ", " : "",
                             member_text(cli, json_array_get(hosts, i), "host_id"));
    return arena_printf(&cli->arena, "%s%s need%s attention: %s%s.",
                        *member_text(cli, page, "next_cursor") ? "At least " : "",
                        voice_count(cli, count, "host"), count == 1 ? "s" : "", names,
                        count > NAMED_MAX ? " and others" : "");
}

static void print_health(struct cli *cli, const char *count)
{
    json_t *troubled = voice_read(cli, cli_read_path(cli, "/v1/hosts?troubled=true&limit=1000"));
    const bool has_trouble = json_array_size(json_object_get(troubled, "items")) > 0;
    const bool has_none = troubled != NULL && !has_trouble && !*member_text(cli, troubled, "next_cursor");
    json_t *attention = has_none ? voice_read(cli, ATTENTION_PATH) : NULL;
    const bool is_known = member_is(cli, json_object_get(attention, "hosts"), "known", "true");
    const char *health =
        has_trouble ? name_troubled(cli, troubled)
        : !has_none ? "Host health is unknown."
        : is_known  ? "No host is silent or reports a problem."
                    : "No host reports a problem, but the cluster can't tell yet whether any is silent.";
    voice_verdict(cli,
                  has_trouble ? MARK_HARM
                  : is_known  ? MARK_GOOD
                              : MARK_UNKNOWN,
                  arena_printf(&cli->arena, "%s The fleet has %s.", health, count));
    json_decref(attention);
    json_decref(troubled);
}

void fleet_print_verdict(struct cli *cli, size_t hosts)
{
    if (!cli->for_people || hosts == 0)
        return;
    const char *count = voice_count(cli, hosts, "host");
    if (filter_is_on(cli) || cli_on(cli, "troubled"))
        fprintf(cli->out, "%s found.\n", count);
    else
        print_health(cli, count);
    fputc('\n', cli->out);
}

/* Worst first. The last row also stands for the states of newer nodes. */
static const struct host_state {
    const char *state, *says;
    enum mark mark;
} states[] = {
    {"failed", "has given up on {name} {wanted_version}[, and runs {version}].", MARK_HARM},
    {"unwell", "runs {name}[ {version}], which is unhealthy.", MARK_HARM},
    {"by_hand", "had {name} changed by hand[ to {version}].", MARK_WAITS},
    {"changing", "is changing {name}[ from {version}][ to {wanted_version}].", MARK_UNDER_WAY},
    {"pending", "waits for its turn to change {name}[ from {version}][ to {wanted_version}].", MARK_LATER},
    {"maintenance", "has {name}[ {status.version}], which is out of service.", MARK_LATER},
    {"stopped",
     "has {name}[ {status.version}], which is out of service, since it or its reader was stopped[ by "
     "{stop.by}].",
     MARK_LATER},
    {"own", "has {name}[ {version}], which no release manages.", MARK_LATER},
    {"current", "is up to date with {name}[ {version}].", MARK_GOOD},
    {NULL, "has {name}[ {version}] in the state {state}.", MARK_UNKNOWN},
};

static const struct host_state *find_state(struct cli *cli, const json_t *artifact)
{
    const struct host_state *row = states;
    while (row->state != NULL && !member_is(cli, artifact, "state", row->state))
        row++;
    return row;
}

static void print_artifact(struct cli *cli, const json_t *host, const json_t *artifact)
{
    const struct host_state *row = find_state(cli, artifact);
    const bool is_silent = *member_text(cli, host, "silent_since") != '\0';
    const bool has_trouble = *voice_fill(cli, "[{detail}][{files_changed_at}]", artifact) != '\0';
    voice_verdict(cli,
                  is_silent                               ? MARK_UNKNOWN
                  : has_trouble && row->mark == MARK_GOOD ? MARK_WAITS
                                                          : row->mark,
                  arena_printf(&cli->arena, "%s %s", member_text(cli, host, "host_id"),
                               voice_fill(cli, row->says, artifact)));
    static const char *const facts[] = {
        "[Why: {why}]",
        "[Waiting: {waits}]",
        "[Pinned by {pinned_by}]",
        "[Last command: {run.command}, by {run.by}, at {run.ordered_at}: {run.state}][ ({run.detail})]",
        "[Spare: version {spare}][, until {spare_until}]",
        "[Its last change stopped the worker first: {stopped_first}]",
        "[Its files were changed at {files_changed_at}]",
        "[Reported: {detail}]"};
    for (size_t i = 0; i < sizeof facts / sizeof facts[0]; i++)
        voice_print(cli, 3, voice_fill(cli, facts[i], artifact));
}

void fleet_print_host(struct cli *cli, const json_t *host)
{
    const json_t *artifacts = json_object_get(host, "artifacts");
    const char *labels = plan_target_text(cli, host);
    if (*member_text(cli, host, "silent_since"))
        voice_verdict(cli, MARK_UNKNOWN,
                      voice_fill(cli,
                                 "{host_id} has been silent since {silent_since}. This is its last report.",
                                 host));
    if (*member_text(cli, json_object_get(host, "maintenance"), "since"))
        voice_verdict(cli, MARK_LATER,
                      voice_fill(cli,
                                 "{host_id} went into maintenance at {maintenance.since}, and is "
                                 "{maintenance.state}.[ Drained by {maintenance.by}.]",
                                 host));
    if (*member_text(cli, host, "follows_cluster"))
        voice_verdict(cli, MARK_WAITS,
                      voice_fill(cli,
                                 "{host_id} follows {follows_cluster}, and keeps what it has "
                                 "until `fleet adopt`.",
                                 host));
    if (json_array_size(artifacts) == 0)
        voice_verdict(cli, MARK_LATER, voice_fill(cli, "{host_id} has no artifacts.", host));
    for (size_t rank = 0; rank < sizeof states / sizeof states[0]; rank++)
        for (size_t i = 0; i < json_array_size(artifacts); i++)
            if (find_state(cli, json_array_get(artifacts, i)) == &states[rank])
                print_artifact(cli, host, json_array_get(artifacts, i));
    service_status_print_host(cli, host);
    fputc('\n', cli->out);
    label_print(cli, "", 6, "Labels", *labels ? labels : "none");
    label_print(cli, "", 6, "Agent", voice_fill(cli, "[{agent_version}, ]enrolled at {enrolled_at}", host));
    if (json_is_object(json_object_get(host, "relay")))
        label_print(cli, "", 6, "Relay",
                    voice_fill(cli,
                               "{relay.deadletters#dead letter}; see autonomy fleet relay --host {host_id}",
                               host));
}

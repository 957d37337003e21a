/* The progress lines and the last sentence of `autonomy release`. */
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/limits.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"
#include "tools/autonomy/rollout/release.h"
#include "tools/autonomy/rollout/release_compare.h"

#define LINE_MIN_MS 1000u
#define LINE_MAX_MS 300000u

json_t *release_list_undetected(const struct artifact *about, bool has_prometheus)
{
    const struct artifact_worker *worker = &about->worker;
    json_t *list = json_array();
    if (worker->command_count == 0 && !has_prometheus && !about->is_agent)
        json_array_append_new(
            list, json_sprintf("%s has no worker, so only harm to %s is detected.", about->name,
                               about->reader_count > 0 ? "its readers" : "a host or its other workers"));
    if (worker->command_count > 0 && worker->probe.kind == PROBE_NONE)
        json_array_append_new(
            list, json_sprintf("%s has no probe, so a process that hangs isn't detected.", about->name));
    if (worker->command_count > 0 && worker->metrics.url == NULL && !has_prometheus)
        json_array_append_new(
            list, json_sprintf("%s counts no requests, so failing requests aren't detected.", about->name));
    return list;
}

const char *release_say_switch(const struct artifact *about, bool is_rehearsal)
{
    if (about->no_rollback)
        return "Each host stops its worker first, since no_rollback forbids two versions at once.";
    return is_rehearsal ? "It starts beside the running worker, and gets no users."
                        : "It starts beside the running worker. A host stops that first only if it has other "
                          "`ports`, is down, or memory is short.";
}

json_t *release_print_cautions(struct cli *cli, const json_t *trial)
{
    const json_t *warnings = cli->for_people ? json_object_get(trial, "warnings") : NULL;
    json_t *cautions = json_object_get(trial, "cautions"), *caution;
    size_t i;
    json_array_foreach(cautions, i, caution)
    {
        bool is_repeat = false; /* on the same screen */
        for (size_t j = 0; j < json_array_size(warnings); j++)
            is_repeat |= json_equal(json_array_get(warnings, j), json_object_get(caution, "text")) != 0;
        if (!is_repeat)
            fprintf(cli->err, "autonomy: warning: %s\n", printable(cli, member_text(cli, caution, "text")));
    }
    return json_incref(cautions);
}

void release_print_prometheus(struct cli *cli, const json_t *found)
{
    const json_int_t hosts = json_integer_value(json_object_get(found, "host_count"));
    if (found == NULL)
        return;
    if (hosts > 0)
        fprintf(cli->out,
                "Prometheus has counters for %lld host%s (%s): %s of %s requests failed in the last hour.\n",
                (long long)hosts, hosts == 1 ? "" : "s", printable(cli, member_text(cli, found, "hosts")),
                member_text(cli, found, "errors"), member_text(cli, found, "requests"));
    else
        fprintf(cli->out, "warning: no stage passes until Prometheus has counters for its hosts. Now: %s\n",
                *member_text(cli, found, "failure") ? printable(cli, member_text(cli, found, "failure"))
                                                    : "it has none");
    if (hosts > 0 && *member_text(cli, found, "failure"))
        fprintf(cli->out, "warning: %s\n", printable(cli, member_text(cli, found, "failure")));
    if (hosts > 0 && json_integer_value(json_object_get(found, "errors")) == 0)
        fputs(
            "warning: no request has failed, which is also how a wrong label value in `errors` would look\n",
            cli->out);
    if (json_array_size(json_object_get(found, "unknown")) > 0)
        fprintf(cli->out, "warning: these values of host_label are no host's name: %s\n",
                printable(cli, member_text(cli, found, "unknown")));
}

void release_log_line(struct cli *cli, const char *line, struct release_log *log)
{
    const uint64_t hash = span_hash(span_text(line)), now_ms = clock_monotonic_ms();
    char time[TIME_TEXT_BYTES];
    if (*line == '\0' || now_ms < log->printed_ms + (hash == log->line_hash ? LINE_MAX_MS : LINE_MIN_MS))
        return;
    *log = (struct release_log){.line_hash = hash, .printed_ms = now_ms};
    time_format(clock_utc_ms(), time);
    fprintf(cli->err, "%.8sZ %s\n", time + strcspn(time, "T") + 1, printable(cli, line));
}

void release_log_progress(struct cli *cli, const json_t *plan, struct release_log *log)
{
    const json_t *guard = json_object_get(plan, "guard");
    const char *waits = member_text(cli, guard, "waits"), *harm = member_text(cli, guard, "harm");
    const char *line = *harm    ? arena_printf(&cli->arena, "rolling back: %s", harm)
                       : *waits ? arena_printf(&cli->arena, "waiting: %s", waits)
                                : member_text(cli, guard, "progress");
    if (cli->progress.terminal != NULL)
        release_draw(cli, plan, line, log);
    else if (!json_is_string(json_object_get(plan, "outcome")))
        release_log_line(cli, line, log);
}

static const char *say_done(struct cli *cli, const json_t *plan)
{
    if (json_object_get(plan, "flags") != NULL)
        return "is stored for all hosts, after a trial";
    return strcmp(member_text(cli, json_object_get(plan, "artifact"), "version"), HOST_NO_VERSION) == 0
               ? "is done"
               : "runs";
}

/* Without its labels, the command would take the version back in other environments, too. */
static const char *say_labels(struct cli *cli, const json_t *plan)
{
    const json_t *stages = json_object_get(plan, "stages");
    const char *text = "", *key;
    json_t *value;
    json_object_foreach(json_object_get(json_object_get(json_array_get(stages, 0), "target"), "labels"), key,
                        value)
    {
        bool is_shared = json_string_length(value) > 0;
        for (size_t i = 1; i < json_array_size(stages); i++)
            is_shared &=
                json_equal(value, json_object_get(
                                      json_object_get(json_object_get(json_array_get(stages, i), "target"),
                                                      "labels"),
                                      key)) != 0;
        if (is_shared)
            text =
                arena_printf(&cli->arena, "%s%s%s=%s", text, *text ? "," : "", key, json_string_value(value));
    }
    return *text ? arena_printf(&cli->arena, " --labels %s", cli_quoted(cli, text)) : "";
}

const char *release_say_undo(struct cli *cli, const json_t *plan)
{
    const json_t *artifact = json_object_get(plan, "artifact");
    const char *flag = json_string_value(json_array_get(json_object_get(plan, "flags"), 0));
    return flag != NULL
               ? arena_printf(&cli->arena, "flags undo %s", cli_quoted(cli, flag))
               : arena_printf(&cli->arena, "rollout undo %s --version %s%s",
                              member_text(cli, artifact, "name"),
                              cli_quoted(cli, member_text(cli, artifact, "version")), say_labels(cli, plan));
}

static const char *say_end(struct cli *cli, const json_t *plan, enum cli_exit exit)
{
    const json_t *guard = json_object_get(plan, "guard");
    const char *hosts = member_text(cli, plan, "awaited"), *why = member_text(cli, plan, "last_reason");
    if (exit == CLI_SUPERSEDED)
        return arena_printf(&cli->arena, "was superseded by %s.",
                            json_object_get(plan, "superseded_by") ? member_text(cli, plan, "superseded_by")
                                                                   : "a later release");
    if (exit == CLI_DONE && release_is_rehearsal(plan))
        return arena_printf(&cli->arena,
                            "has passed its rehearsal, and no host runs it now; %s. To release it, repeat "
                            "this without --skip-promote.",
                            member_text(cli, guard, "requests"));
    if (exit == CLI_DONE)
        return arena_printf(&cli->arena, "%s on %s of %s hosts; %s.%s", say_done(cli, plan),
                            member_text(cli, guard, "running"), member_text(cli, guard, "hosts"),
                            member_text(cli, guard, "requests"),
                            *hosts ? arena_printf(&cli->arena, " Left out so far: %s.", hosts) : "");
    if (exit == CLI_ROLLED_BACK || member_is(cli, plan, "condition", "rolled_back"))
        return arena_printf(&cli->arena, "%s.%s%s%s", member_text(cli, plan, "text"),
                            *hosts ? arena_printf(&cli->arena, " Check %s.", hosts) : "",
                            *why ? " The reason: " : "", why);
    if (member_is(cli, plan, "phase", "completed"))
        return voice_fill(cli, "{text}.[ Not finished: {awaited}.]", plan);
    if (*hosts && !member_is(cli, plan, "condition", "rollback_stalled") &&
        !member_is(cli, plan, "condition", "not_serving"))
        return arena_printf(&cli->arena, "was rolled back, but may still run on %s. The reason: %s", hosts,
                            why);
    return arena_printf(&cli->arena, "%s. %s The reason: %s", member_text(cli, plan, "text"),
                        member_text(cli, plan, "detail"), why);
}

const char *release_say_state(struct cli *cli, const json_t *plan, enum cli_exit exit)
{
    const char *subject = member_text(cli, plan, "subject"),
               *waits = member_text(cli, json_object_get(plan, "guard"), "waits");
    if (exit != CLI_UNDER_WAY)
        return arena_printf(&cli->arena, "%s %s", subject, say_end(cli, plan, exit));
    if (*waits == '\0' && member_is(cli, plan, "condition", "under_way"))
        return arena_printf(&cli->arena, "%s %s (%s).", subject, member_text(cli, plan, "text"),
                            member_text(cli, json_object_get(plan, "guard"), "requests"));
    if (*waits == '\0' || strcmp(member_text(cli, plan, "phase"), "active") != 0 ||
        strcmp(member_text(cli, plan, "condition"), "frozen") == 0 ||
        json_is_true(json_object_get(plan, "halted")))
        return arena_printf(&cli->arena, "%s %s.", subject, member_text(cli, plan, "text"));
    if (strcmp(member_text(cli, plan, "condition"), "approval") == 0)
        return arena_printf(
            &cli->arena, "%s waits for an approval: `autonomy rollout approve %s %s --reason REASON`.",
            subject, member_text(cli, plan, "plan_id"), member_text(cli, plan, "current_stage_id"));
    if (json_object_get(plan, "remedies") != NULL || member_is(cli, plan, "condition", "doubted") ||
        member_is(cli, plan, "condition", "monitor_stopped"))
        return arena_printf(&cli->arena, "%s %s. %s", subject, member_text(cli, plan, "text"),
                            member_text(cli, plan, "detail"));
    const char *choice =
        json_is_true(json_object_get(plan, "undo_uninstalls"))
            ? "You can"
            : arena_printf(&cli->arena, "Take it back with `autonomy %s --reason REASON`, or",
                           release_say_undo(cli, plan));
    if (release_awaits_acceptance(cli, plan))
        return arena_printf(&cli->arena,
                            "%s waits: %s. %s accept that "
                            "with `autonomy rollout monitor acknowledge %s --reason REASON`.",
                            subject, waits, choice, member_text(cli, plan, "plan_id"));
    const bool names_hosts = strcmp(member_text(cli, plan, "condition"), "stuck") != 0;
    return arena_printf(&cli->arena,
                        "%s waits: %s (%s). %s %s pass the stage with `autonomy rollout monitor acknowledge "
                        "%s --reason REASON`.",
                        subject, waits, member_text(cli, json_object_get(plan, "guard"), "requests"),
                        names_hosts ? member_text(cli, plan, "detail") : "It continues if that changes.",
                        choice, member_text(cli, plan, "plan_id"));
}

void release_print_output(struct cli *cli, const json_t *plan)
{
    if (json_object_get(plan, "output") == NULL)
        return;
    fprintf(cli->out, "\n%s\n",
            printable(cli, voice_fill(cli, "The last lines of {subject} on {output_host}:", plan)));
    voice_quote(cli, member_text(cli, plan, "output"));
}

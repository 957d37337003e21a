#include "tools/autonomy/attention/service_status.h"

#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/cli/voice.h"

#define INDENT      3u
#define SICK_SHOWN  3u
#define LINES_SHOWN 3u

static const struct signal_words {
    const char *name, *label, *unit;
    double divisor;
} signal_words[] = {
    {"error_rate_bps", "errors", " %", 100},
    {"slow_rate_bps", "slow requests", " %", 100},
    {"error_bursts", "bursts of errors", "", 1},
    {"refused_rate_bps", "4xx answers", " %", 100},
    {"good_answers_per_minute", "good answers", "/min", 1},
    {"failing_neighbours", "failing neighbours", "", 1},
    {"latency_us", "latency", " ms", 1000},
    {"cpu_per_request_us", "CPU per request", " ms", 1000},
    {"memory_mb", "memory", " MB", 1},
    {"open_files", "open files", "", 1},
};

/* @return "": it is unknown */
static const char *say_amount(struct cli *cli, const char *lead, const json_t *value,
                              const struct signal_words *words)
{
    const double amount = json_number_value(value) / words->divisor;
    return json_is_number(value) ? arena_printf(&cli->arena, amount < 100 ? "%s %.3g%s" : "%s %.0f%s", lead,
                                                amount, words->unit)
                                 : "";
}

/* "; errors 28 % (baseline 0.3 %, limit 1.6 %)" */
static const char *say_signal(struct cli *cli, const json_t *signal)
{
    const json_t *value = json_object_get(signal, "value"), *baseline = json_object_get(signal, "baseline");
    const bool is_bad =
        member_is(cli, signal, "verdict", "suspect") || member_is(cli, signal, "verdict", "exceeded");
    for (size_t i = 0; i < sizeof signal_words / sizeof signal_words[0] && json_is_number(value); i++) {
        const struct signal_words *words = &signal_words[i];
        if (member_is(cli, signal, "name", words->name) && (i == 0 || is_bad || json_number_value(value) > 0))
            return arena_printf(
                &cli->arena, "; %s (%s%s)", say_amount(cli, words->label, value, words),
                json_is_number(baseline) ? say_amount(cli, "baseline", baseline, words) : "no baseline",
                is_bad ? say_amount(cli, ", limit", json_object_get(signal, "limit"), words) : "");
    }
    return "";
}

long long service_count_serving(const json_t *counts)
{
    return json_integer_value(json_object_get(counts, "serving")) -
           json_integer_value(json_object_get(counts, "failing"));
}

static void print_version(struct cli *cli, const json_t *version)
{
    const json_t *signals = json_object_get(version, "signals");
    const char *text = voice_fill(
        cli,
        arena_printf(&cli->arena,
                     "Version {version}: %lld of {hosts} serving[; errors aren't measured: {unmeasured}]",
                     service_count_serving(version)),
        version);
    for (size_t i = 0; i < json_array_size(signals); i++)
        text = arena_printf(&cli->arena, "%s%s", text, say_signal(cli, json_array_get(signals, i)));
    voice_print(cli, INDENT, text);
}

static const char *find_last_lines(const char *text)
{
    const char *at = text + strlen(text);
    for (uint32_t lines = 0; at > text && (at[-1] != '\n' || ++lines < LINES_SHOWN);)
        at--;
    return at;
}

/* The first host with any output speaks for the others, unless their last line differs. */
static void print_sick(struct cli *cli, const json_t *service)
{
    const json_t *sick = json_object_get(service, "sick");
    const char *quoted = "";
    if (json_array_size(sick) == 0)
        return;
    fputs("\nHosts to look at\n", cli->out);
    for (size_t i = 0; i < json_array_size(sick) && i < SICK_SHOWN; i++) {
        const json_t *host = json_array_get(sick, i);
        const char *output = member_text(cli, host, "output"), *last = strrchr(output, '\n');
        last = last != NULL ? last + 1 : output;
        voice_print(cli, INDENT, voice_fill(cli, "{host_id}[ on {version}]: {reason}", host));
        if (*last == '\0' || strcmp(last, quoted) == 0)
            continue;
        voice_quote(cli, *quoted == '\0' ? find_last_lines(output) : last);
        quoted = last;
    }
    if (json_array_size(sick) > SICK_SHOWN)
        voice_print(cli, INDENT, "... and others");
    if (member_is(cli, service, "output_hidden", "true"))
        voice_print(cli, INDENT,
                    voice_fill(cli, "Their output needs the right to roll out {artifact}.", service));
}

static void print_changes(struct cli *cli, const json_t *service)
{
    const json_t *changes = json_object_get(service, "changes");
    fputs(json_array_size(changes) > 0 ? "\nRecent changes\n"
                                       : "\nNo release began and no flag changed in the last day.\n",
          cli->out);
    for (size_t i = 0; i < json_array_size(changes); i++)
        voice_print(cli, INDENT, voice_fill(cli, "{at} {text}", json_array_get(changes, i)));
}

static void print_service(struct cli *cli, const json_t *service)
{
    const json_t *versions = json_object_get(service, "versions"),
                 *release = json_object_get(service, "release");
    const bool is_harmed =
        member_is(cli, service, "health", "down") || member_is(cli, service, "health", "degraded");
    voice_verdict(cli,
                  is_harmed                                      ? MARK_HARM
                  : member_is(cli, service, "health", "healthy") ? MARK_GOOD
                                                                 : MARK_UNKNOWN,
                  voice_fill(cli, "{artifact}[ for {scope}] {text}.", service));
    voice_print(cli, INDENT, member_text(cli, service, "doubt"));
    voice_print(cli, INDENT, voice_fill(cli, "[{suspect.text}]", service));
    if (member_is(cli, service, "shared_cause", "true"))
        voice_print(cli, INDENT, "No change is suspect: hosts without it fail too. Check what they share.");
    fputc('\n', cli->out);
    for (size_t i = 0; i < json_array_size(versions); i++)
        print_version(cli, json_array_get(versions, i));
    if (!member_is(cli, release, "condition", "completed") &&
        !member_is(cli, release, "condition", "workers_down"))
        voice_print(cli, INDENT,
                    voice_fill(cli,
                               cli->for_people ? "[Release {plan_id}: {subject} {text}.][ {detail}]"
                                               : "[Rollout {plan_id}: {subject} {text}.][ {detail}]",
                               release));
    print_sick(cli, service);
    print_changes(cli, service);
    (void)fflush(cli->out);
    if (json_is_object(json_object_get(service, "next")))
        hint_say(cli, "%s", printable(cli, voice_fill(cli, "{next.purpose}: {next.command}", service)));
    hint_list(cli, json_object_get(service, "remedies"));
}

void service_status_print(struct cli *cli, const json_t *service)
{
    const json_t *environments = json_object_get(service, "environments");
    if (json_array_size(environments) == 0)
        print_service(cli, service);
    for (size_t i = 0; i < json_array_size(environments); i++) {
        fputs(i > 0 ? "\n" : "", cli->out);
        print_service(cli, json_array_get(environments, i));
    }
}

void service_status_print_host(struct cli *cli, const json_t *host)
{
    const json_t *artifacts = json_object_get(host, "artifacts");
    for (size_t i = 0; i < json_array_size(artifacts); i++) {
        const json_t *row = json_array_get(artifacts, i), *status = json_object_get(row, "status");
        if (!member_is(cli, status, "health", "unhealthy") && !member_is(cli, status, "health", "crashing"))
            continue;
        const char *name = member_text(cli, row, "name"),
                   *path =
                       arena_printf(&cli->arena, "/v1/services/%s?consistency=stale", cli_escape(cli, name));
        json_t *service = voice_read(cli, cli_query(cli, path, "host", member_text(cli, host, "host_id")));
        const json_t *sick = json_array_get(json_object_get(service, "sick"), 0);
        if (service != NULL)
            voice_verdict(cli, sick != NULL ? MARK_HARM : MARK_GOOD,
                          arena_printf(&cli->arena, "%s: %s", name,
                                       sick != NULL ? voice_fill(cli, "{reason}[\n{output}]", sick)
                                                    : "its worker has recovered"));
        json_decref(service);
    }
}

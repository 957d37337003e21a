#include "node/http/argument.h"

#include <string.h>

#include "base/check.h"
#include "base/log_question.h"
#include "fsm/attention/charts.h"
#include "fsm/rollout/commands/retention.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/trail/audit_view.h"
#include "fsm/trail/changes_view.h"
#include "fsm/view.h"
#include "node/http/request.h"
#include "node/http/stream.h"

#define TEN_YEARS_S 315360000u

static const char *format_word(uint32_t position)
{
    return position < AUDIT_FORMAT_COUNT ? audit_format_name((enum audit_format)position) : NULL;
}

static const char *tile_word(uint32_t position)
{
    return position < TILE_COUNT ? tile_names[position] : NULL;
}

#define HOST_LABELS(route)                                                                                   \
    {.name = "labels",                                                                                       \
     .path = (route),                                                                                        \
     .type = ARGUMENT_TEXT,                                                                                  \
     .help = "KEY=VALUE,...: only hosts with all of these"}

static const struct argument arguments[] = {
    /* of every route, by its kind */
    {.name = "timeout",
     .type = ARGUMENT_DURATION,
     .min = 1,
     .max = TIMEOUT_MAX_MS,
     .help = "how long to wait for an outcome; api.write_timeout without it, or the header "
             "X-Autonomy-Timeout-Ms"},
    {.name = "consistency",
     .type = ARGUMENT_WORD,
     .words = {"linearizable", "stale"},
     .otherwise = "linearizable",
     .help = "stale: at once, from what this node has applied; X-Autonomy-Age-Ms says how old that may be"},
    {.name = "index",
     .type = ARGUMENT_NUMBER,
     .max = INT64_MAX,
     .help = "with wait: answer when something newer than this index is applied"},
    {.name = "wait",
     .type = ARGUMENT_DURATION,
     .min = 1,
     .max = TIMEOUT_MAX_MS,
     .help = "with index: how long; then what there is is answered"},

    /* between nodes */
    {.name = "digest_from",
     .type = ARGUMENT_NUMBER,
     .max = INT64_MAX,
     .otherwise = "0",
     .help = "tell digests of the state between this index and digest_to"},
    {.name = "digest_to", .type = ARGUMENT_NUMBER, .max = INT64_MAX, .otherwise = "0"},
    {.name = "bytes", .type = ARGUMENT_NUMBER, .max = 1ull << 50, .help = "of the whole file"},
    {.name = "offset",
     .type = ARGUMENT_NUMBER,
     .max = 1ull << 50,
     .otherwise = "0",
     .help = "where the chunk begins"},
    {.name = "prefetch",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "the host has no offer yet; 503 while other transfers need the node"},
    {.name = "again",
     .type = ARGUMENT_TEXT,
     .help = "the id of a checkpoint that is to be gone on with; when it isn't there any more, a new one is "
             "made"},

    {.name = "ticket",
     .type = ARGUMENT_TEXT,
     .help = "instead of a header: POST /v1/events/ticket gives one"},
    {.name = "host",
     .type = ARGUMENT_TEXT,
     .help = "instead of the header Autonomy-Host: the host that the program runs on"},
    {.name = "host",
     .path = "/v1/services/{artifact}",
     .type = ARGUMENT_TEXT,
     .help = "list only this host under `sick`"},
    {.name = "host",
     .path = "/v1/kill-switches/{name}/reach",
     .type = ARGUMENT_TEXT,
     .help = "leave out all other hosts"},

    /* of lists */
    {.name = "limit", .type = ARGUMENT_NUMBER, .min = 1, .max = PAGE_LIMIT_MAX, .otherwise = "100"},
    {.name = "limit",
     .path = "/v1/audit",
     .type = ARGUMENT_NUMBER,
     .max = PAGE_LIMIT_MAX,
     .otherwise = "100",
     .help = "0: the largest page"},
    {.name = "limit",
     .path = "/v1/audit/verify",
     .type = ARGUMENT_NUMBER,
     .max = INT64_MAX,
     .otherwise = "0",
     .help = "check so many records, and say where to go on; 0: all of them"},
    {.name = "cursor",
     .type = ARGUMENT_TEXT,
     .max = 1024,
     .help = "next_cursor of the page before, of the same query"},
    {.name = "troubled",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help =
         "only hosts that are silent, or on which something has failed, keeps ending or has changed files"},
    {.name = "phase", .type = ARGUMENT_WORD, .of = &plan_schema, .field = "phase"},
    {.name = "state", .type = ARGUMENT_WORD, .of = &plan_node_schema, .field = "state"},
    {.name = "state", .path = "/v1/incidents", .type = ARGUMENT_WORD, .words = {"open", "closed"}},

    {.name = "flagConfigEtag", .type = ARGUMENT_TEXT, .help = "of the event that the client asks again for"},
    {.name = "flagConfigLastModified", .type = ARGUMENT_TEXT, .help = "likewise"},

    /* of one route */
    {.name = "pause",
     .path = "/v1/hosts/{host_id}/sync",
     .type = ARGUMENT_DURATION,
     .max = TIMEOUT_MAX_MS,
     .otherwise = "0s",
     .help =
         "what is left of sync_after_ms: for this long, only a kill switch or a new rollback is answered"},
    {.name = "wait",
     .path = "/v1/hosts/{host_id}/sync",
     .type = ARGUMENT_DURATION,
     .max = TIMEOUT_MAX_MS,
     .otherwise = "0s",
     .help = "answer when there is something to change, and at the latest after this"},
    {.name = "wait",
     .path = "/v1/hosts/{host_id}/stops",
     .type = ARGUMENT_DURATION,
     .max = TIMEOUT_MAX_MS,
     .otherwise = "0s",
     .help = "answer when a tag changes, and at the latest after this"},
    {.name = "publish",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "publish the plan in the same command"},
    {.name = "despite_dispute",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "an operator has chosen this state, although it is disputed"},
    {.name = "despite_differences",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "the hosts follow this cluster, even if that changes their flags"},
    {.name = "dry_run",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "check everything and say what it would do; nothing is changed"},
    {.name = "version",
     .type = ARGUMENT_TEXT,
     .help = "to take back; without it the one that most hosts run"},
    {.name = "to", .type = ARGUMENT_TEXT, .max = NAME_BYTES_MAX, .help = "the version to return to"},
    {.name = "labels",
     .type = ARGUMENT_TEXT,
     .help = "KEY=VALUE,...: only plans for hosts with all of these"},
    {.name = "labels",
     .path = "/v1/artifacts/{artifact}/policy",
     .type = ARGUMENT_TEXT,
     .help = "KEY=VALUE,...: the release's scope; all hosts when absent"},
    {.name = "labels",
     .path = "/v1/services/{artifact}",
     .type = ARGUMENT_TEXT,
     .help = "KEY=VALUE,...: only hosts and releases with all of these"},
    HOST_LABELS("/v1/hosts"),
    HOST_LABELS("/v1/fleet/status"),
    {.name = "contains",
     .type = ARGUMENT_TEXT,
     .max = 2048,
     .help = "part of any text in a host's row, in any case; KEY=VALUE matches a label or a member exactly"},
    {.name = "restart_id",
     .type = ARGUMENT_TEXT,
     .help =
         "which one; by default the one that runs, or else the newest that has stopped, or else the newest"},
    {.name = "scope",
     .type = ARGUMENT_TEXT,
     .help = "KEY=VALUE: the label of one environment, or the labels of a scope of settings"},
    {.name = "names",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "name all hosts that ask this node"},
    {.name = "fleet",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "also ask the other nodes, and add up their answers"},
    {.name = "hosts", .type = ARGUMENT_TEXT, .help = "required: up to 32 names, separated by commas"},
    {.name = "question",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "required: a new id; repeat it until the hosts have answered"},
    {.name = "lines", .type = ARGUMENT_NUMBER, .min = 1, .max = LOG_LINES_MAX, .otherwise = "20"},
    {.name = "run_id",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "of a one-off command, whose lines are wanted in place of the worker's"},
    {.name = "previous",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "of the worker that was stopped last"},
    {.name = "asked_ms",
     .type = ARGUMENT_NUMBER,
     .max = INT64_MAX,
     .help = "asks one host, or those of an ended plan, whose `outcome` is then good only on answers from "
             "the last so "
             "many milliseconds; begin with 0, and repeat with the time since then. A stale read ignores it"},
    {.name = "nodes",
     .type = ARGUMENT_YES_NO,
     .otherwise = "true",
     .help = "false: the list of the plan's hosts stays empty"},
    {.name = "find", .type = ARGUMENT_TEXT, .max = NAME_BYTES_MAX, .help = "part of the name, in any case"},
    {.name = "find",
     .path = "/v1/fleet",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "part of a host's name, label or version, in any case"},
    {.name = "find",
     .path = "/v1/audit",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "part of the sentence or the actor, in any case. A page searches 20,000 records, so it may be "
             "empty and have a next one"},
    {.name = "artifact", .type = ARGUMENT_TEXT, .max = NAME_BYTES_MAX},
    {.name = "artifact",
     .path = "/v1/fleet/adoption",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "`kept` has only this artifact"},
    {.name = "version",
     .path = "/v1/fleet",
     .type = ARGUMENT_TEXT,
     .max = NAME_BYTES_MAX,
     .help = "that a host runs"},
    {.name = "label", .type = ARGUMENT_TEXT, .max = 2048, .help = "KEY=VALUE,..."},
    {.name = "state", .path = "/v1/fleet", .type = ARGUMENT_WORD, .word = tile_word},
    {.name = "since", .type = ARGUMENT_TIME, .help = "an hour ago when absent"},
    {.name = "threshold_seconds",
     .type = ARGUMENT_NUMBER,
     .max = TEN_YEARS_S,
     .otherwise = "3600",
     .help = "how long a plan must not have moved"},
    {.name = "category", .type = ARGUMENT_WORD, .of = &audit_schema, .field = "category"},
    {.name = "event_type",
     .type = ARGUMENT_TEXT,
     .help = "a comma list of event names: rollout.recovered,flags.set"},
    {.name = "text",
     .type = ARGUMENT_YES_NO,
     .otherwise = "false",
     .help = "add a sentence for people to each record"},
    {.name = "limit",
     .path = "/v1/changes",
     .type = ARGUMENT_NUMBER,
     .min = 1,
     .max = CHANGES_LIMIT_MAX,
     .otherwise = "8"},
    {.name = "actor", .type = ARGUMENT_TEXT},
    {.name = "outcome", .type = ARGUMENT_WORD, .of = &audit_schema, .field = "outcome"},
    {.name = "source", .type = ARGUMENT_WORD, .of = &audit_schema, .field = "source"},
    {.name = "resource",
     .type = ARGUMENT_TEXT,
     .help = "what was acted on: PLAN (and its stages), PLAN/STAGE, a flag's key"},
    {.name = "start_time", .type = ARGUMENT_TIME, .help = "this moment and later"},
    {.name = "end_time",
     .type = ARGUMENT_TIME,
     .help = "this moment and earlier; a time without a fraction: its whole second"},
    {.name = "before_seq",
     .type = ARGUMENT_NUMBER,
     .min = 1,
     .max = INT64_MAX,
     .help = "records before this one; exactly one of the three is given"},
    {.name = "before", .type = ARGUMENT_TIME, .help = "records of before that time"},
    {.name = "keep_days",
     .type = ARGUMENT_NUMBER,
     .min = 1,
     .max = AUDIT_KEEP_DAYS_MAX,
     .help = "records older than so many days"},
    {.name = "keep_seconds",
     .type = ARGUMENT_NUMBER,
     .min = 1,
     .max = RETENTION_SECONDS_MAX,
     .help = "count as if this were the retention"},
    {.name = "order",
     .type = ARGUMENT_WORD,
     .words = {"desc", "asc"},
     .otherwise = "desc",
     .help = "desc: newest first"},
    {.name = "format", .type = ARGUMENT_WORD, .word = format_word, .otherwise = "json"},
    {.name = "expected_version",
     .type = ARGUMENT_NUMBER,
     .min = 1,
     .max = INT64_MAX,
     .help = "refused when the flag has another"},
    {.name = "reason",
     .type = ARGUMENT_TEXT,
     .max = REASON_BYTES_MAX,
     .help = "instead of a body, which some proxies drop from a DELETE"},
    {.name = "category",
     .path = "/v1/events",
     .type = ARGUMENT_WORDS,
     .of = &audit_schema,
     .field = "category",
     .max = STREAM_CATEGORY_TEXT_MAX},
    {.name = "event_type",
     .path = "/v1/events",
     .type = ARGUMENT_TEXT,
     .max = STREAM_EVENT_TYPE_BYTES,
     .help = "a comma list of event names"},
    {.name = "status",
     .path = "/v1/events",
     .type = ARGUMENT_WORD,
     .words = {"false", "true", "only"},
     .otherwise = "false",
     .help = "send `status` events too, or only those"},
    {.name = "last_event_id",
     .type = ARGUMENT_NUMBER,
     .max = INT64_MAX,
     .help = "go on after this record (its seq); 0: from the first; the header Last-Event-ID wins"},
};
#define ARGUMENT_COUNT (sizeof arguments / sizeof arguments[0])

const struct argument *argument_find(const struct route *route, const char *name)
{
    const struct argument *found = NULL;
    for (size_t i = 0; i < ARGUMENT_COUNT; i++) {
        if (arguments[i].name[0] != name[0] || strcmp(arguments[i].name, name) != 0)
            continue;
        if (arguments[i].path != NULL && strcmp(arguments[i].path, route->path) == 0)
            return &arguments[i];
        if (arguments[i].path == NULL)
            found = &arguments[i];
    }
    return found;
}

const char *argument_word(const struct argument *self, uint32_t position)
{
    if (self->word != NULL)
        return self->word(position);
    if (self->of == NULL)
        return position < ARGUMENT_WORDS_MAX ? self->words[position] : NULL;
    const struct field *field = schema_field(self->of, self->field);
    CHECK(field != NULL, "argument %s: %s has no field %s", self->name, self->of->name, self->field);
    return position < field->names_count ? field->names[position] : NULL;
}

const char *argument_next(struct argument_walk *walk)
{
    if (walk->at == NULL)
        walk->at = route_kind_arguments(walk->route->kind);
    walk->at += strspn(walk->at, " ");
    if (*walk->at == '\0' && !walk->own) {
        walk->own = true;
        walk->at = walk->route->query != NULL ? walk->route->query : "";
    }
    const size_t length = strcspn(walk->at, " ");
    if (length == 0)
        return NULL;
    CHECK(length < sizeof(walk->name), "an argument with a name of %zu bytes", length);
    memcpy(walk->name, walk->at, length);
    walk->name[length] = '\0';
    walk->at += length;
    return walk->name;
}

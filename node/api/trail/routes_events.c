/* GET /v1/events: what a stream's request asks for; the stream itself is stream.c's. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/crypto/authority.h"
#include "fsm/trail/record_text.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/status.h"
#include "node/http/stream.h"

/* Fuzzed by: route */

/* Where to go on: a browser that connects again says so in the header, whatever its URL said the first time.
 */
static enum error_code read_after(struct request *request, uint64_t *out, struct error *error)
{
    const char *header = request_header(request, "Last-Event-ID");
    *out = UINT64_MAX;
    if (header != NULL && header[0] != '\0') {
        if (!parse_u64(header, INT64_MAX, out))
            return error_set(error, ERROR_INVALID, "Last-Event-ID: not the id of an event");
        return ERROR_OK;
    }
    return query_u64(request, "last_event_id", out, error);
}

/* Unknown event names are taken: a client's list may have those of other releases. */
static enum error_code read_filter(struct request *request, struct stream_filter *out, struct error *error)
{
    const char *categories = request_query(request, "category");
    out->event_types = request_query(request, "event_type");
    if (out->event_types != NULL && out->event_types[0] == '\0')
        out->event_types = NULL;
    uint32_t types = 1;
    for (const char *at = out->event_types; at != NULL && *at != '\0'; at++)
        types += *at == ',' ? 1 : 0;
    if (types > STREAM_TYPES_MAX ||
        (out->event_types != NULL && strlen(out->event_types) > STREAM_EVENT_TYPE_BYTES))
        return error_set(error, ERROR_INVALID, "event_type: at most %u names, %u bytes", STREAM_TYPES_MAX,
                         STREAM_EVENT_TYPE_BYTES);
    if (categories == NULL || categories[0] == '\0')
        return ERROR_OK;
    if (strlen(categories) > STREAM_CATEGORY_TEXT_MAX)
        return error_set(error, ERROR_INVALID, "category: at most %u bytes", STREAM_CATEGORY_TEXT_MAX);
    return stream_categories(categories, &out->categories, error);
}

struct events_question {
    struct stream_filter filter;
    uint64_t after;
    bool confirmed; /* this node is up to date */
};

static void open_events(struct request *request, struct events_question *question);

static void on_confirmed(struct request *request)
{
    struct events_question question = *(const struct events_question *)request->parsed;
    question.confirmed = true;
    if (request->outcome.error == ERROR_OK)
        open_events(request, &question);
    else
        problem_answer(request, 503, "unavailable",
                       "this node doesn't have record %" PRIu64 ", and can't tell whether it is behind: %s",
                       question.after, request->outcome.message);
}

/* Until its note is on record (node/backup/restore.h), the trail has only earlier restores. */
static bool restore_is_untold(struct request *request)
{
    const char *folder = status_take(request)->data_dir;
    return folder != NULL && access(arena_printf(&request->arena, "%s/restored", folder), F_OK) == 0;
}

/* A restore begins another history under the same numbers. Its reader is known by the cluster that it names; one that
 * names none, by an id that the cluster hasn't reached. */
static void open_events(struct request *request, struct events_question *question)
{
    struct error error = {0};
    uint64_t last = 0;
    const char *theirs = request_header(request, EVENTS_CLUSTER),
               *ours = status_take(request)->consensus.cluster_id;
    struct stream_hub *hub = server_streams(request->server);
    if (stream_hub_newest(hub, &last, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    question->filter.strayed = question->after != UINT64_MAX &&
                               (theirs != NULL ? strcmp(theirs, ours) != 0 : question->after > last);
    if (question->filter.strayed && theirs == NULL && !question->confirmed) {
        request->parsed = question;
        request_confirm(request, on_confirmed);
    } else if (question->filter.strayed &&
               (restore_is_untold(request) || (theirs != NULL && !stream_hub_knows_restore(hub)))) {
        problem_answer(request, 503, "unavailable",
                       "your id is one of another cluster, and no restore is on record here yet; retry, or "
                       "begin without an id");
    } else if (stream_open(hub, request, &question->filter, question->after, &error) == ERROR_OK) {
        answer_header(request, EVENTS_CLUSTER, ours);
    } else {
        problem_error(request, &error);
    }
}

static void events_stream(struct request *request)
{
    struct error error = {0};
    struct events_question *question = arena_new(&request->arena, sizeof *question);
    *question = (struct events_question){0};
    (void)request_query(request, "ticket"); /* access_check() has read it */
    if (read_after(request, &question->after, &error) != ERROR_OK ||
        read_filter(request, &question->filter, &error) != ERROR_OK ||
        query_word(request, "status", &question->filter.status, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    if (question->filter.status == STREAM_STATUS_ONLY)
        question->after = UINT64_MAX; /* it has no records to resume */
    open_events(request, question);
}

#define TICKET_S 60u /* from the page that asks for it to the stream that uses it */

/* A browser can't send a header with an event stream, and URLs end up in logs. So it gets one that is good for a
 * minute, and for this only. */
static void events_ticket(struct request *request)
{
    struct error error = {0};
    char ticket[AUTHORITY_PERMIT_BYTES], until[TIME_TEXT_BYTES];
    if (proof_check(request, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    time_format((service_wall_ms(request->service) / 1000 + TICKET_S) * 1000, until);
    access_ticket(request, TICKET_S, ticket);
    answer_json(request, 200, json_pack("{s:s, s:s}", "expires_at", until, "ticket", ticket));
}

const struct route events_routes[] = {
    ACT("POST", "/v1/events/ticket", events_ticket, .permission = PERMISSION_READ_AUDIT,
        .id = "get_events_ticket",
        .about = "A ticket for GET /v1/events, valid for a minute: for browsers, which can't send a header "
                 "with that request.",
        ANSWERS(&ticket_shape)),
    LOCAL("/v1/events", events_stream, .query = "category event_type last_event_id status ticket",
          .permission = PERMISSION_READ_AUDIT, .wake_dismissed = stream_wake_dismissed, .id = "follow_events",
          .about = "Every audit record as this node applies it, as an endless stream of server-sent events.",
          .content = EVENTS_CONTENT_TYPE, ANSWERS(&record_shape, &stream_status_shape)),
    {0},
};

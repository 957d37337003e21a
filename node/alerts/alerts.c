#include "node/alerts/alerts.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/result.h"
#include "fsm/trail/alert.h"
#include "node/alerts/delivery.h"
#include "node/alerts/event.h"
#include "node/alerts/lookout.h"
#include "node/alerts/lost.h"
#include "node/client/outside.h"
#include "node/monitor/readings.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define TIMEOUT_MS   10000u
#define TEST_MS      25000u /* so long a test waits: it says what comes too late */
#define TESTS_MAX    16u
#define TEST_ARENA   (8u << 20)
#define ANSWER_BYTES 200u /* of what a target says to a test */

struct errand { /* what a courier carries */
    struct alerts *owner;
    struct outside_post *post; /* NULL: nothing */
};

/** A client that loses patience asks another node under the same request id: then the answer is kept for it. */
struct test {
    struct alerts *owner; /* NULL: this place is free */
    uint64_t began_ms;
    char request_id[REQUEST_ID_BYTES_MAX + 1];
    char name[NAME_BYTES_MAX + 1];
    char hidden[ALERT_URL_BYTES_MAX + 1]; /* the URL's path */
    char secret[ALERT_SECRET_BYTES_MAX + 1];
    json_t *answer; /* NULL: it has yet to come */
};

struct alerts {
    struct service *service;
    struct readings *readings;
    struct outside *outside;
    struct lost *lost;
    struct lookout *lookout;
    struct delivery *delivery; /* while this node leads; else NULL */
    uint64_t term;             /* in which it does */
    struct errand errands[ALERT_TARGETS_MAX];
    struct test tests[TESTS_MAX];
};

/* --- what delivery.h asks for --- */

static void look(struct alerts *self);

static void on_answer(void *context, const struct outside_answer *answer)
{
    struct errand *errand = context;
    struct alerts *self = errand->owner;
    const struct delivery_answer said = {
        .status = answer->status, .retry_after_ms = answer->retry_after_ms, .detail = answer->detail};
    errand->post = NULL;
    delivery_answered(self->delivery, (uint32_t)(errand - self->errands), &said,
                      clock_now_ms(&self->service->clock));
    if (!self->service->stopping && !self->service->consensus_closed)
        look(self); /* the next one needn't wait for a turn */
}

static bool post(void *context, uint32_t courier, const struct delivery_letter *letter)
{
    struct alerts *self = context;
    struct errand *errand = &self->errands[courier];
    errand->owner = self;
    errand->post = event_post(self->outside, letter->target, letter->id, letter->body,
                              &(struct event_wait){TIMEOUT_MS, on_answer, errand});
    return errand->post != NULL;
}

static void forget(void *context, uint32_t courier)
{
    struct alerts *self = context;
    outside_forget(self->errands[courier].post);
    self->errands[courier].post = NULL;
}

static const char *find_output(void *context, const char *host, const char *artifact)
{
    const struct alerts *self = context;
    const struct kept_reading *kept = readings_find(self->readings, host, artifact);
    return kept != NULL && kept->output[0] != '\0' ? kept->output : NULL;
}

struct proposal { /* it may outlive the time in which this node leads */
    struct alerts *owner;
    uint64_t term;
};

static void on_committed(void *context, const struct outcome *outcome)
{
    struct proposal *proposal = context;
    struct alerts *self = proposal->owner;
    if (self->delivery && self->term == proposal->term)
        delivery_committed(self->delivery, outcome->error == ERROR_OK && result_succeeded(outcome->code),
                           clock_now_ms(&self->service->clock));
    free(proposal);
}

static void commit(void *context, const struct alert_progresses *body)
{
    struct alerts *self = context;
    struct proposal *proposal = memory_zero(1, sizeof *proposal);
    *proposal = (struct proposal){self, self->term};
    change_by_node(self->service, OWN_COMMAND(alert_progress_command, *body), "", on_committed, proposal);
}

/* --- a test --- */

static const char *name_of(const struct operation *operation)
{
    const char *name = json_string_value(json_object_get(operation->body, "name"));
    return name ? name : "";
}

/** @return NULL: nobody has asked for it yet */
static struct test *test_of(const struct operation *operation)
{
    struct alerts *self = operation_room(operation);
    for (uint32_t i = 0; i < TESTS_MAX; i++)
        if (self->tests[i].owner && strcmp(self->tests[i].request_id, operation->request_id) == 0 &&
            strcmp(self->tests[i].name, name_of(operation)) == 0)
            return &self->tests[i];
    return NULL;
}

/** @return the oldest that has ended; NULL: all are under way */
static struct test *free_test(struct alerts *self)
{
    struct test *found = NULL;
    for (uint32_t i = 0; i < TESTS_MAX; i++) {
        struct test *test = &self->tests[i];
        if ((test->owner == NULL || test->answer) && (!found || test->began_ms < found->began_ms))
            found = test;
    }
    return found;
}

static bool reveals(const struct bytes *text, const char *secret)
{
    return strlen(secret) > 1 && strstr((const char *)text->data, secret) != NULL;
}

/** What a target said, unless it repeats what nobody is to see. */
static void quote(const struct test *test, const struct outside_answer *answer, char out[ANSWER_BYTES + 1])
{
    const size_t length = answer->body.bytes < ANSWER_BYTES ? answer->body.bytes : ANSWER_BYTES;
    out[0] = '\0';
    if (answer->status < 300 || length == 0)
        return;
    SCOPED_BYTES(whole, 0);
    bytes_append(&whole, answer->body.data, answer->body.bytes);
    bytes_append(&whole, "", 1);
    if (!reveals(&whole, test->hidden) && !reveals(&whole, test->secret)) {
        memcpy(out, answer->body.data, length);
        out[length] = '\0';
        utf8_mend(out);
        text_disarm(out);
    }
}

/** Ends the test: whoever asks for it, also a second time, is answered from here. */
static void on_tested(void *context, const struct outside_answer *answer)
{
    struct test *test = context;
    const uint64_t took_ms = clock_now_ms(&test->owner->service->clock) - test->began_ms;
    const bool taken = answer->status >= 200 && answer->status<300, late = took_ms> TIMEOUT_MS;
    char said[ANSWER_BYTES + 1];
    quote(test, answer, said);
    test->answer = json_pack("{s:s, s:b, s:I, s:s, s:I}", "name", test->name, "delivered", taken && !late,
                             "status", (json_int_t)answer->status, "detail",
                             answer->status == 0 ? answer->detail
                             : taken && late ? "alerts wait 10 seconds for an answer, and are then sent again"
                                             : said,
                             "took_ms", (json_int_t)took_ms);
}

static void answer_tested(struct operation *operation)
{
    const struct test *test = test_of(operation);
    if (test && test->answer)
        operation_answer(operation, 200, json_incref(test->answer));
}

static const struct operation_step test_steps[] = {{.name = "waiting for the target", .poll = answer_tested}};

static void send_test(struct operation *operation, const struct alert_target *target, struct view *view,
                      struct arena *arena)
{
    struct alerts *self = operation_room(operation);
    const struct service *service = self->service;
    struct test *test = free_test(self);
    char id[EVENT_ID_BYTES];
    const char *host = strstr(target->url, "//") + 2;
    snprintf(id, sizeof id, "test-%.40s", operation->request_id);
    const struct event event = {.id = id,
                                .type = "autonomy.alerts.test",
                                .severity = "info",
                                .subject = target->name,
                                .text = "This is a test. Alerts of the cluster arrive here.",
                                .link = event_link(view, NULL, arena),
                                .time_ms = clock_wall_ms(&service->clock)};
    SCOPED_BYTES(body, 0);
    event_write(&event, target, view, service->now.cluster_id, &body);
    if (!test || !event_post(self->outside, target, id, bytes_span(&body),
                             &(struct event_wait){TEST_MS, on_tested, test})) {
        operation_refuse(operation, 503, "busy", "too many alerts are on their way; retry later");
    } else {
        json_decref(test->answer);
        *test = (struct test){.owner = self, .began_ms = clock_now_ms(&service->clock)};
        snprintf(test->request_id, sizeof test->request_id, "%s", operation->request_id);
        snprintf(test->name, sizeof test->name, "%s", target->name);
        snprintf(test->hidden, sizeof test->hidden, "%s", host + strcspn(host, "/?"));
        snprintf(test->secret, sizeof test->secret, "%s", target->secret ? target->secret : "");
        operation_begin(operation, test_steps);
    }
}

void alert_test_run(struct operation *operation)
{
    const struct alerts *self = operation_room(operation);
    if (self->service->copy) {
        operation_refuse(operation, 409, "conflict", "%s", SERVICE_COPY);
        return;
    }
    if (test_of(operation)) { /* it was asked for again, and is sent once */
        operation_begin(operation, test_steps);
        return;
    }
    const char *name = name_of(operation);
    SCOPED_ARENA(arena, TEST_ARENA);
    struct alert_target *targets = arena_new(&arena, ALERT_TARGETS_MAX * sizeof *targets), *found = NULL;
    struct view *view = state_view(self->service->state);
    const uint32_t count = alert_targets(view_reader(view), &arena, targets);
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(targets[i].name, name) == 0)
            found = &targets[i];
    if (found && alert_target_open(view, found, &arena))
        send_test(operation, found, view, &arena);
    else if (found)
        operation_refuse(operation, 409, "conflict", "alert target %s: " ALERT_UNREADABLE, name);
    else
        operation_refuse(operation, 404, "alert_target_not_found", "there is no alert target \"%.128s\"",
                         name);
    state_view_close(self->service->state, view);
}

/* --- turns --- */

static void look(struct alerts *self)
{
    struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (!delivery_is_due(self->delivery, service->applied_index, now_ms))
        return;
    struct view *view = state_view(service->state);
    delivery_turn(self->delivery, view, service->now.cluster_id, now_ms, clock_wall_ms(&service->clock));
    state_view_close(service->state, view);
}

static void lead(struct alerts *self, bool leads_now)
{
    const struct delivery_ports ports = {
        .post = post, .forget = forget, .commit = commit, .find_output = find_output, .context = self};
    if (self->delivery && (!leads_now || self->term != self->service->now.term)) {
        delivery_close(self->delivery);
        self->delivery = NULL;
    }
    if (leads_now && !self->delivery) {
        self->delivery = delivery_open(&ports);
        self->term = self->service->now.term;
    }
}

void alerts_turn(struct alerts *self)
{
    const struct service *service = self->service;
    const bool serves = service->joined && !service->copy && !service->stopping && !service->consensus_closed;
    lead(self, serves && leads(service));
    if (self->delivery) {
        look(self);
        lookout_turn(self->lookout);
    }
    if (serves)
        lost_turn(self->lost);
}

uint32_t alerts_failing(const struct alerts *self)
{
    return self && self->delivery ? delivery_failing(self->delivery) : 0;
}

struct alerts *alerts_open(struct service *service, struct readings *readings)
{
    struct alerts *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->readings = readings;
    self->outside =
        outside_open(service->loop, service->config->outside_proxy, service->config->outside_no_proxy);
    self->lost = lost_open(service, self->outside);
    self->lookout = lookout_open(service);
    return self;
}

void alerts_close(struct alerts *self)
{
    if (!self)
        return;
    delivery_close(self->delivery);
    outside_close(self->outside);
    lost_close(self->lost);
    lookout_close(self->lookout);
    for (uint32_t i = 0; i < TESTS_MAX; i++)
        json_decref(self->tests[i].answer);
    free(self);
}

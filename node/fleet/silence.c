#include "node/fleet/silence.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "fsm/attention/pulses.h"
#include "fsm/fleet/host_leave.h"
#include "fsm/result.h"
#include "node/client/client.h"
#include "node/fleet/batch.h"
#include "node/fleet/hosts.h"
#include "node/requests/bulletin.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: a body that node/http/flow.c has taken by its table */

#define TELL_WAIT_MS    10000u
#define TELL_BYTES      (512u * 1024u) /* of names in one message */
#define NAME_HEAD_BYTES 2u             /* of a packed text */
#define LOAD_HOSTS      1000u          /* that a new leader reads of the state in one turn */
#define COUNT_MS        1000u          /* between two looks at the listening clock */
#define STALL_MS        5000u          /* a longer gap between them means that this node was stalled */
#define HOST_BYTES      (16u << 20)    /* of memory for one host's record */

struct silence {
    struct service *service;
    struct hosts *hosts;
    uint64_t term, led_ms;           /* since when this node has been leading in that term */
    char loaded[NAME_BYTES_MAX + 1]; /* up to this host, whoever is on record counts as heard */
    bool loading, proposing;
    uint64_t tell_ms, told_ms;   /* the next messages are due, and what they tell begins */
    json_t *untold;              /* names that the messages of this time have yet to tell */
    uint64_t look_ms, before_ms; /* the next look; whoever wasn't heard since then is silent: */
    json_t *silent;              /* names, in the command on its way */
    struct batch batch;
    uint64_t pulses_ms;             /* of the pulses that were last searched for overdue hosts */
    uint64_t listened_ms;           /* that the listening clock lacks */
    uint64_t counted_ms;            /* up to then */
    bool forgetting, has_forgotten; /* host.forget is on its way; it may have left work */
    struct client_call *call;
    struct teller {
        uint64_t node_id, told_ms;
    } tellers[NODES_MAX];
    uint32_t teller_count;
};

/* Between two messages to the leader, and two looks at everybody. */
static uint64_t tell_ms(const struct silence *self)
{
    return self->service->config->fleet_stale_after_ms / 3;
}

/* After an election, and after a member was lost. */
static uint64_t grace_ms(const struct silence *self)
{
    return 5 * self->service->config->fleet_stale_after_ms;
}

/* --- the others tell the leader --- */

static void tell_all_again(struct silence *self)
{
    self->told_ms = 0;
    json_array_clear(self->untold);
}

static void on_told(void *context, const struct client_answer *answer)
{
    struct silence *self = context;
    self->call = NULL;
    if (answer->error != ERROR_OK || answer->status != 200)
        tell_all_again(self);
    else if (json_array_size(self->untold) > 0)
        agenda_add(&self->service->agenda, AGENDA_NOW);
}

static bool add_heard(void *context, const struct host_heard *host)
{
    const struct silence *self = context;
    if (host->here && host->heard_ms >= self->told_ms)
        json_array_append_new(self->untold, json_string(host->host_id));
    return true;
}

static json_t *take_some(json_t *untold)
{
    json_t *names = json_array();
    size_t bytes = 0;
    for (size_t left = json_array_size(untold);
         left > 0 && json_array_size(names) < HOSTS_HEARD_MAX && bytes < TELL_BYTES; left--) {
        bytes += json_string_length(json_array_get(untold, left - 1));
        json_array_append(names, json_array_get(untold, left - 1));
        json_array_remove(untold, left - 1);
    }
    return names;
}

static void tell(struct silence *self, uint64_t now_ms)
{
    const struct service *service = self->service;
    const char *url = leader_elsewhere(service);
    struct error error = {0};
    char node_id[24];
    if (url == NULL || self->call != NULL || (json_array_size(self->untold) == 0 && now_ms < self->tell_ms))
        return;
    if (json_array_size(self->untold) == 0) {
        const uint64_t old_ms = service->config->fleet_stale_after_ms;
        hosts_forget(self->hosts, NULL, now_ms > old_ms ? now_ms - old_ms : 0);
        hosts_each(self->hosts, add_heard, self);
        self->tell_ms = now_ms + tell_ms(self);
        self->told_ms = now_ms;
    }
    snprintf(node_id, sizeof node_id, "%016llx", (unsigned long long)service->now.node_id);
    json_t *body = json_pack("{s:s, s:o}", "node_id", node_id, "hosts", take_some(self->untold));
    const struct client_request request = {.base = url,
                                           .path = "/v1/internal/heard",
                                           .json = body,
                                           .timeout_ms = TELL_WAIT_MS,
                                           .done = on_told,
                                           .context = self};
    if (client_send(service->client, &request, &self->call, &error) != ERROR_OK)
        tell_all_again(self);
    json_decref(body);
}

static struct teller *teller_of(struct silence *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < self->teller_count; i++)
        if (self->tellers[i].node_id == node_id)
            return &self->tellers[i];
    if (self->teller_count == NODES_MAX)
        self->teller_count = 0; /* members come and go; whoever lives tells again */
    self->tellers[self->teller_count] = (struct teller){.node_id = node_id};
    return &self->tellers[self->teller_count++];
}

void silence_heard_run(struct operation *operation)
{
    struct silence *self = operation_room(operation);
    const uint64_t now_ms = clock_now_ms(&operation->service->clock);
    const char *node_id = json_string_value(json_object_get(operation->body, "node_id"));
    const json_t *names = json_object_get(operation->body, "hosts"), *name;
    size_t i;
    struct teller *teller = teller_of(self, strtoull(node_id, NULL, 16));
    json_array_foreach(names, i, name)
    {
        hosts_note(self->hosts, json_string_value(name), now_ms);
    }
    teller->told_ms = now_ms;
    operation_answer(operation, 200, json_pack("{s:I}", "heard", (json_int_t)json_array_size(names)));
}

/* --- the leader decides --- */

bool silence_knows_all_names(const struct silence *self)
{
    return self->term == self->service->now.term && !self->loading;
}

struct loading {
    struct silence *self;
    uint64_t now_ms;
};

static void load_host(void *context, const char *host_id)
{
    const struct loading *loading = context;
    hosts_note(loading->self->hosts, host_id, loading->now_ms);
    snprintf(loading->self->loaded, sizeof loading->self->loaded, "%s", host_id);
}

/* Hosts that fell silent under an earlier leader: their time begins anew. */
static void load(struct silence *self, uint64_t now_ms)
{
    struct loading loading = {self, now_ms};
    struct view *view = state_view(self->service->state);
    self->loading = view_host_ids(view, self->loaded, LOAD_HOSTS, load_host, &loading) == LOAD_HOSTS;
    state_view_close(self->service->state, view);
    if (self->loading)
        agenda_add(&self->service->agenda, AGENDA_NOW);
}

/* Has everybody who lives told lately, and were the others lost long enough ago? */
static bool knows_all(struct silence *self, uint64_t now_ms)
{
    const struct member_row *row = NULL;
    if (now_ms < self->led_ms + grace_ms(self))
        return false;
    while ((row = members_next(&self->service->members, row)) != NULL) {
        const uint64_t told_ms =
            row->node_id == self->service->now.node_id ? now_ms : teller_of(self, row->node_id)->told_ms;
        if (now_ms >= told_ms + 3 * tell_ms(self) && now_ms < told_ms + grace_ms(self))
            return false;
    }
    return true;
}

static bool add_silent(void *context, const struct host_heard *host)
{
    struct silence *self = context;
    if (host->heard_ms >= self->before_ms)
        return true;
    if (!batch_add(&self->batch, strlen(host->host_id) + NAME_HEAD_BYTES))
        return false;
    json_array_append_new(self->silent, json_string(host->host_id));
    return true;
}

/* It is looked at again when its time is up anew. */
static void pass_over(struct silence *self, const struct outcome *outcome)
{
    const char *host_id = json_string_value(json_array_get(self->silent, 0));
    char why[ERROR_MESSAGE_BYTES];
    batch_why(outcome, why);
    log_error("fleet", "a host's silence can't be recorded", "host=%s why=\"%s\"", host_id, why);
    hosts_note(self->hosts, host_id, clock_now_ms(&self->service->clock));
}

/* Now the state remembers them. What the log didn't take is found again. */
static void on_proposed(void *context, const struct outcome *outcome)
{
    struct silence *self = context;
    const json_t *name;
    const enum batch_end end = batch_end(&self->batch, outcome);
    size_t i;
    self->proposing = false;
    if (end == BATCH_UNKNOWN)
        return;
    if (end == BATCH_FAULTY)
        pass_over(self, outcome);
    if (end == BATCH_TAKEN)
        json_array_foreach(self->silent, i, name)
            hosts_forget(self->hosts, json_string_value(name), self->before_ms);
    self->look_ms = 0; /* there may be more */
}

static void propose_names(struct silence *self, bool is_overdue, service_done_fn *done)
{
    struct host_silent body = {.host_count = json_array_size(self->silent), .is_overdue = is_overdue};
    if (body.host_count == 0)
        return;
    body.hosts = (const char **)memory_zero(body.host_count, sizeof *body.hosts);
    for (size_t i = 0; i < body.host_count; i++)
        body.hosts[i] = json_string_value(json_array_get(self->silent, i));
    self->proposing = true;
    change_by_node(self->service, OWN_COMMAND(host_silent_command, body), "", done, self);
    free((void *)body.hosts);
}

static void look(struct silence *self, uint64_t now_ms)
{
    const uint64_t after_ms = self->service->config->fleet_stale_after_ms;
    if (self->proposing || now_ms < self->look_ms || !knows_all(self, now_ms))
        return;
    self->look_ms = now_ms + tell_ms(self);
    /* what the others have heard arrives late */
    const uint64_t late_ms = after_ms + tell_ms(self);
    self->before_ms = now_ms > late_ms ? now_ms - late_ms : 0;
    json_array_clear(self->silent);
    batch_begin(&self->batch);
    hosts_each(self->hosts, add_silent, self);
    propose_names(self, false, on_proposed);
}

static void on_overdue(void *context, const struct outcome *outcome)
{
    struct silence *self = context;
    self->proposing = false;
    if (batch_end(&self->batch, outcome) == BATCH_TAKEN)
        self->pulses_ms = 0; /* there may be more */
}

static bool counts_as_alive(struct view *view, const char *host_id)
{
    struct host host;
    SCOPED_ARENA(arena, HOST_BYTES);
    return host_read(view_reader(view), host_id, &arena, &host) && host.silent_ms == 0 && !host.is_overdue;
}

/* Views show a host as silent up to minutes before look() finds it. The pace of a release mustn't count it meanwhile. */
static void record_overdue(struct silence *self)
{
    struct pulses *pulses = bulletin_hold_pulses(self->service);
    if (!self->proposing && pulses != NULL && pulses->unheard_count > 0 &&
        pulses->wall_ms != self->pulses_ms) {
        struct view *view = state_view(self->service->state);
        self->pulses_ms = pulses->wall_ms;
        json_array_clear(self->silent);
        batch_begin(&self->batch);
        for (const struct pulse_host *each = pulses->unheard; each < pulses->unheard + pulses->unheard_count;
             each++) {
            if (each->silent_ms == 0 || !counts_as_alive(view, each->host))
                continue;
            if (!batch_add(&self->batch, strlen(each->host) + NAME_HEAD_BYTES))
                break;
            json_array_append_new(self->silent, json_string(each->host));
        }
        state_view_close(self->service->state, view);
        propose_names(self, true, on_overdue);
    }
    bulletin_drop_pulses(pulses);
}

/* --- the listening clock (fsm/fleet/host_leave.h) --- */

/* The time of a failed command is lost, which only keeps hosts for longer. */
static void on_forgotten(void *context, const struct outcome *outcome)
{
    struct silence *self = context;
    self->forgetting = false;
    self->has_forgotten = outcome->error == ERROR_OK && outcome->code == RESULT_OK;
}

static void count_listening(struct silence *self, uint64_t now_ms)
{
    const uint64_t passed_ms = now_ms - self->counted_ms;
    if (self->forgetting || (passed_ms < COUNT_MS && !self->has_forgotten))
        return;
    self->counted_ms = now_ms;
    self->has_forgotten = false;
    struct view *view = state_view(self->service->state);
    const uint64_t due_in_ms = host_forget_due_in_ms(view_reader(view));
    state_view_close(self->service->state, view);
    if (due_in_ms == UINT64_MAX || passed_ms > STALL_MS || !knows_all(self, now_ms))
        return;
    self->listened_ms += passed_ms;
    if (self->listened_ms < due_in_ms && self->listened_ms + STALL_MS < LISTENED_MS_MAX)
        return;
    struct host_forget body = {.listened_ms = self->listened_ms};
    self->listened_ms = 0;
    self->forgetting = true;
    change_by_node(self->service, OWN_COMMAND(host_forget_command, body), "", on_forgotten, self);
}

/* --- life --- */

void silence_turn(struct silence *self)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (service->stopping || !service->joined || service->copy)
        return;
    if (!leads(service)) {
        self->term = 0;
        tell(self, now_ms);
        return;
    }
    if (self->term != service->now.term) {
        self->term = service->now.term;
        self->led_ms = now_ms;
        self->listened_ms = 0;
        self->loaded[0] = '\0';
        self->loading = true;
    }
    if (self->loading)
        load(self, now_ms);
    else
        look(self, now_ms);
    count_listening(self, now_ms);
    record_overdue(self);
}

struct silence *silence_open(struct service *service, struct hosts *hosts)
{
    struct silence *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->hosts = hosts;
    self->untold = json_array();
    self->silent = json_array();
    return self;
}

void silence_close(struct silence *self)
{
    json_decref(self->untold);
    json_decref(self->silent);
    free(self); /* the client has ended its calls */
}

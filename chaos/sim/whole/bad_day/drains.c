/* Two people drain, reboot and undrain hosts, as `autonomy fleet drain --wait` does. What hosts do comes from their workers.
 * On some days they stop and start the service instead, under the same checks. */
#include <stdio.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/fakes.h"

#define PEOPLE   2u
#define TURN_MS  (15 * SECOND_MS) /* the manual's: from the question to a witness until the drain begins */
#define CALL_MS  (10 * SECOND_MS)
#define TRIES_MS (30 * SECOND_MS)

static struct person {
    struct sim_host *host; /* NULL: none yet */
    uint64_t until_ms;     /* then the host is undrained */
    bool undrains;
    struct alarm next;
    struct client_call *call;
} people[PEOPLE];

static struct absence_truth {
    uint64_t wanted_until_ms; /* UINT64_MAX: no undrain was acknowledged yet */
    uint64_t out_ms;
    uint64_t asked_ms; /* when the last request left before the drain was granted */
    bool is_granted;
    bool is_confirmed; /* the cluster has said that its workers have stopped */
    bool is_missed;    /* it served until its drain, and hasn't since */
    bool is_doubtful;  /* a request got no answer, and may arrive at any time */
} absences[FLEET_HOSTS_MAX];

static struct absence_truth *absence_of(const struct sim_host *host)
{
    return &absences[host - fleet.hosts];
}

bool drains_was_wanted(const struct sim_host *host, uint64_t since_ms)
{
    const struct absence_truth *self = absence_of(host);
    return self->is_doubtful || (self->wanted_until_ms != 0 && self->wanted_until_ms >= since_ms);
}

uint64_t drains_out_ms(const struct sim_host *host)
{
    return absence_of(host)->is_confirmed ? absence_of(host)->out_ms : 0;
}

void drains_note_undrain(const char *name)
{
    EACH_HOST (host)
        absence_of(host)->is_confirmed &= strcmp(host->name, name) != 0;
}

const char *drains_make_path(const char *name, bool undrains)
{
    return day.stops_service ? text_of("/v1/hosts/%s/%s/web", name, undrains ? "start" : "stop")
                             : text_of("/v1/hosts/%s/%s", name, undrains ? "undrain" : "drain");
}

/* --- checks --- */

static bool serves(const struct sim_host *host)
{
    return worker_serves(&host->programs[PROGRAM_WEB]) && !host->programs[PROGRAM_WEB].is_drained;
}

static void check_turn(const struct sim_host *mine, uint32_t out)
{
    const uint64_t since_ms = world.now_ms - TURN_MS;
    uint32_t peers = 0, witnesses = 0;
    EACH_HOST (host) {
        if (host == mine)
            continue;
        const bool is_up = truth_has_held(host, FACT_UP, since_ms) && !absence_of(host)->is_missed,
                   is_peer = !truth_has_held(host, FACT_EMPTY, since_ms);
        out += absence_of(host)->is_missed && is_peer;
        peers += is_peer;
        witnesses += is_up;
        PROMISE(is_up || !is_peer || !up_knows_one_per(mine, MOVE_NONE) || mine->site == NULL ||
                    host->site == NULL,
                "maintenance/partner", "%s is drained beside its partner %s", mine->name,
                truth_describe(host));
    }
    PROMISE(witnesses > 0 || peers == 0, "maintenance/last-host", "%s is drained, and no other host serves",
            mine->name);
    PROMISE(out < day.max_parallel, "maintenance/budget", "%s is drained while we have %u of %u hosts out",
            mine->name, out, day.max_parallel);
}

static void check_absence(const struct sim_host *host)
{
    PROMISE(!absence_of(host)->is_confirmed || host->programs[PROGRAM_WEB].keeper.version[0] == '\0' ||
                absence_of(host)->is_doubtful,
            "maintenance/runs", "a worker runs on %s, which is said to be out", truth_describe(host));
}

void drains_watch_action(const struct sim_program *program)
{
    const struct sim_host *host = program->host;
    struct absence_truth *self = absence_of(host);
    check_absence(host);
    if (!program_is_out(&host->programs[PROGRAM_WEB])) {
        self->out_ms = 0;
        self->is_missed &= !serves(host) && program->link.version[0] != '\0';
    } else if (self->out_ms == 0) {
        const uint32_t out = up_count_out(host, self->asked_ms);
        self->out_ms = world.now_ms;
        self->is_missed =
            serves(host) && !truth_has_held(host, FACT_UNPROBED, world.now_ms - TRUTH_REPORT_MS);
        if (self->is_missed)
            check_turn(host, out);
    }
}

/* --- people --- */

static void send_request(void *context);

static void begin_work(struct person *self)
{
    struct sim_host *host = self->host;
    absence_of(host)->is_confirmed = true;
    check_absence(host);
    world_note("maintenance", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), 0);
    self->until_ms = world.now_ms + world_draw(1000, 90000);
    if (!host->gone && world_chance(60))
        agent_crash(host, world_draw(5000, 70000));
    alarm_set(&self->next, self->until_ms - world.now_ms, send_request, self);
}

static void take_answer(void *context, const struct client_answer *answer)
{
    struct person *self = context;
    json_t *json = answer->status == 200
                       ? json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL)
                       : NULL;
    self->call = NULL;
    REQUIRE(answer->status != 500 && answer->status != 422, "http", "a drain gets %u", answer->status);
    if (world.options.trace)
        fprintf(stderr, "drainer: %s %u %.*s\n", self->host->name, answer->status, (int)answer->body.bytes,
                (const char *)answer->body.data);
    absence_of(self->host)->is_doubtful |= answer->status == 0 || answer->status > 500;
    absence_of(self->host)->is_granted = strcmp(member_text(json, "state"), "draining") == 0;
    alarm_set(&self->next, SECOND_MS, send_request, self);
    if (self->undrains && answer->status == 200) {
        absence_of(self->host)->wanted_until_ms = world.now_ms;
        self->host = NULL;
        alarm_set(&self->next, world_draw(0, 15000), send_request, self);
    } else if (strcmp(member_text(json, "state"), "out") == 0) {
        begin_work(self);
    }
    json_decref(json);
}

static void choose_host(struct person *self)
{
    do
        self->host = &fleet.hosts[world_draw(0, fleet.count - 1)];
    while (people[0].host == people[1].host);
    self->until_ms = world.now_ms + world_draw(1000, world_chance(20) ? 4000 : 2 * TRIES_MS);
    absence_of(self->host)->wanted_until_ms = UINT64_MAX;
}

static void send_request(void *context)
{
    struct person *self = context;
    if (self->host == NULL)
        choose_host(self);
    self->undrains = world.now_ms >= self->until_ms;
    absence_of(self->host)->is_confirmed &= !self->undrains;
    if (!absence_of(self->host)->is_granted)
        absence_of(self->host)->asked_ms = world.now_ms;
    json_t *body = json_pack("{s:s}", "reason", "r");
    self->call = fake_http_send(
        WORLD_OUTSIDE, &(struct client_request){.base = world.processes[world_draw(0, world.count - 1)].url,
                                                .path = drains_make_path(self->host->name, self->undrains),
                                                .json = body,
                                                .timeout_ms = CALL_MS,
                                                .done = take_answer,
                                                .context = self});
    json_decref(body);
}

void drains_begin(void)
{
    for (struct person *self = people; self < people + PEOPLE; self++)
        alarm_set(&self->next, world_draw(0, 1) * world_draw(0, 30000), send_request, self);
}

static const char *insist_on(const struct sim_host *host, bool undrains)
{
    return member_text(world_insist((struct question){.method = "POST",
                                                      .path = drains_make_path(host->name, undrains),
                                                      .json = "{'reason': 'r'}"})
                           .json,
                       "state");
}

void drains_end(void)
{
    for (struct person *self = people; self < people + PEOPLE; self++) {
        for (uint64_t end_ms = world.now_ms + CALL_MS; self->call != NULL && world.now_ms <= end_ms;)
            world_run(100);
        alarm_clear(&self->next);
    }
    EACH_HOST (host) {
        if (!drains_was_wanted(host, world.now_ms))
            continue;
        if (absence_of(host)
                ->is_doubtful) /* a node that thaws still carries out the requests that it holds */
            world_run(CALL_MS);
        drains_note_undrain(host->name);
        (void)insist_on(host, true);
        absence_of(host)->wanted_until_ms = world.now_ms;
    }
}

void drains_take_host(struct sim_host *host)
{
    struct absence_truth *self = absence_of(host);
    self->asked_ms = world.now_ms;
    self->wanted_until_ms = UINT64_MAX;
    for (const uint64_t end_ms = world.now_ms + TRIES_MS; !self->is_confirmed && world.now_ms < end_ms;
         world_run(SECOND_MS))
        self->is_confirmed = strcmp(insist_on(host, false), "out") == 0;
}

/* The loop, signals and the stop of a node; startup.c has the steps of a start. A node without a cluster
 * serves HTTP (health, metrics) while it asks to be let in.
 *
 * A stop goes like this:
 *   1. The node takes no more connections.
 *   2. It hands leadership over, for at most HANDOVER_MS.
 *   3. What waits may finish, forwarded to the new leader where needed, for at most DRAIN_MS.
 *   4. The rest is answered as what it is.
 *   5. The steps of the start end in reverse. That flushes the store, so the next start applies nothing again.
 *
 * After a failure that consensus can't survive, the node answers what waits as unknown, and the process
 * exits at once with EXIT_FATAL, since nothing that a broken node would still write can be trusted. */
#include "node/node.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log_queue.h"
#include "base/logger.h"
#include "base/process/reaper.h"
#include "base/process/signals.h"
#include "base/process/wake.h"
#include "base/version.h"
#include "node/alerts/alerts.h"
#include "node/background.h"
#include "node/backup/jobs.h"
#include "node/http/refusals.h"
#include "node/membership/bootstrap_check.h"
#include "node/membership/join.h"
#include "node/membership/leader.h"
#include "node/membership/quorum.h"
#include "node/node_internal.h"
#include "node/requests/change.h"
#include "node/requests/forward.h"
#include "node/requests/mailbox.h"
#include "node/requests/operation.h"
#include "node/requests/read.h"
#include "node/requests/status.h"
#include "node/scrub/scrub.h"
#include "node/split_brain/fence.h"
#include "node/trust.h"

#define HANDOVER_MS     3000u
#define DRAIN_MS        2000u
#define LAST_ANSWERS_MS 200u /* for answers to leave before an exit at once */
#define STALL_TIMEOUTS  4u   /* a loop turn longer than so many election timeouts is worth a line */
#define PATH_BYTES      1200u
#define USAGE_EVERY_NS  5000000u

/** The loop ends after this turn. The first reason stays, and who was told to stop doesn't start anew. */
void node_finish(struct node *self, int code, const struct error *error)
{
    if (self->phase == PHASE_OVER)
        return;
    self->phase = PHASE_OVER;
    self->serving = false;
    self->code = code == EXIT_AGAIN && self->service.stopping ? EXIT_CLEAN : code;
    if (error)
        self->error = *error;
    uv_stop(&self->loop);
}

/* --- turns of the loop --- */

static void consensus_run_turn(struct service *service)
{
    if (service->joined && !service->consensus_closed)
        consensus_turn(service->consensus);
}

/* Counts from one prepare to the next, without the time that the loop slept. So it includes what sockets
 * and wake-ups brought, which runs before the check. Asking the kernel what the thread has run and waited costs more than most
 * turns take, so short ones share a reading: a turn's own time is exact to USAGE_EVERY_NS. */
static void count_turn(struct node *self)
{
    struct service_counts *counts = &self->service.counts;
    struct turn *last = &self->turn, now = {.ns = uv_hrtime(),
                                            .idle_ns = uv_metrics_idle_time(&self->loop),
                                            .joined = self->service.joined};
    if (last->ns == 0)
        self->turn_usage = usage_thread_open();
    now.usage = last->usage;
    now.usage_ns = last->usage_ns;
    if (now.ns - now.usage_ns >= USAGE_EVERY_NS) {
        usage_thread_read(self->turn_usage, &now.usage);
        now.usage_ns = now.ns;
    }
    uint64_t took_ns = now.ns - last->ns, slept_ns = now.idle_ns - last->idle_ns;
    uint64_t us = took_ns > slept_ns ? (took_ns - slept_ns) / 1000 : 0;
    uint64_t ran_us = (now.usage.ran_ns - last->usage.ran_ns) / 1000;
    uint64_t waited_us = (now.usage.waited_ns - last->usage.waited_ns) / 1000;
    bool joined = last->joined;
    *last = now;
    if (!joined) /* a node that makes or joins a cluster syncs files, and nobody waits for that */
        return;
    histogram_add(&counts->turn_us, histogram_times_us, us);
    if (us > counts->turn_us_max)
        counts->turn_us_max = us;
    /* `us` lacks what the loop waited for after it slept, so the result is never less than it ran. */
    uint64_t own_us = us > waited_us ? us - waited_us : 0;
    if (own_us < ran_us)
        own_us = ran_us < us ? ran_us : us;
    if (own_us > counts->turn_own_us_max)
        counts->turn_own_us_max = own_us;
    if (us > self->service.config->slow_turn_ms * 1000ull)
        log_warn("node", "a slow turn of the loop", "turn_ms=%.1f own_ms=%.1f", (double)us / 1e3,
                 (double)own_us / 1e3);
}

static void on_gathered(uv_timer_t *handle)
{
    struct node *self = handle->data;
    service_drain(&self->service);
}

static void gather(struct node *self)
{
    if (!service_gather(&self->service))
        (void)uv_timer_stop(&self->gather_timer);
    else if (!uv_is_active((uv_handle_t *)&self->gather_timer))
        (void)uv_timer_start(&self->gather_timer, on_gathered, GATHER_MS, 0);
}

static void stop_progress(struct node *self);

static bool has_deadlines(const struct node *self)
{
    if (self->phase != PHASE_RUNNING)
        return self->phase != PHASE_OVER;
    return !service_is_idle(&self->service) || reads_waiting(self->service.reads) > 0;
}

static void on_sweep(uv_timer_t *handle)
{
    struct node *self = handle->data;
    struct service *service = &self->service;
    changes_sweep(service, false);
    reads_sweep(service, false);
    operations_sweep(service, false);
    stop_progress(self);
    if (!has_deadlines(self))
        (void)uv_timer_stop(handle);
}

/* An idle node isn't woken for it. */
static void sweep_while_needed(struct node *self)
{
    if (has_deadlines(self) && !uv_is_active((uv_handle_t *)&self->sweep_timer))
        (void)uv_timer_start(&self->sweep_timer, on_sweep, SWEEP_MS, SWEEP_MS);
}

static void on_prepare(uv_prepare_t *handle)
{
    struct node *self = handle->data;
    self->ticked = false;
    background_run(self);
    gather(self);
    consensus_run_turn(&self->service);
    forwards_turn(self->service.forwards);
    sweep_while_needed(self);
    background_arm(self);
    count_turn(self);
    atomic_store(&self->turn_began_ms, 0);
}

static void on_check(uv_check_t *handle)
{
    struct node *self = handle->data;
    atomic_store(&self->turn_began_ms, clock_now_ms(&self->service.clock));
    consensus_run_turn(&self->service);
}

static void on_wake(void *context)
{
    struct node *self = context;
    service_drain(&self->service);
}

static void wake(void *context)
{
    struct node *self = context;
    wake_send(self->wake);
}

static void on_consensus_timer(uv_timer_t *handle)
{
    struct node *self = handle->data;
    self->ticked = true;
    if (self->service.joined)
        consensus_tick(self->service.consensus);
}

static void on_consensus_soon(uv_idle_t *handle)
{
    struct node *self = handle->data;
    (void)uv_idle_stop(handle);
    if (self->service.joined)
        consensus_tick(self->service.consensus);
}

/* A timer of 0 ms that its own callback starts again runs on within this turn (libuv 1.44) until nothing is
 * left: sockets and other timers would wait for a whole backlog. So what is left over by a tick waits for an
 * idle handle, which comes round once a turn. The first tick keeps the timer: an idle handle for everything
 * costs each group of writes a turn. */
void node_set_timer(void *context, uint64_t at_ms)
{
    struct node *self = context;
    struct service *service = &self->service;
    (void)uv_timer_stop(&self->consensus_timer);
    (void)uv_idle_stop(&self->consensus_soon);
    if (at_ms == CONSENSUS_NEVER)
        return;
    uv_update_time(&self->loop);
    uint64_t now = clock_now_ms(&service->clock);
    if (at_ms <= now && self->ticked)
        (void)uv_idle_start(&self->consensus_soon, on_consensus_soon);
    else
        (void)uv_timer_start(&self->consensus_timer, on_consensus_timer, at_ms > now ? at_ms - now : 0, 0);
}

/** A thread that notices when a turn of the loop takes too long. It only says so: the log's own thread and
 * Raft's timers judge. */
static void watch_stalls(void *context)
{
    struct node *self = context;
    uint64_t limit = STALL_TIMEOUTS * self->service.config->election_timeout_ms, told = 0;
    struct pollfd end = {.fd = self->watchdog_ends, .events = POLLIN};
    uint64_t look_in_ms = limit;
    while (poll(&end, 1, (int)look_in_ms) <= 0) {
        const uint64_t began = atomic_load(&self->turn_began_ms), now = clock_now_ms(&self->service.clock);
        look_in_ms = began != 0 && now <= began + limit ? began + limit + 1 - now : limit;
        if (began != 0 && now > began + limit && began != told) {
            told = began;
            log_warn("node", "the loop stalls", "turn_ms=%llu limit_ms=%llu",
                     (unsigned long long)(now - began), (unsigned long long)limit);
        }
    }
}

/** What the service asks of the rooms above it, whenever it publishes its status. */
static void describe(void *context, struct service_status *out)
{
    struct node *self = context;
    out->backup_newest_ms = backup_jobs_newest_ms(self->backups);
    out->is_backup_overdue = backup_jobs_are_overdue(self->backups);
    const struct retention_wait *wait = leader_prune_wait(self->leader);
    out->prune_waiting = wait->records;
    memcpy(out->prune_wait, wait->why, sizeof out->prune_wait);
    out->alert_targets_failing = alerts_failing(self->alerts);
    out->drill_every_ms = self->service.config->drills_every_ms;
    out->is_in_drill = self->service.is_in_drill;
    out->hang_ms = supervisor_hang_ms(&self->supervisor);
    if (join_is_returning(self->join) && !out->founding[0])
        memcpy(out->founding, BOOTSTRAP_CHECK_NOBODY, sizeof out->founding);
    scrub_describe(self->scrub, &out->scrub);
    quorum_look(self->quorum);
    trust_follow(self);
}

/** Asked for by an operation: its answer leaves while the steps end. */
static void again(void *context)
{
    struct node *self = context;
    log_info("node", "restarting", "name=%s", self->service.config->name);
    node_finish(self, EXIT_AGAIN, NULL);
}

/* --- failing --- */

/** The cluster goes on without this node. It acknowledges nothing more, and the next start finds the fence. */
static void fence(void *context, const struct error *why)
{
    struct node *self = context;
    struct service *service = &self->service;
    struct error error = {0};
    log_error("node", "fenced", "why=\"%s\"", why->message);
    supervisor_say(&self->supervisor, "fenced: %s", why->message);
    if (fence_write(service->config->data_dir, why->message, &error) != ERROR_OK)
        log_error("node", "can't write the fence", "error=\"%s\"",
                  error.message); /* who told us tells again */
    atomic_store(&service->failed, true);
    node_finish(self, EXIT_AGAIN, why);
}

void node_on_fatal(void *context, const struct error *error)
{
    struct node *self = context;
    struct error why = *error;
    if (error->code == ERROR_DENIED) {
        fence(self, error);
        return;
    }
    atomic_store(&self->service.failed, true);
    if (damage_condemn(&self->service, &why)) {
        node_finish(self, EXIT_AGAIN, &why);
        return;
    }
    log_error("node", "can't continue", "error=\"%s\"", error->message);
    supervisor_say(&self->supervisor, "can't continue: %s", why.message);
    /* What this build doesn't understand, it won't after a restart. */
    node_finish(self, why.code == ERROR_INVALID ? EXIT_REFUSED : EXIT_FATAL, &why);
}

[[noreturn]] static void exit_fatal(struct node *self)
{
    service_answer_all(&self->service);
    if (self->service.consensus)
        consensus_hang_up(self->service.consensus);
    if (self->http)
        http_server_quiesce(self->http);
    mailbox_close(self->service.mailbox);
    clock_sleep(LAST_ANSWERS_MS);
    log_error("node", "exit", "code=%d error=\"%s\"", self->code, self->error.message);
    log_queue_flush();
    _exit(self->code);
}

/* --- stopping --- */

static void on_handed_over(void *context, uint64_t new_leader, uint64_t new_term, const struct error *error)
{
    struct node *self = context;
    self->handing_over = false;
    if (error)
        log_warn("node", "leadership not handed over", "error=\"%s\"", error->message);
    else
        log_info("node", "leadership handed over", "to=%s term=%llu", member_name(&self->service, new_leader),
                 (unsigned long long)new_term);
}

static void stop_begin(struct node *self)
{
    struct service *service = &self->service;
    struct error error = {0};
    if (self->phase != PHASE_RUNNING)
        return;
    log_info("node", "stopping", "changes=%u readers=%u acts=%u", changes_count(service->changes),
             reads_count(service->reads), operations_count(service->operations));
    supervisor_stopping(&self->supervisor);
    refusals_flush(server_refusals(self->http));
    service->stopping = true;
    http_server_quiesce(self->http);
    status_publish(service);
    self->phase = PHASE_HANDING_OVER;
    self->phase_until_ms = clock_now_ms(&service->clock) + HANDOVER_MS;
    if (leads(service)) {
        self->handing_over =
            consensus_transfer(service->consensus, 0, on_handed_over, self, &error) == ERROR_OK;
        if (!self->handing_over)
            log_info("node", "no other node can take over leadership", "error=\"%s\"", error.message);
    }
    stop_progress(self);
}

static void stop_progress(struct node *self)
{
    uint64_t now = clock_now_ms(&self->service.clock);
    /* Without a quorum nobody can take over, and nothing that waits can end: the others are stopping, too. */
    bool hopeless = self->service.joined && !self->service.now.quorum;
    if (self->phase == PHASE_HANDING_OVER &&
        (!self->handing_over || hopeless || now >= self->phase_until_ms)) {
        self->phase = PHASE_DRAINING;
        self->phase_until_ms = now + DRAIN_MS;
    }
    if (self->phase != PHASE_DRAINING)
        return;
    bool idle = service_is_idle(&self->service) && !refusals_are_pending(server_refusals(self->http)) &&
                http_server_busy(self->http) <= reads_waiting(self->service.reads);
    if (idle || hopeless || now >= self->phase_until_ms)
        node_finish(self, EXIT_CLEAN, NULL);
}

/* Signals belong to the process, not to a loop: one that comes while a node starts again counts for the next one. */
static _Atomic int signal_ways, last_signal;
static int signal_event = -1; /* readable from the first one on; never closed */

static void signal_event_open(void)
{
    signal_event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

/** One signal to a whole group arrives twice: directly, and through the reaper. So a second one is one that comes the same way. */
static void on_signal(int number, siginfo_t *about, void *context)
{
    const int way = reaper_passed_on(about) ? 2 : 1;
    (void)context;
    last_signal = number;
    if (atomic_fetch_or(&signal_ways, way) & way) {
        signals_log_fatal(about);
        _exit(EXIT_IMPATIENT);
    }
    const int before = errno;
    const uint64_t one = 1;
    (void)!write(signal_event, &one, sizeof one);
    errno = before;
}

static void on_signals_do(struct sigaction action)
{
    (void)sigaction(SIGTERM, &action, NULL);
    (void)sigaction(SIGINT, &action, NULL);
}

static void heed_signal(uv_poll_t *handle, int status, int events)
{
    struct node *self = handle->data;
    (void)status, (void)events;
    (void)uv_poll_stop(handle);
    if (self->phase != PHASE_RUNNING)
        return;
    log_info("node", "signal", "signal=%d", last_signal);
    stop_begin(self);
}

/* --- the whole --- */

/* All handles of the loop that this file opens and closes. */
static void each_handle(struct node *self, void (*visit)(struct node *self, uv_handle_t *handle))
{
    uv_handle_t *const handles[] = {
        (uv_handle_t *)&self->consensus_timer, (uv_handle_t *)&self->consensus_soon,
        (uv_handle_t *)&self->sweep_timer,     (uv_handle_t *)&self->agenda_timer,
        (uv_handle_t *)&self->prepare,         (uv_handle_t *)&self->check,
        (uv_handle_t *)&self->gather_timer,    (uv_handle_t *)&self->signals};
    for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++)
        visit(self, handles[i]);
}

static void handle_own(struct node *self, uv_handle_t *handle)
{
    handle->data = self;
}

static void handle_close(struct node *self, uv_handle_t *handle)
{
    (void)self;
    uv_close(handle, NULL);
}

static void handles_open(struct node *self)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    CHECK(uv_loop_init(&self->loop) == 0, "a loop needs a few descriptors");
    CHECK(uv_loop_configure(&self->loop, UV_METRICS_IDLE_TIME) == 0, "a loop that says how long it slept");
    CHECK(wake_open(&self->loop, on_wake, self, &self->wake, NULL) == ERROR_OK, "wake");
    CHECK(uv_timer_init(&self->loop, &self->consensus_timer) == 0, "timer");
    CHECK(uv_idle_init(&self->loop, &self->consensus_soon) == 0, "idle");
    CHECK(uv_timer_init(&self->loop, &self->sweep_timer) == 0, "timer");
    CHECK(uv_timer_init(&self->loop, &self->agenda_timer) == 0, "timer");
    CHECK(uv_timer_init(&self->loop, &self->gather_timer) == 0, "timer");
    (void)pthread_once(&once, signal_event_open);
    CHECK(uv_poll_init(&self->loop, &self->signals, signal_event) == 0, "signals");
    CHECK(uv_prepare_init(&self->loop, &self->prepare) == 0, "prepare");
    CHECK(uv_check_init(&self->loop, &self->check) == 0, "check");
    each_handle(self, handle_own);
    (void)uv_prepare_start(&self->prepare, on_prepare);
    (void)uv_check_start(&self->check, on_check);
}

static void handles_close(struct node *self)
{
    struct service *service = &self->service;
    each_handle(self, handle_close);
    wake_close(self->wake, NULL);
    mailbox_close(service->mailbox);
    service_drain(service);
    uv_run(&self->loop, UV_RUN_DEFAULT); /* until the last handle is gone */
    CHECK(uv_loop_close(&self->loop) == 0, "nothing is left on the loop");
    if (self->turn_usage >= 0)
        close(self->turn_usage);
}

struct node *node_new(const struct config *config)
{
    struct node *self = memory_zero(1, sizeof *self);
    struct service *service = &self->service;
    self->turn_usage = -1;
    service->config = config;
    service->clock = clock_system();
    service->loop = &self->loop;
    service->ends = (struct service_ends){.again = again, .fence = fence, .context = self};
    service->describe = describe;
    service->describe_context = self;
    self->damage.service = service;
    handles_open(self);
    service_open(service, wake, self);
    return self;
}

static void serve(struct node *self)
{
    struct service *service = &self->service;
    if (config_is_exposed(service->config) && !config_is_secure(service->config))
        log_warn(
            "node",
            "INSECURE: this node listens beyond loopback, and everybody who reaches it may do everything",
            "api=%s wire=%s", service->config->api_listen, service->config->wire_listen);
    on_signals_do((struct sigaction){.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART});
    self->watchdog_ends = eventfd(0, EFD_CLOEXEC);
    CHECK(self->watchdog_ends >= 0, "a loop needs a few descriptors");
    CHECK(uv_thread_create(&self->watchdog, watch_stalls, self) == 0, "a thread needs only memory");
    (void)uv_poll_start(&self->signals, UV_READABLE, heed_signal);
    supervisor_ready(&self->supervisor);
    self->serving = self->phase == PHASE_RUNNING;
    uv_run(&self->loop, UV_RUN_DEFAULT);
    (void)uv_poll_stop(&self->signals);
    (void)uv_timer_stop(&self->agenda_timer);
    (void)uv_timer_stop(&self->sweep_timer);
    (void)uv_timer_stop(&self->gather_timer);
    (void)eventfd_write(self->watchdog_ends, 1);
    uv_thread_join(&self->watchdog);
    close(self->watchdog_ends);
}

int node_run(struct node *self, struct error *error)
{
    /* Until it serves, there is nothing to be ended in order. */
    signals_make_fatal(SIGTERM);
    signals_make_fatal(SIGINT);
    if (signal_ways != 0) {
        log_info("node", "signal", "signal=%d while=\"starting again\"", last_signal);
        return EXIT_CLEAN;
    }
    (void)signal(SIGPIPE, SIG_IGN); /* a peer that dies must not take us along */
    (void)signal(SIGXFSZ,
                 SIG_IGN); /* a file past its limit is a failed write, which has its own way to end */
    log_info("node", "starting", "name=%s version=%s commit=%s data_dir=%s pid=%d",
             self->service.config->name, NODE_VERSION, version_commit(), self->service.config->data_dir,
             (int)getpid());
    supervisor_init(&self->supervisor);
    int code = steps_start(self, NULL, error);
    if (code == EXIT_CLEAN) {
        serve(self);
        code = self->code;
        if (self->error.code != ERROR_OK)
            *error = self->error;
    } else if (damage_condemn(&self->service, error)) {
        code = EXIT_AGAIN;
    }
    if (atomic_load(&self->service.failed) && code != EXIT_AGAIN)
        exit_fatal(self);
    steps_end(self);
    if (code == EXIT_CLEAN || code == EXIT_AGAIN)
        log_info("node", "stopped", "name=%s", self->service.config->name);
    return code;
}

void node_free(struct node *self)
{
    if (!self)
        return;
    handles_close(self);
    service_close(&self->service);
    free(self);
}

int node_visit(const struct config *config,
               enum error_code (*work)(struct service *service, void *context, struct error *error),
               void *context, struct error *error)
{
    struct node *self = node_new(config);
    int code = steps_start(self, "state", error);
    if (code == EXIT_CLEAN && work(&self->service, context, error) != ERROR_OK)
        code = exit_code_of(error->code);
    steps_end(self);
    node_free(self);
    return code;
}

#include "agent/agent.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "agent/flags/flags.h"
#include "agent/launch/launched.h"
#include "agent/worker/host_variables.h"
#include "base/archive/agent_copy.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define SHUTDOWN_LOOK_MS 50u

struct agent {
    const struct edge_settings *settings;
    struct disk_lock *folder_lock;
    struct relay *relay;
    struct edge_flags *flags;
    bool lacks_flag_port;
    struct room *room;
    _Atomic uint64_t changes;
    _Atomic uint64_t lost_ms; /* since when no node answers, by the steady clock; 0: one does */
    atomic_bool stopping, is_shutting_down, is_in_maintenance;
    int wake_fd;
    _Atomic enum leave_wish leave;          /* changes under `changing` */
    char maintenance_path[PATH_TEXT_BYTES]; /* a folder that exists during maintenance */

    /* Taken in this order. Units come and go with `changing` and `lock`, so that either keeps them where they are. */
    pthread_mutex_t changing; /* held while units are opened and removed, which takes a disk its time */
    pthread_mutex_t lock;     /* of these; with it nobody waits for a disk or a worker */
    struct unit *units[AGENT_UNITS_MAX];
    char names[AGENT_UNITS_MAX][NAME_BYTES_MAX + 1];
    uint32_t unit_count;
    struct contact contact;
    char second_url[256];
    struct renewal_report renewal;
    struct node_access access;
};

static void wake(const struct agent *self)
{
    const uint64_t one = 1;
    (void)!write(self->wake_fd, &one, sizeof one);
}

void agent_note_change(void *context)
{
    struct agent *self = context;
    atomic_fetch_add(&self->changes, 1);
    wake(self);
}

const struct edge_settings *agent_settings(const struct agent *self)
{
    return self->settings;
}

void agent_set_relay(struct agent *self, struct relay *relay)
{
    self->relay = relay;
}

void agent_note_taken_flag_port(struct agent *self)
{
    self->lacks_flag_port = true;
}

bool agent_lacks_flag_port(const struct agent *self)
{
    return self->lacks_flag_port;
}

struct edge_flags *agent_flags(const struct agent *self)
{
    return self->flags;
}

struct room *agent_room(const struct agent *self)
{
    return self->room;
}

struct relay *agent_relay(const struct agent *self)
{
    return self->relay;
}

uint64_t agent_changes(const struct agent *self)
{
    return atomic_load(&self->changes);
}

int agent_wake_fd(const struct agent *self)
{
    return self->wake_fd;
}

void agent_stop(struct agent *self)
{
    atomic_store(&self->stopping, true);
    wake(self);
}

bool agent_is_stopping(const struct agent *self)
{
    return atomic_load(&self->stopping);
}

void agent_note_contact(struct agent *self, const struct contact *contact)
{
    pthread_mutex_lock(&self->lock);
    const uint64_t before_ms = self->contact.answered_ms;
    self->contact = *contact;
    self->contact.answered_ms = contact->answered ? clock_utc_ms() : before_ms;
    self->lost_ms = contact->lost_ms;
    pthread_mutex_unlock(&self->lock);
    if (contact->answered)
        launched_note_answer();
}

void agent_note_second(struct agent *self, const char *url)
{
    pthread_mutex_lock(&self->lock);
    (void)text_print(self->second_url, sizeof self->second_url, "%s", url);
    pthread_mutex_unlock(&self->lock);
}

void agent_contact(struct agent *self, struct contact *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->contact;
    memcpy(out->second_url, self->second_url, sizeof out->second_url);
    pthread_mutex_unlock(&self->lock);
}

void agent_note_renewal(struct agent *self, const struct renewal_report *report)
{
    pthread_mutex_lock(&self->lock);
    self->renewal = *report;
    pthread_mutex_unlock(&self->lock);
}

void agent_renewal(struct agent *self, struct renewal_report *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->renewal;
    pthread_mutex_unlock(&self->lock);
}

void agent_note_access(struct agent *self, const struct node_access *access)
{
    pthread_mutex_lock(&self->lock);
    self->access = *access;
    pthread_mutex_unlock(&self->lock);
}

static void find_access(void *context, struct node_access *out)
{
    struct agent *self = context;
    pthread_mutex_lock(&self->lock);
    *out = self->access;
    pthread_mutex_unlock(&self->lock);
}

/* --- units --- */

/** Names come and go in a host's life. `changing` is held. */
static void forget_unit(struct agent *self, uint32_t place)
{
    struct unit *unit = self->units[place];
    pthread_mutex_lock(&self->lock);
    self->unit_count--;
    for (uint32_t i = place; i < self->unit_count; i++) {
        self->units[i] = self->units[i + 1];
        memcpy(self->names[i], self->names[i + 1], sizeof self->names[i]);
    }
    pthread_mutex_unlock(&self->lock);
    unit_forget(unit);
}

static void make_place(struct agent *self)
{
    uint32_t place = 0;
    while (place < self->unit_count && !unit_is_unused(self->units[place]))
        place++;
    if (place < self->unit_count)
        forget_unit(self, place);
}

/** The first answer comes when agent_open() has found all artifacts. */
static bool is_on_its_way(void *context, const char *name)
{
    struct agent *self = context;
    struct unit_report report;
    bool found = false;
    pthread_mutex_lock(&self->changing);
    for (uint32_t i = 0; i < self->unit_count; i++)
        if (strcmp(self->names[i], name) == 0)
            found = (!unit_report(self->units[i], &report) || !report.well) && report.now.version[0] &&
                    report.stop == DRAIN_UNORDERED;
    pthread_mutex_unlock(&self->changing);
    return found;
}

static bool awaits_neighbour(void *context, const char *name, const struct lease *lease)
{
    struct agent *self = context;
    struct unit_report report;
    bool found = false;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count && !found; i++)
        found = strcmp(self->names[i], name) != 0 && unit_report(self->units[i], &report) &&
                lease_awaits_neighbour(lease, &report);
    pthread_mutex_unlock(&self->lock);
    return found;
}

static bool is_read_by(const struct unit_report *files, const char *name)
{
    for (size_t i = 0; i < AGENT_READERS_MAX; i++)
        if (strcmp(files->named[i], name) == 0)
            return true;
    return !files->named[0][0];
}

static uint32_t list_absences(void *context, const char *name, struct unit_absence out[AGENT_ARTIFACTS_MAX])
{
    struct agent *self = context;
    struct unit_report report;
    pthread_mutex_lock(&self->lock);
    const uint32_t count = self->unit_count;
    for (uint32_t i = 0; i < count; i++) {
        (void)unit_report(self->units[i], &report);
        memcpy(out[i].name, self->names[i], sizeof out[i].name);
        out[i].absence = report.absence;
        out[i].stays = self->leave == LEAVE_NONE && report.stop == DRAIN_UNORDERED;
        out[i].is_starting =
            !report.well && report.stop == DRAIN_UNORDERED && (report.now.version[0] || report.offered);
        out[i].changes_my_files = report.files && report.offered && is_read_by(&report, name);
    }
    pthread_mutex_unlock(&self->lock);
    return count;
}

/** @return the unit, made if need be; NULL with `error`. `changing` is held. */
static struct unit *unit_of(struct agent *self, const char *name, struct error *error)
{
    const struct unit_owner owner = {self->settings, agent_note_change, is_on_its_way, self,
                                     &self->lost_ms, find_access,       self->flags,   awaits_neighbour,
                                     list_absences,  self->leave,       self->room};
    struct unit *unit;
    for (uint32_t i = 0; i < self->unit_count; i++)
        if (strcmp(self->names[i], name) == 0)
            return self->units[i];
    if (self->unit_count == AGENT_UNITS_MAX)
        make_place(self);
    if (self->unit_count == AGENT_UNITS_MAX) {
        (void)error_set(error, ERROR_TOO_BIG, "%s: this host has %u artifacts already, and takes no more",
                        name, AGENT_UNITS_MAX);
        return NULL;
    }
    if (unit_open(&owner, name, &unit, error) != ERROR_OK)
        return NULL;
    pthread_mutex_lock(&self->lock);
    memcpy(self->names[self->unit_count], name, strlen(name) + 1);
    self->units[self->unit_count++] = unit;
    pthread_mutex_unlock(&self->lock);
    return unit;
}

/** Without a launcher, the copies of the agent are left alone. But a user's own artifact may have that name. */
static bool is_unused_agent(const struct agent *self, const char *name)
{
    char folder[PATH_TEXT_BYTES];
    path_join(folder, self->settings->state_dir, "artifacts/" AGENT_COPY_NAME "/versions/" LAUNCH_INSTALLED);
    return !launched_is_on() && text_same(name, AGENT_COPY_NAME) && disk_exists(folder);
}

static void open_found(void *context, const char *name)
{
    struct agent *self = context;
    struct error error = {0};
    if (!name_valid(name) || is_unused_agent(self, name))
        return;
    struct unit *unit = unit_of(self, name, &error);
    struct unit_report report;
    if (!unit) {
        log_error("agent", "an artifact is left alone", "artifact=%s why=\"%s\"", name, error.message);
        return;
    }
    (void)unit_report(unit, &report);
    if (!report.offer_id[0] && unit_is_unused(unit))
        forget_unit(self, self->unit_count - 1);
}

bool agent_each(struct agent *self, void (*visit)(void *context, const struct unit_report *report),
                void *context)
{
    struct unit_report report;
    bool looked = true;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count; i++) {
        looked = unit_report(self->units[i], &report) && looked;
        visit(context, &report);
    }
    pthread_mutex_unlock(&self->lock);
    return looked;
}

/** The last one for this artifact; NULL: there is none. */
static const struct offer *offer_for(const char *name, const struct offer *offers, uint32_t count)
{
    while (count-- > 0)
        if (strcmp(offers[count].name, name) == 0)
            return &offers[count];
    return NULL;
}

void agent_want(struct agent *self, const struct offer *offers, uint32_t count, bool held)
{
    struct error error = {0};
    pthread_mutex_lock(&self->changing);
    for (uint32_t i = 0; i < count; i++) {
        struct unit *unit = unit_of(self, offers[i].name, &error);
        if (unit)
            unit_want(unit, &offers[i], held); /* at once: an unused one may make place for the next */
        else
            log_error("agent", "an offer can't be taken", "artifact=%s why=\"%s\"", offers[i].name,
                      error.message);
    }
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_want(self->units[i], offer_for(self->names[i], offers, count), held);
    pthread_mutex_unlock(&self->changing);
}

void agent_order_restarts(struct agent *self, const struct agent_restart *restarts, uint32_t count,
                          const struct revision *revisions, size_t revision_count)
{
    struct error ignored = {0}; /* agent_want() reports it */
    pthread_mutex_lock(&self->changing);
    for (size_t i = 0; i < revision_count; i++)
        (void)unit_of(self, revisions[i].artifact, &ignored); /* a first offer follows */
    for (uint32_t i = 0; i < self->unit_count; i++) {
        const struct restart_order *order = NULL;
        const struct revision *revision = NULL;
        for (uint32_t j = 0; j < count; j++)
            if (strcmp(restarts[j].name, self->names[i]) == 0)
                order = &restarts[j].order;
        for (size_t j = 0; j < revision_count; j++)
            if (strcmp(revisions[j].artifact, self->names[i]) == 0)
                revision = &revisions[j];
        unit_order_restart(self->units[i], order, revision);
    }
    pthread_mutex_unlock(&self->changing);
}

void agent_order_one_offs(struct agent *self, const struct one_off_order *orders, size_t count)
{
    pthread_mutex_lock(&self->changing);
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_order_one_off(self->units[i], orders, count);
    pthread_mutex_unlock(&self->changing);
}

void agent_note_canaries(struct agent *self, const char *const *names, size_t count,
                         const char *const *of_settings, size_t settings_count)
{
    struct error ignored = {0}; /* agent_want() reports it */
    pthread_mutex_lock(&self->changing);
    for (size_t i = 0; i < count; i++)
        if (name_valid(names[i]))
            (void)unit_of(self, names[i], &ignored); /* a first offer may follow */
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_note_canary(self->units[i], text_is_listed(names, count, self->names[i]),
                         text_is_listed(of_settings, settings_count, self->names[i]));
    pthread_mutex_unlock(&self->changing);
}

void agent_bar_ways_back(struct agent *self, const char *const *names, size_t count)
{
    pthread_mutex_lock(&self->changing);
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_bar_way_back(self->units[i], text_is_listed(names, count, self->names[i]));
    pthread_mutex_unlock(&self->changing);
}

enum error_code agent_command(struct agent *self, const struct offer *offer, struct error *error)
{
    if (self->leave != LEAVE_NONE)
        return error_set(error, ERROR_CONFLICT,
                         "this host is in maintenance; end that with: autonomy fleet undrain %s. Without a "
                         "cluster, remove %s and restart the agent",
                         self->settings->name, self->maintenance_path);
    pthread_mutex_lock(&self->changing);
    struct unit *unit = unit_of(self, offer->name, error);
    const enum error_code code = unit ? unit_command(unit, offer, error) : error->code;
    pthread_mutex_unlock(&self->changing);
    return code;
}

void agent_repair(struct agent *self)
{
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_repair(self->units[i]);
    pthread_mutex_unlock(&self->lock);
}

/* --- leaving the service --- */

static void set_leave(struct agent *self, enum leave_wish leave)
{
    pthread_mutex_lock(&self->changing);
    leave = self->is_shutting_down ? LEAVE_ANYWAY : leave;
    self->leave = leave;
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_leave(self->units[i], leave);
    pthread_mutex_unlock(&self->changing);
    agent_note_change(self);
}

/** An order that isn't stored wouldn't outlast a reboot, so only a forced drain is obeyed then. */
void agent_order_maintenance(struct agent *self, enum maintenance_order order)
{
    const enum leave_wish leave = wishes_find_leave(order, self->leave);
    struct error error = {0};
    if (leave == self->leave || self->is_shutting_down)
        return;
    const enum error_code code = leave == LEAVE_NONE ? disk_remove(self->maintenance_path, &error)
                                                     : disk_folder_make(self->maintenance_path, &error);
    if (code != ERROR_OK)
        log_error("agent", "an order for maintenance can't be stored", "why=\"%s\"", error.message);
    if (code != ERROR_OK && leave != LEAVE_ANYWAY)
        return;
    log_info("agent", leave == LEAVE_NONE ? "maintenance ends" : "maintenance begins", "name=%s",
             self->settings->name);
    self->is_in_maintenance = leave != LEAVE_NONE;
    set_leave(self, leave);
}

void agent_order_stops(struct agent *self, const struct stop_order *orders, size_t count)
{
    pthread_mutex_lock(&self->changing);
    for (const struct stop_order *order = orders; order < orders + count; order++)
        for (uint32_t i = 0; i < self->unit_count; i++)
            if (strcmp(order->artifact, self->names[i]) == 0 && unit_order_stop(self->units[i], order->order))
                agent_note_change(self);
    pthread_mutex_unlock(&self->changing);
}

static void add_progress(void *context, const struct unit_report *report)
{
    enum drain_progress *progress = context;
    *progress = report_drain_progress(report, *progress);
}

static enum drain_progress find_progress(struct agent *self)
{
    enum drain_progress progress = DRAIN_FINISHED;
    (void)agent_each(self, add_progress, &progress);
    return progress;
}

enum drain_progress agent_drain_progress(struct agent *self)
{
    return self->is_in_maintenance ? find_progress(self) : DRAIN_UNORDERED;
}

void agent_shut_down(struct agent *self)
{
    log_info("agent", "the machine shuts down, so workers are drained and stopped", "name=%s",
             self->settings->name);
    self->is_shutting_down = true;
    set_leave(self, LEAVE_ANYWAY);
    while (find_progress(self) != DRAIN_FINISHED)
        clock_sleep(SHUTDOWN_LOOK_MS);
}

/* --- life --- */

enum error_code agent_open(const struct edge_settings *settings, struct agent **out, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    struct disk_lock *lock;
    path_join(path, settings->state_dir, "lock");
    if (disk_folders_make(settings->state_dir, error) != ERROR_OK ||
        disk_lock_take(path, &lock, error) != ERROR_OK)
        return error->code;
    host_variables_store(settings);
    const struct clock clock = clock_system();
    struct agent *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    self->flags = edge_flags_open(settings, &clock);
    self->room = room_new(settings);
    self->folder_lock = lock;
    path_join(self->maintenance_path, settings->state_dir, "maintenance");
    self->leave = disk_exists(self->maintenance_path) ? LEAVE_DRAINED : LEAVE_NONE;
    self->is_in_maintenance = self->leave != LEAVE_NONE;
    node_list_init(&self->access.nodes, settings);
    self->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    CHECK(self->wake_fd >= 0, "no descriptor: %s", strerror(errno));
    pthread_mutex_init(&self->changing, NULL);
    pthread_mutex_init(&self->lock, NULL);
    path_join(path, settings->state_dir, "artifacts");
    pthread_mutex_lock(&self->changing);
    if (launched_is_on())
        open_found(self, AGENT_COPY_NAME);
    const enum error_code code = disk_list(path, open_found, self, error);
    edge_flags_forget_last_run(self->flags);
    pthread_mutex_unlock(&self->changing);
    if (code == ERROR_OK)
        *out = self;
    else
        agent_close(self);
    return code;
}

void agent_close(struct agent *self)
{
    if (!self)
        return;
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_stop(self->units[i]);
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_join(self->units[i]);
    for (uint32_t i = 0; i < self->unit_count; i++)
        unit_free(self->units[i]); /* until here the others may ask how it does */
    room_free(self->room);
    edge_flags_close(self->flags);
    disk_lock_release(self->folder_lock);
    pthread_mutex_destroy(&self->lock);
    pthread_mutex_destroy(&self->changing);
    close(self->wake_fd);
    free(self);
}

#include "node/http/refusals.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/logger.h"
#include "fsm/access/roles.h"
#include "node/http/note.h"

#define MINUTE_MS 60000u

struct kind {
    char principal[PRINCIPAL_BYTES_MAX + 1], permission[NAME_BYTES_MAX + 1], action[NAME_BYTES_MAX + 1];
    enum audit_source source;
    uint64_t count;      /* refusals without a record */
    uint64_t written_ms; /* when this kind's last record was written */
    uint64_t pause_ms;   /* the pause before this kind's next record; 0: the kind is new */
};

struct refusals {
    struct http_server *server;
    struct service *service;
    _Atomic uint32_t pending_count;
    pthread_mutex_t lock;    /* guards what follows */
    uint64_t due_ms;         /* no record is written earlier */
    uint64_t minute_ends_ms; /* see invariant (2) in refusals.h */
    uint32_t records_left;   /* records that may still be written in the current minute */
    uint32_t kind_count;
    struct kind kinds[REFUSAL_KINDS_MAX + 1]; /* the last place is for REFUSAL_OTHERS */
};

/** A record on its way to the log. */
struct pending_record {
    struct pending_record *next;
    struct refusals *refusals;
    struct kind kind; /* a copy, since the kind's slot in the table may be reused */
};

struct refusals *refusals_new(struct http_server *server, struct service *service)
{
    struct refusals *self = memory_zero(1, sizeof *self);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    self->server = server;
    self->service = service;
    return self;
}

static void log_unwritten(const struct kind *kind)
{
    char name[2 * PRINCIPAL_BYTES_MAX];
    log_warn("http", "the node stops, and these refusals may be missing from the audit trail",
             "name=%s action=%s permission=%s count=%llu", logger_quote(kind->principal, name, sizeof name),
             kind->action, kind->permission, (unsigned long long)kind->count);
}

void refusals_free(struct refusals *self)
{
    if (self == NULL)
        return;
    for (const struct kind *kind = self->kinds; kind < self->kinds + self->kind_count; kind++)
        if (kind->count > 0)
            log_unwritten(kind);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

/* --- counting, under the lock --- */

static struct kind make_kind(const struct refusal *refusal)
{
    struct kind kind = {.source = refusal->source};
    (void)text_print(kind.principal, sizeof kind.principal, "%s", refusal->principal);
    (void)text_print(kind.permission, sizeof kind.permission, "%s", refusal->permission);
    (void)text_print(kind.action, sizeof kind.action, "%s", refusal->action);
    return kind;
}

static bool is_same_kind(const struct kind *a, const struct kind *b)
{
    return a->source == b->source && strcmp(a->principal, b->principal) == 0 &&
           strcmp(a->action, b->action) == 0 && strcmp(a->permission, b->permission) == 0;
}

/* A full table reuses the place of the kind that has had nothing to record for longest. */
static struct kind *find_place(struct refusals *self, const struct kind *wanted)
{
    struct kind *place = NULL;
    for (struct kind *kind = self->kinds; kind < self->kinds + self->kind_count; kind++) {
        if (is_same_kind(kind, wanted))
            return kind;
        if (kind->count == 0 && kind < self->kinds + REFUSAL_KINDS_MAX &&
            (place == NULL || kind->written_ms < place->written_ms))
            place = kind;
    }
    if (self->kind_count < REFUSAL_KINDS_MAX)
        place = &self->kinds[self->kind_count++];
    if (place != NULL) {
        *place = *wanted;
        place->count = 0;
        return place;
    }
    if (self->kind_count == REFUSAL_KINDS_MAX)
        self->kinds[self->kind_count++] = make_kind(&(struct refusal){.principal = REFUSAL_OTHERS,
                                                                      .permission = "various",
                                                                      .action = "various",
                                                                      .source = AUDIT_ORCHESTRATOR});
    return &self->kinds[REFUSAL_KINDS_MAX];
}

static uint64_t find_due_ms(const struct kind *kind)
{
    return kind->count == 0 ? UINT64_MAX : kind->pause_ms == 0 ? 0 : kind->written_ms + kind->pause_ms;
}

static void count_refusals(struct refusals *self, const struct kind *more, uint64_t now_ms)
{
    struct kind *kind = find_place(self, more);
    if (kind->count == 0 && now_ms >= kind->written_ms + REFUSAL_PAUSE_MAX_MS)
        kind->pause_ms = 0;
    kind->count += more->count;
    self->due_ms = amount_min(self->due_ms, find_due_ms(kind));
}

/* --- writing --- */

static struct pending_record *take_record(struct refusals *self, struct kind *kind, uint64_t now_ms,
                                          struct pending_record *next)
{
    struct pending_record *record = memory_new(sizeof *record);
    kind->written_ms = now_ms;
    kind->pause_ms =
        kind->pause_ms == 0 ? REFUSAL_PAUSE_MIN_MS : amount_min(2 * kind->pause_ms, REFUSAL_PAUSE_MAX_MS);
    *record = (struct pending_record){.next = next, .refusals = self, .kind = *kind};
    kind->count = 0;
    self->pending_count++;
    return record;
}

static struct pending_record *take_due_records(struct refusals *self, uint64_t now_ms)
{
    struct pending_record *records = NULL;
    if (now_ms >= self->minute_ends_ms) {
        self->minute_ends_ms = now_ms + MINUTE_MS;
        self->records_left = REFUSAL_RECORDS_MAX;
    }
    if (now_ms < self->due_ms || self->records_left == 0)
        return NULL;
    const uint64_t until_ms[] = {0, now_ms}; /* new kinds first */
    for (size_t pass = 0; pass < sizeof until_ms / sizeof until_ms[0]; pass++) {
        self->due_ms = UINT64_MAX;
        for (struct kind *kind = self->kinds; kind < self->kinds + self->kind_count; kind++) {
            if (self->records_left > 0 && find_due_ms(kind) <= until_ms[pass]) {
                self->records_left--;
                records = take_record(self, kind, now_ms, records);
            }
            self->due_ms = amount_min(self->due_ms, find_due_ms(kind));
        }
    }
    return records;
}

/* If a record's outcome is unknown, its refusals are counted again too: a count that is too high is
 * better than a missing refusal. */
static void on_recorded(void *context, const struct outcome *outcome)
{
    struct pending_record *record = context;
    struct refusals *self = record->refusals;
    if (outcome->error != ERROR_OK && outcome->error != ERROR_INVALID) {
        pthread_mutex_lock(&self->lock);
        count_refusals(self, &record->kind, service_now_ms(self->service));
        pthread_mutex_unlock(&self->lock);
    }
    free(record);
    self->pending_count--;
}

/** Call without the lock, because on_recorded() may run at once and needs it. */
static void propose_records(struct refusals *self, struct pending_record *records)
{
    while (records != NULL) {
        struct pending_record *record = records;
        const struct access_denied body = {.principal = record->kind.principal,
                                           .permission = record->kind.permission,
                                           .action = record->kind.action,
                                           .unrecorded = record->kind.count - 1};
        records = record->next;
        note_propose(self->server, self->service,
                     &(struct note){.type = &access_denied_command,
                                    .body = &body,
                                    .source = record->kind.source,
                                    .done = on_recorded,
                                    .context = record});
    }
}

void refusals_turn(struct refusals *self)
{
    pthread_mutex_lock(&self->lock);
    struct pending_record *records = take_due_records(self, service_now_ms(self->service));
    pthread_mutex_unlock(&self->lock);
    propose_records(self, records);
}

void refusals_add(struct refusals *self, const struct refusal *refusal)
{
    struct kind kind = make_kind(refusal);
    kind.count = 1;
    pthread_mutex_lock(&self->lock);
    const uint64_t now_ms = service_now_ms(self->service);
    count_refusals(self, &kind, now_ms);
    struct pending_record *records = take_due_records(self, now_ms);
    pthread_mutex_unlock(&self->lock);
    propose_records(self, records);
}

void refusals_flush(struct refusals *self)
{
    struct pending_record *records = NULL;
    pthread_mutex_lock(&self->lock);
    for (struct kind *kind = self->kinds; kind < self->kinds + self->kind_count; kind++)
        if (kind->count > 0)
            records = take_record(self, kind, service_now_ms(self->service), records);
    pthread_mutex_unlock(&self->lock);
    propose_records(self, records);
}

bool refusals_are_pending(const struct refusals *self)
{
    return self->pending_count > 0;
}

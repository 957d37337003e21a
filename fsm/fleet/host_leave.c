#include "fsm/fleet/host_leave.h"

#include "fsm/access/credential.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_labels.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/fleet/unheard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/turns/standing.h"

/* Fuzzed by: command, state */

#define ENTRY_UNITS 512u /* of work: one for each host, and for each plan that is read for it */
#define SOON_MS     5000u
#define UNDATED     0u /* the stored clock lags, so the next host.forget sets the date */

/* --- the clock and its timers --- */

static struct store_key clock_key(void)
{
    return store_key1('m', span_text("listened"));
}

static uint64_t read_number(struct span value)
{
    return value.bytes == sizeof(uint64_t) ? get_u64(value.data) : 0;
}

static void write_number(struct apply *apply, struct store_key key, uint64_t number)
{
    uint8_t packed[sizeof number];
    put_u64(packed, number);
    store_put(apply->store, &key, span_of(packed, sizeof packed));
}

static uint64_t read_clock_ms(struct reader reader)
{
    const struct store_key key = clock_key();
    SCOPED_BYTES(value, 0);
    return reader_get(reader, &key, &value) ? read_number(bytes_span(&value)) : 0;
}

/* A timer is never cancelled. It does nothing if the host's `silent_ms` has changed since. */
struct timer {
    uint64_t due_ms, silent_ms;
    char host_id[NAME_BYTES_MAX + 1];
};

static struct store_key timers_key(void)
{
    return store_key1('m', span_text("leaving/"));
}

static struct store_key timer_key(uint64_t due_ms, const char *host_id)
{
    struct store_key key = timers_key();
    store_key_append_u64(&key, due_ms);
    store_key_append(&key, span_text(host_id));
    return key;
}

static void set_timer(struct apply *apply, const struct host *host, uint64_t due_ms)
{
    write_number(apply, timer_key(due_ms, host->host_id), host->silent_ms);
}

static bool take_timer(void *context, struct span key, struct span value)
{
    struct timer *timer = context;
    const size_t head = timers_key().length + sizeof timer->due_ms;
    if (key.bytes <= head)
        return true;
    timer->due_ms = get_u64((const uint8_t *)key.data + head - sizeof timer->due_ms);
    timer->silent_ms = read_number(value);
    text_print(timer->host_id, sizeof timer->host_id, "%.*s", (int)(key.bytes - head),
               (const char *)key.data + head);
    return false;
}

/* @return one that is due at UINT64_MAX, if there is none */
static struct timer find_first_timer(struct reader reader)
{
    const struct store_key all = timers_key();
    struct timer timer = {.due_ms = UINT64_MAX};
    reader_scan(reader, &all, false, take_timer, &timer);
    return timer;
}

/* A cluster that hears no host at all is probably cut off itself. */
uint64_t host_forget_due_in_ms(struct reader reader)
{
    const uint64_t *hosts = &reader_meta(reader)->tally[TALLY_HOSTS];
    const uint64_t due_ms = find_first_timer(reader).due_ms;
    if (due_ms == UINT64_MAX || hosts[HEALTH_WELL] + hosts[HEALTH_UNWELL] == 0 || adoption_is_due(reader))
        return UINT64_MAX;
    const uint64_t clock_ms = read_clock_ms(reader);
    return due_ms > clock_ms ? due_ms - clock_ms : 0;
}

static uint64_t find_forget_after_ms(struct apply *apply, const struct host *host)
{
    return credential_host_terms(apply_reader(apply), apply->arena, host->host_id).forget_after_ms;
}

void host_schedule_leaving(struct apply *apply, const struct host *host)
{
    if (find_forget_after_ms(apply, host) != 0)
        set_timer(apply, host, UNDATED);
}

/* --- leaving and returning --- */

static struct store_key forgotten_key(const char *host_id)
{
    return store_key_named("forgotten/", host_id);
}

bool host_read_forgotten(struct reader reader, const char *host_id, struct arena *arena, struct host *out)
{
    const struct store_key key = forgotten_key(host_id);
    return reader_get_record(reader, &key, &host_schema, arena, out);
}

bool host_any_forgotten(struct reader reader)
{
    const struct store_key all = forgotten_key("");
    return reader_has_prefix(reader, &all);
}

/* Its open offers have lost their slots, so a host that returns must wait for new ones. */
static void keep_forgotten(struct apply *apply, struct host *host)
{
    const struct store_key key = forgotten_key(host->host_id);
    host_hide_staged(host);
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        if (host_row_has_offer(row))
            row->plan_id = row->version = row->offer_id = NULL;
    }
    host->relay_order_count = 0;
    host->silent_ms = apply->time_ms + 1; /* unlike that of any earlier timer */
    store_put_record(apply->store, &key, &host_schema, host);
    set_timer(apply, host, UNDATED);
}

static void record_host(struct apply *apply, const char *event_name, const char *action, const char *host_id)
{
    apply_record(apply, &(struct audit_record){.category = AUDIT_ROLLOUT,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = event_name,
                                               .action = action,
                                               .resource_type = "host",
                                               .resource = host_id});
}

static void leave_fleet(struct apply *apply, struct host *host, bool is_by_person)
{
    const struct store_key key = host_key(host->host_id);
    struct plan_errands *errands = plan_errands_open(apply);
    plan_host_leaves(apply, host->host_id);
    settings_note_exposures(apply, host);
    store_delete(apply->store, &key);
    host_uncount(apply, host);
    maintenance_forget(apply, host);
    plan_errands_close(apply, errands);
    if (is_by_person)
        apply_record_attempt(apply, NULL, 0);
    else
        record_host(apply, EVENT_HOST_FORGOTTEN, "forget", host->host_id);
    host_relay_drop(apply, host);
    older_lose_host(apply, host, true);
    if (find_forget_after_ms(apply, host) != 0)
        keep_forgotten(apply, host);
}

bool host_take_back(struct apply *apply, const char *host_id, struct host *out)
{
    const struct store_key key = forgotten_key(host_id);
    if (!host_read_forgotten(apply_reader(apply), host_id, apply->arena, out))
        return false;
    store_delete(apply->store, &key);
    host_write(apply, out);
    record_host(apply, EVENT_HOST_RETURNED, "enrol", host_id);
    return true;
}

static void drop_pins(struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        host->artifacts[i].pin = NULL;
}

/* Under its predecessor's pin, an empty machine would install nothing. Its first report replaces the versions and the way back. */
void host_await_first_report(struct apply *apply, const char *host_id)
{
    const struct store_key key = forgotten_key(host_id);
    struct host host;
    host_labels_end_setup(apply, host_id);
    if (host_read_forgotten(apply_reader(apply), host_id, apply->arena, &host)) {
        drop_pins(&host);
        host.enrolled_ms = host_moment(apply);
        store_put_record(apply->store, &key, &host_schema, &host);
    }
    host_schedule_leaving(apply, &(struct host){.host_id = host_id, .silent_ms = apply->time_ms + 1});
}

/* A token that was issued since the host left is that of its successor. */
static void erase_host(struct apply *apply, const struct host *host, uint32_t *budget)
{
    const struct store_key key = forgotten_key(host->host_id);
    const char *principal = arena_printf(apply->arena, PRINCIPAL_HOST "%s", host->host_id);
    const uint64_t left_ms = store_wall_ms(store_meta(apply->store), host->silent_ms);
    for (const struct credential_found *found = credentials_of(apply_reader(apply), apply->arena, principal);
         found != NULL; found = found->next)
        if (found->credential.terms.invitation != NULL && found->credential.added_ms < left_ms)
            credential_delete(apply, found);
    host_erase_from_plans(apply, host, budget);
    unheard_unmark(apply, host->host_id);
    store_delete(apply->store, &key);
    record_host(apply, EVENT_HOST_ERASED, "erase", host->host_id);
}

/* --- by a person --- */

struct host_remove { /* host.remove */
    const char *host_id, *reason;
};
static const struct field remove_fields[] = {
    ROW(host_remove, host_id, FIELD_NAME, .required = true),
    ROW(host_remove, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema remove_schema = SCHEMA("host.remove", struct host_remove, remove_fields);

static void remove_host(struct apply *apply, const void *body)
{
    const struct host_remove *request = body;
    struct host host;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_HOST_REMOVED, "remove", "host", request->host_id,
                  request->reason);
    if (!host_read(apply_reader(apply), request->host_id, apply->arena, &host)) {
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "there is no host \"%s\"", request->host_id);
        return;
    }
    if (!policy_permit_removal(apply, &host, request->reason))
        return;
    drop_pins(&host); /* only silence keeps them */
    leave_fleet(apply, &host, true);
    unheard_unmark(apply, host.host_id);
    credential_mark_host(apply, host.host_id, true);
    host_labels_end_setup(apply, host.host_id);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_text(answer, "host_id", request->host_id);
}

const struct command_type host_remove_command = {
    .number = 151,
    .name = "host.remove",
    .schema = &remove_schema,
    .handler = remove_host,
    .answer = &host_removed_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_CLUSTER,
    .safety = COMMAND_REVERSIBLE,
};

/* --- by silence --- */

static void run_timer(struct apply *apply, const struct timer *timer, uint64_t clock_ms, uint32_t *budget)
{
    const struct store_key key = timer_key(timer->due_ms, timer->host_id);
    struct host host;
    store_delete(apply->store, &key);
    const bool is_in_fleet = host_read(apply_reader(apply), timer->host_id, apply->arena, &host);
    const bool has_record =
        is_in_fleet || host_read_forgotten(apply_reader(apply), timer->host_id, apply->arena, &host);
    if (!has_record) /* it has joined, and never reported */
        host = (struct host){.host_id = timer->host_id, .silent_ms = timer->silent_ms};
    const uint64_t after_ms = find_forget_after_ms(apply, &host); /* 0: its token was revoked since */
    if (host.silent_ms != timer->silent_ms || (!has_record && after_ms == 0))
        return;
    if (timer->due_ms == UNDATED && after_ms != 0) {
        set_timer(apply, &host, clock_ms + after_ms * (is_in_fleet ? 1 : FORGOTTEN_KEPT_TIMES));
    } else if (!is_in_fleet) {
        erase_host(apply, &host, budget);
    } else if (after_ms != 0) {
        const enum host_need need = host_awaits_adoption(apply_reader(apply), &host) != NULL ||
                                            standing_of(&host, NULL) == STANDING_DRAINED
                                        ? HOST_NEEDED
                                        : host_find_need(apply, &host, budget);
        if (need == HOST_UNNEEDED)
            leave_fleet(apply, &host, false);
        else
            set_timer(apply, &host, clock_ms + (need == HOST_NEEDED ? after_ms : SOON_MS));
    }
}

static void forget_hosts(struct apply *apply, const void *body)
{
    const struct host_forget *request = body;
    const struct reader reader = apply_reader(apply);
    const uint64_t clock_ms = read_clock_ms(reader) + request->listened_ms;
    write_number(apply, clock_key(), clock_ms);
    for (uint32_t budget = ENTRY_UNITS; budget > 0 && !store_failed(apply->store);) {
        const struct timer timer = find_first_timer(reader);
        struct apply_part part;
        if (timer.due_ms > clock_ms)
            return;
        budget--;
        apply_part_begin(apply, &part);
        run_timer(apply, &timer, clock_ms, &budget);
        apply_part_end(apply, &part);
    }
}

static const struct field forget_fields[] = {
    ROW(host_forget, listened_ms, FIELD_U64, .max = LISTENED_MS_MAX),
};
static const struct schema forget_schema = SCHEMA("host.forget", struct host_forget, forget_fields);

const struct command_type host_forget_command = {
    .number = 156,
    .name = "host.forget",
    .schema = &forget_schema,
    .handler = forget_hosts,
    .permission = PERMISSION_SYSTEM,
    .by_node = true,
};

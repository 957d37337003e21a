#include "fsm/fleet/one_off.h"

#include "fsm/apply.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

#define ORDER_MS 10000u /* how long the order to start is sent */

/* --- reports --- */

static bool may_start(const struct host_run *run, const struct host_report *report)
{
    return run->outcome.state == ONE_OFF_ORDERED && text_same(run->incarnation, report->incarnation) &&
           report->followed == NULL;
}

/* An agent that restarts forgets a refusal, and a reboot may lose a result. So a recorded result is final. */
static struct one_off_outcome find_outcome(const struct host_artifact *row, const struct host_report *report)
{
    const struct one_off_outcome *own = &row->run.outcome;
    const struct host_told *told = host_told_of(report, row->told.name);
    const bool is_open = one_off_is_open(own->state);
    if (told != NULL && told->run.id != NULL && told->run.state >= ONE_OFF_RUNNING &&
        (text_same(told->run.id, own->id) ? is_open || own->state == ONE_OFF_UNKNOWN
                                          : !is_open && one_off_is_open(told->run.state)))
        return told->run;
    if (!is_open || !host_report_says_all(report) || (told != NULL && may_start(&row->run, report)))
        return *own;
    return (struct one_off_outcome){
        .id = own->id,
        .state = ONE_OFF_UNKNOWN,
        .detail =
            told == NULL
                ? "the host no longer has the artifact"
                : "the agent has restarted, or the cluster was restored, and the host has no record of it"};
}

static bool is_news(const struct one_off_outcome *before, const struct one_off_outcome *now)
{
    return before->state != now->state || !text_same(before->id, now->id);
}

static void record_end(struct apply *apply, const struct host *host, const struct host_artifact *row)
{
    const struct host_run *run = &row->run;
    struct field_pair fields[] = {{"artifact", row->told.name},
                                  {"command", run->order.command != NULL ? run->order.command : "unknown"},
                                  {"detail", run->outcome.detail != NULL ? run->outcome.detail : "none"},
                                  {"run_id", run->outcome.id},
                                  {"state", one_off_state_names[run->outcome.state]}};
    apply_record(apply,
                 &(struct audit_record){.category = AUDIT_ROLLOUT,
                                        .outcome = run->outcome.state == ONE_OFF_SUCCEEDED ? AUDIT_SUCCESS
                                                                                           : AUDIT_FAILURE,
                                        .event_name = EVENT_HOST_RUN_ENDED,
                                        .action = "run",
                                        .resource_type = "host",
                                        .resource = host->host_id,
                                        .fields = fields,
                                        .field_count = sizeof fields / sizeof fields[0]});
}

void one_off_take_report(struct apply *apply, const struct host *host, struct host_artifact *row,
                         const struct host_report *report)
{
    const struct one_off_outcome outcome = find_outcome(row, report);
    if (!is_news(&row->run.outcome, &outcome))
        return;
    if (!text_same(outcome.id, row->run.outcome.id))
        row->run = (struct host_run){0};
    row->run.outcome = outcome;
    if (!one_off_is_open(outcome.state))
        record_end(apply, host, row);
}

/* --- orders --- */

bool one_off_is_withdrawn(struct reader reader, const struct host *host, const struct host_artifact *row)
{
    struct seats seats;
    struct roster roster;
    roster_open(&roster, reader, row->told.name);
    seats_read_for(&roster, &roster.arena, host, NULL, &seats);
    const char *wanted = wanted_version(seats.plans, seats.count, &seats.is, false).version;
    const bool is_withdrawn = seats.is.on != NULL && wanted_adrift(seats.plans, seats.count, &seats.is) &&
                              wanted != NULL && !text_same(wanted, seats.is.on);
    roster_close(&roster);
    return is_withdrawn;
}

struct one_off_order one_off_find_order(struct reader reader, const struct host *host,
                                        const struct host_artifact *row, const struct host_report *report,
                                        struct host_orders *orders)
{
    const struct host_run *run = &row->run;
    const struct one_off_outcome outcome = find_outcome(row, report);
    const bool is_waiting = report->is_whole && may_start(run, report) && outcome.state == ONE_OFF_ORDERED,
               is_running = report->is_whole && outcome.state == ONE_OFF_RUNNING;
    orders->differs |= reader_meta(reader)->level >= LEVEL_8 && is_news(&run->outcome, &outcome);
    if ((!is_waiting && !is_running) || !text_same(outcome.id, run->outcome.id))
        return (struct one_off_order){0};
    const bool is_wanted = !run->is_cancelled && !one_off_is_withdrawn(reader, host, row);
    if (is_running && is_wanted)
        return (struct one_off_order){0};
    orders->news = orders->is_asked = true;
    if (is_wanted && reader_meta(reader)->time_ms < run->ordered_ms + ORDER_MS)
        return run->order;
    return (struct one_off_order){
        .id = outcome.id, .artifact = row->told.name, .verb = is_running ? ONE_OFF_STOP : ONE_OFF_WITHDRAW};
}

/* --- for people --- */

const char *one_off_say_open(const struct host *host, const struct host_artifact *row, struct arena *arena)
{
    const char *command = row->run.order.command;
    return arena_printf(arena, "%s runs %s%s (to end it: autonomy run %s --stop --host %s --reason REASON)",
                        row->told.name, command != NULL ? "the command " : "a command",
                        command != NULL ? command : "", row->told.name, host->host_id);
}

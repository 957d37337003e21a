#include "node/probe/ledger.h"

#include <stdio.h>

#define WINDOW_OPERATIONS 256u /* checked in about a millisecond, on a node's loop */

/* The checker takes version 0 for unknown. */
static struct history_part describe_count(struct ledger *self, uint32_t counter, uint64_t count)
{
    char key[24];
    snprintf(key, sizeof key, "counter-%u", counter);
    return (struct history_part){
        .key = history_text(self->window, key), .value = (int64_t)count, .version = count + 1};
}

static void open_window(struct ledger *self)
{
    history_free(self->window);
    self->window = history_new();
    self->window_event = self->now.event;
    for (uint32_t i = 0; i < self->counter_count; i++) {
        const struct history_part part = describe_count(self, i, self->now.counts[i]);
        history_add_register(self->window, &(struct history_register){part.key, part.value, part.version});
    }
}

/** @param index  0: it has no answer yet */
static void add_write(struct ledger *self, uint32_t counter, uint64_t count, uint64_t index)
{
    struct history_part part = describe_count(self, counter, count);
    part.version = index != 0 ? part.version : 0;
    history_add(self->window,
                &(struct history_op){.client = counter,
                                     .kind = HISTORY_SET,
                                     .outcome = index != 0 ? HISTORY_OK : HISTORY_UNKNOWN,
                                     .parts = &part,
                                     .part_count = 1,
                                     .invoke_ns = self->writes[counter].event,
                                     .complete_ns = index != 0 ? ++self->now.event : HISTORY_NEVER,
                                     .index = index});
}

static void check_window(struct ledger *self)
{
    struct check_report report;
    for (uint32_t i = 0; i < self->counter_count; i++)
        for (uint64_t attempt = 1; self->writes[i].event != 0 && attempt <= 1 + self->writes[i].doubts;
             attempt++)
            add_write(self, i, self->now.counts[i] + attempt, 0);
    check_history(self->window, &(struct check_options){0}, &report);
    for (uint32_t kind = 0; kind < CHECK_KIND_COUNT && self->violation[0] == '\0'; kind++)
        if (report.results[kind].verdict >= CHECK_VIOLATED)
            snprintf(self->violation, sizeof self->violation, "%s", report.results[kind].message);
    open_window(self);
}

static void check_full_window(struct ledger *self)
{
    if (self->window->op_count >= WINDOW_OPERATIONS)
        check_window(self);
}

void ledger_init(struct ledger *self, uint32_t counter_count)
{
    *self = (struct ledger){.counter_count = counter_count};
    open_window(self);
}

void ledger_done(struct ledger *self)
{
    history_free(self->window);
}

void ledger_begin_write(struct ledger *self, uint32_t counter)
{
    self->writes[counter] = (struct ledger_write){.event = ++self->now.event, .index = self->now.index};
}

void ledger_doubt_write(struct ledger *self, uint32_t counter)
{
    self->writes[counter].doubts++;
}

void ledger_end_write(struct ledger *self, uint32_t counter, uint64_t count, uint64_t index)
{
    struct ledger_write *write = &self->writes[counter];
    const uint64_t least = self->now.counts[counter] + 1, most = least + write->doubts;
    if (count < least)
        self->lost += least - count;
    else if (count > most)
        self->doubled += count - most;
    for (uint64_t earlier = least; earlier < count && earlier < most; earlier++)
        add_write(self, counter, earlier, 0);
    add_write(self, counter, count, index);
    self->changes++;
    self->now.counts[counter] = count;
    if (index > self->now.index || index <= write->index)
        self->now.index = index;
    write->event = 0;
    check_full_window(self);
}

struct ledger_mark ledger_begin_read(struct ledger *self)
{
    self->now.event++;
    return self->now;
}

void ledger_end_read(struct ledger *self, const struct ledger_mark *began, const struct ledger_mark *seen)
{
    struct history_part parts[NODES_MAX];
    bool is_stale = seen->index < began->index;
    for (uint32_t i = 0; i < self->counter_count; i++) {
        parts[i] = describe_count(self, i, seen->counts[i]);
        is_stale |= seen->counts[i] < began->counts[i];
    }
    self->reads++;
    self->stale_reads += is_stale;
    if (began->event >
        self->window_event) /* an earlier read may rightly show less than the window starts from */
        history_add(self->window, &(struct history_op){.client = NODES_MAX,
                                                       .kind = HISTORY_READ,
                                                       .outcome = HISTORY_OK,
                                                       .parts = parts,
                                                       .part_count = self->counter_count,
                                                       .invoke_ns = began->event,
                                                       .complete_ns = ++self->now.event,
                                                       .index = seen->index});
    check_full_window(self);
}

void ledger_report(struct ledger *self, struct arena *arena, struct measurement *out)
{
    check_window(self);
    out->changes = self->changes;
    out->reads = self->reads;
    out->lost = self->lost;
    out->doubled = self->doubled;
    out->stale_reads = self->stale_reads;
    out->violation = self->violation[0] != '\0' ? arena_printf(arena, "%s", self->violation) : NULL;
}

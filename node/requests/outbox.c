#include "node/requests/outbox.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

#define AGAIN_MS   1000u /* between two attempts */
#define BODY_ARENA (1u << 20)

struct outbox {
    struct service *service;
    struct outbox_item *first;
    bool sending; /* the first one */
    uint64_t again_ms;
};

static void drop_first(struct outbox *self)
{
    struct outbox_item *item = self->first;
    self->first = item->next;
    bytes_done(&item->body);
    free(item);
}

static void on_sent(void *context, const struct outcome *outcome)
{
    struct outbox *self = context;
    const bool never = outcome->error == ERROR_INVALID || outcome->error == ERROR_TOO_BIG;
    self->sending = false;
    self->again_ms = clock_now_ms(&self->service->clock) + AGAIN_MS;
    if (outcome->error != ERROR_OK && !never)
        return;
    self->again_ms = 0;
    if (self->first->done(self->first, outcome))
        drop_first(self);
}

void outbox_turn(struct outbox *self)
{
    const struct outbox_item *item = self->first;
    if (!item || self->sending || clock_now_ms(&self->service->clock) < self->again_ms ||
        !self->service->joined || !leader_is_ready(self->service))
        return;
    self->sending = true;
    const struct command_origin origin = {
        .source = item->source, .request_id = item->request_id, .principal = item->principal};
    const struct schema *schema = item->command->schema;
    struct error error = {0};
    SCOPED_ARENA(arena, BODY_ARENA);
    void *body = arena_new(&arena, schema->bytes);
    if (schema_unpack(schema, bytes_span(&item->body), &arena, body, &error) == ERROR_OK)
        change_from(self->service, (struct own_command){item->command, body, schema->bytes}, &origin, on_sent,
                    self);
    else
        change_fail_unsent(ERROR_INVALID, error.message, on_sent, self);
}

void outbox_put(struct outbox *self, struct outbox_item *item, struct own_command command)
{
    struct outbox_item **link = &self->first;
    CHECK(item->done != NULL, "an item needs `done`");
    item->command = command.type;
    bytes_init(&item->body, 0);
    own_command_pack(command, &item->body);
    while (*link)
        link = &(*link)->next;
    *link = item;
}

bool outbox_is_empty(const struct outbox *self)
{
    return self->first == NULL;
}

bool outbox_has(const struct outbox *self, struct own_command command)
{
    const struct outbox_item *item = self->first;
    SCOPED_BYTES(body, 0);
    own_command_pack(command, &body);
    while (item && (item->command != command.type || !span_equal(bytes_span(&item->body), bytes_span(&body))))
        item = item->next;
    return item != NULL;
}

struct outbox *outbox_open(struct service *service)
{
    struct outbox *self = memory_zero(1, sizeof *self);
    self->service = service;
    return self;
}

void outbox_close(struct outbox *self)
{
    while (self && self->first) {
        (void)self->first->done(self->first, NULL);
        drop_first(self);
    }
    free(self);
}

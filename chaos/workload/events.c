/* Followers of the event stream. Each goes on where it stopped, at whichever node, when a stream ends or it
 * has had enough of one. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/net/event_frames.h"
#include "chaos/workload/objects.h"
#include "chaos/workload/record.h"

#define STAYS_MIN_MS 2000u
#define STAYS_MAX_MS 20000u

struct memory {
    bool introduced;
    char name[NAME_BYTES];
    uint64_t last; /* id up to which it has seen everything */
};

static const char *const filters[EVENT_FILTERS] = {NULL, "flags", "rollout"}; /* categories; NULL: all */

static uint32_t filter_of(const struct client *client)
{
    static const uint32_t dealt[] = {0, 0, 1, 2};
    return dealt[client->ordinal % 4];
}

static bool next(struct client *client, struct operation *out)
{
    struct memory *memory = client->memory;
    struct driver *driver = client->driver;
    const char *category = filters[filter_of(client)];
    if (!memory->introduced) {
        snprintf(memory->name, sizeof memory->name, "%s-e%u", driver->run, client->ordinal);
        record_follower(client, memory->name, category);
        memory->introduced = true;
    }
    out->method = "GET";
    int length = snprintf(out->path, sizeof out->path, "/v1/events?%s%s", category != NULL ? "category=" : "",
                          category != NULL ? category : "");
    if (driver_random(driver, 2) == 0)
        snprintf(out->header, sizeof out->header, "Last-Event-ID: %" PRIu64 "\r\n", memory->last);
    else
        snprintf(out->path + length, sizeof out->path - (size_t)length, "%slast_event_id=%" PRIu64,
                 category != NULL ? "&" : "", memory->last);
    out->stays_ns = (STAYS_MIN_MS + driver_random(driver, STAYS_MAX_MS - STAYS_MIN_MS)) * 1000000ull;
    return true;
}

static bool take_frame(void *context, const struct event_frame *frame)
{
    struct client *client = context;
    struct memory *memory = client->memory;
    const uint64_t id = frame->id == EVENT_NONE ? 0 : frame->id;
    if (strcmp(frame->event, "overflow") == 0 || strcmp(frame->event, "end") == 0)
        return true;
    if (frame->data[0] != '\0') {
        record_event(client->driver, memory->name, id);
        client->driver->events++;
    }
    if (id > 0)
        memory->last = id;
    return true;
}

static void stream(struct client *client, struct bytes *bytes)
{
    (void)event_frames_take(bytes, take_frame, client);
}

bool follower_behind(const struct client *client)
{
    const struct memory *memory = client->memory;
    return memory->last < client->driver->trail_ends[filter_of(client)];
}

/* The whole trail comes first: what is recorded between two answers is then no reason to wait for ever. */
static bool next_end(struct client *client, struct operation *out)
{
    const uint32_t number = *(const uint32_t *)client->memory;
    if (number == EVENT_FILTERS)
        return false;
    out->method = "GET";
    snprintf(out->path, sizeof out->path, "/v1/audit?limit=1%s%s", number > 0 ? "&category=" : "",
             number > 0 ? filters[number] : "");
    return true;
}

static void end_seen(struct client *client, struct operation *operation, const json_t *answer)
{
    uint32_t *number = client->memory;
    if (operation->outcome != OUTCOME_OK)
        return; /* and is asked again */
    const json_t *last = json_array_get(json_object_get(answer, "items"), 0);
    client->driver->trail_ends[(*number)++] = (uint64_t)json_integer_value(json_object_get(last, "seq"));
}

const struct workload workload_trail_end = {.name = "trail-end", .next = next_end, .done = end_seen};

const struct workload workload_events = {.name = "events",
                                         .help = "follows the event stream, from node to node",
                                         .share = 8,
                                         .next = next,
                                         .stream = stream,
                                         .memory_bytes = sizeof(struct memory)};

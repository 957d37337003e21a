/* The stream of events as its followers read it: what they take doesn't depend on how the bytes arrive, and an id
 * counts for whole frames only, so that going on after it loses nothing. */
#include <string.h>

#include "base/net/event_frames.h"
#include "fuzz/fuzz.h"

#define FRAMES_MAX 100u

struct seen {
    struct bytes all, arrived;
    unsigned count;
};

static bool take(void *context, const struct event_frame *frame)
{
    struct seen *self = context;
    CHECK(frame->id <= INT64_MAX || frame->id == EVENT_NONE, "an id out of range");
    bytes_printf(&self->all, "%llu %s %s\n", (unsigned long long)frame->id, frame->event, frame->data);
    return ++self->count < FRAMES_MAX;
}

static void feed(struct seen *seen, const char *text, size_t length, size_t piece)
{
    bytes_init(&seen->all, 0);
    bytes_init(&seen->arrived, 0);
    seen->count = 0;
    bool more = true;
    for (size_t at = 0; more && at < length; at += piece) {
        bytes_append(&seen->arrived, text + at, length - at < piece ? length - at : piece);
        more = event_frames_take(&seen->arrived, take, seen);
    }
    CHECK(seen->count <= FRAMES_MAX, "%u frames after the last one that was wanted", seen->count);
    CHECK(!more || seen->arrived.length == 0 || !memmem(seen->arrived.data, seen->arrived.length, "\n\n", 2),
          "a whole frame was left");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    struct seen one, other;
    if (length < 1 || length > 65536)
        return 0;
    const char *text = (const char *)data + 1;
    feed(&one, text, length - 1, length);
    feed(&other, text, length - 1, 1 + data[0] % 9);
    CHECK(span_equal(bytes_span(&one.all), bytes_span(&other.all)), "other frames in other pieces");
    bytes_done(&one.all);
    bytes_done(&one.arrived);
    bytes_done(&other.all);
    bytes_done(&other.arrived);
    return 0;
}

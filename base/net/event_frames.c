#include "base/net/event_frames.h"

#include <string.h>

/* Fuzzed by: events */

/** @return what follows the field's name; NULL: it's another field */
static const char *value_of(const char *line, const char *name)
{
    const size_t length = strlen(name);
    return strncmp(line, name, length) == 0 ? line + length : NULL;
}

static void read_line(const char *line, struct event_frame *out)
{
    const char *value;
    if ((value = value_of(line, "id: ")))
        (void)parse_u64(value, INT64_MAX, &out->id);
    else if ((value = value_of(line, "event: ")))
        out->event = value;
    else if ((value = value_of(line, "data: ")))
        out->data = value;
}

/** @return the line break of the empty line that ends the first frame; NULL: it isn't whole */
static char *find_end(char *text, size_t length)
{
    if (text[0] == '\n')
        return text;
    char *end = memmem(text, length, "\n\n", 2);
    return end ? end + 1 : NULL;
}

bool event_frames_take(struct bytes *arrived, bool (*take)(void *context, const struct event_frame *frame),
                       void *context)
{
    size_t used = 0;
    bool more = true;
    while (more && used < arrived->length) {
        struct event_frame frame = {.id = EVENT_NONE, .event = "", .data = ""};
        char *line = (char *)arrived->data + used, *end = find_end(line, arrived->length - used);
        if (!end)
            break;
        used = (size_t)(end + 1 - (char *)arrived->data);
        for (char *next; line < end; line = next + 1) {
            next = memchr(line, '\n', (size_t)(end - line));
            *next = '\0';
            read_line(line, &frame);
        }
        more = take(context, &frame);
    }
    if (used > 0)
        memmove(arrived->data, arrived->data + used, arrived->length - used);
    arrived->length -= used;
    return more;
}

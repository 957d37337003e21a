/* Numbers, times, names and what others wrote, as they stand in sentences. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/output.h"
#include "fsm/attention/conditions.h"

#define LINE_BYTES_MAX 300u
#define NEAR_MS        3600000u /* a time of day is clear without its day */
#define LAST_LINES     OUTPUT_MARK "\n"

bool time_is_before(struct attention_time *time, uint64_t until_ms)
{
    if (time->now_ms < until_ms && until_ms < time->holds_until_ms)
        time->holds_until_ms = until_ms;
    return time->now_ms < until_ms;
}

const char *words_number(uint64_t number, struct arena *arena)
{
    const char *tail = "";
    for (; number >= 1000; number /= 1000)
        tail = arena_printf(arena, ",%03" PRIu64 "%s", number % 1000, tail);
    return arena_printf(arena, "%" PRIu64 "%s", number, tail);
}

const char *words_count(uint64_t number, const char *noun, struct arena *arena)
{
    return arena_printf(arena, "%s %s%s", words_number(number, arena), noun, number == 1 ? "" : "s");
}

const char *words_of(uint64_t count, uint64_t total, const char *noun, struct arena *arena)
{
    return arena_printf(arena, "%s of %s", words_number(count, arena),
                        words_count(total > count ? total : count, noun, arena));
}

const char *words_percent(uint64_t bps, struct arena *arena)
{
    if (bps >= 1000 || bps % 100 == 0)
        return arena_printf(arena, "%" PRIu64 " %%", (bps + 50) / 100);
    if (bps >= 100 || bps % 10 == 0)
        return arena_printf(arena, "%" PRIu64 ".%" PRIu64 " %%", (bps + 5) / 100, (bps + 5) / 10 % 10);
    return arena_printf(arena, "0.%02" PRIu64 " %%", bps);
}

const char *words_time(uint64_t wall_ms, uint64_t now_ms, struct arena *arena)
{
    char text[TIME_TEXT_BYTES];
    time_format(wall_ms, text);
    return wall_ms < now_ms + NEAR_MS && now_ms < wall_ms + NEAR_MS
               ? arena_printf(arena, "%.8sZ", text + 11)
               : arena_printf(arena, "%.10s %.8sZ", text, text + 11);
}

const char *words_names(const char *const *names, uint64_t count, struct arena *arena)
{
    const char *text = "";
    for (uint64_t i = 0; i < count && i < NAMES_SHOWN; i++)
        text = arena_printf(arena, "%s%s%s", text, i == 0 ? "" : ", ", names[i]);
    return count <= NAMES_SHOWN
               ? text
               : arena_printf(arena, "%s and %s more", text, words_number(count - NAMES_SHOWN, arena));
}

static char *shorten_line(const char *text, struct arena *arena)
{
    size_t length = utf8_fit(text, LINE_BYTES_MAX);
    const bool is_cut = text[length] != '\0';
    while (length > 0 && isspace((unsigned char)text[length - 1]))
        length--;
    const char *end = is_cut ? "..." : length == 0 || strchr(".!?", text[length - 1]) != NULL ? "" : ".";
    char *line = arena_printf(arena, "%.*s%s", (int)length, text, end);
    for (char *at = line; *at != '\0'; at++)
        if (isspace((unsigned char)*at))
            *at = ' ';
    text_disarm(line);
    return line;
}

const char *words_line(const char *text, struct arena *arena)
{
    return text == NULL ? NULL : shorten_line(text, arena);
}

const char *words_sentence(const char *text, struct arena *arena)
{
    if (text == NULL)
        return NULL;
    char *line = shorten_line(text, arena);
    /* a name or a path stays as it is written */
    if (line[0] >= 'a' && line[0] <= 'z' && line[strspn(line, "abcdefghijklmnopqrstuvwxyz'")] == ' ')
        line[0] = (char)(line[0] - 'a' + 'A');
    return line;
}

const char *words_reason(const char *actor, const char *reason, struct arena *arena)
{
    if (!text_given(reason))
        return NULL;
    if (actor == NULL || strcmp(actor, "system") == 0 || strcmp(actor, PRINCIPAL_ANONYMOUS) == 0)
        return words_sentence(reason, arena);
    return words_line(arena_printf(arena, "%s: %s", actor, reason), arena);
}

const char *words_failure(const char *detail, struct arena *arena, const char **output)
{
    const char *lines = detail == NULL ? NULL : strstr(detail, LAST_LINES);
    *output = lines == NULL ? NULL : lines + strlen(LAST_LINES);
    if (!text_given(detail))
        return "no reason was given";
    return lines == NULL ? detail : arena_text(arena, detail, (size_t)(lines - detail));
}

const char *words_quote_host(const char *host_id, const char *detail, struct arena *arena)
{
    const char *output, *reason = words_failure(detail, arena, &output), *last = "";
    for (const char *at = output; at != NULL && *at != '\0'; at += strspn(at, "\n")) {
        const size_t length = strcspn(at, "\n");
        last = arena_printf(arena, ": %.*s", (int)length, at);
        at += length;
    }
    return words_line(arena_printf(arena, "%s: %s%s", host_id, reason, last), arena);
}

const char *words_unconfirmed(uint64_t count, uint64_t total, struct arena *arena)
{
    return arena_printf(arena, "%s %s yet to answer the new leader.", words_of(count, total, "host", arena),
                        count == 1 ? "has" : "have");
}

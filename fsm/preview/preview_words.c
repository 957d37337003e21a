/* Pieces of the sentences of previews: numbers, and lists of names. */
#include <inttypes.h>
#include <stdarg.h>

#include "fsm/preview/preview_internal.h"

#define SENTENCE_BYTES_MAX 4096u

void preview_say(struct telling *self, const char *format, ...)
{
    char sentence[SENTENCE_BYTES_MAX];
    const char *text = self->out->text;
    va_list arguments;
    va_start(arguments, format);
    text_print_list(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    self->out->text = arena_printf(self->arena, "%s%s%s", text ? text : "", text ? " " : "", sentence);
}

const char *preview_number(struct arena *arena, uint64_t number)
{
    const char *groups = "";
    for (; number >= 1000; number /= 1000)
        groups = arena_printf(arena, ",%03" PRIu64 "%s", number % 1000, groups);
    return arena_printf(arena, "%" PRIu64 "%s", number, groups);
}

const char *preview_host_count(struct arena *arena, uint64_t count)
{
    return arena_printf(arena, "%s host%s", preview_number(arena, count), count == 1 ? "" : "s");
}

const char *preview_list(struct arena *arena, const char *const *names, size_t name_count, uint64_t total)
{
    const size_t named = name_count < PREVIEW_NAMES_MAX ? name_count : PREVIEW_NAMES_MAX;
    const char *text = "";
    for (size_t i = 0; i < named; i++)
        text = arena_printf(arena, "%s%s%s", text, i == 0 ? "" : ", ", names[i]);
    return total > named ? arena_printf(arena, "%s and %s more", text, preview_number(arena, total - named))
                         : text;
}

const char *preview_host_names(struct arena *arena, const struct preview_hosts *hosts)
{
    return hosts->name_count == 0
               ? ""
               : arena_printf(arena, ": %s",
                              preview_list(arena, hosts->names, hosts->name_count, hosts->total));
}

void preview_name_host(struct preview_hosts *hosts, struct arena *arena, struct span name)
{
    if (hosts->name_count < PREVIEW_NAMES_MAX)
        hosts->names[hosts->name_count++] = arena_text(arena, name.data, name.bytes);
}

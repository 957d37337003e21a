#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_queue.h"

void check_failed(const char *file, int line, const char *condition, const char *format, ...)
{
    char text[1024] = "";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    log_queue_write_last("%s:%d: check failed: %s: %s", file, line, condition, text);
    abort();
}

void *memory_new(unsigned long bytes)
{
    void *memory = malloc(bytes ? bytes : 1);
    CHECK(memory, "out of memory: %lu bytes wanted", bytes);
    return memory;
}

void *memory_zero(unsigned long count, unsigned long bytes)
{
    void *memory = calloc(count ? count : 1, bytes ? bytes : 1); /* refuses what overflows */
    CHECK(memory, "out of memory: %lu x %lu bytes wanted", count, bytes);
    return memory;
}

void *memory_resize(void *old, unsigned long bytes)
{
    void *memory = realloc(old, bytes ? bytes : 1);
    CHECK(memory, "out of memory: %lu bytes wanted", bytes);
    return memory;
}

char *text_copy(const char *text)
{
    CHECK(text, "no text to copy");
    size_t length = strlen(text) + 1;
    return memcpy(memory_new(length), text, length);
}

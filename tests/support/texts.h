/* Texts in files, for tests: what can't be read or written ends the test. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/disk/file.h"

#define TEXT_BYTES_MAX (16u << 20)

/** @return the whole file; free() it */
static inline char *read_text(const char *path)
{
    struct bytes text;
    struct error error = {0};
    size_t length;
    bytes_init(&text, 0);
    if (file_read_up_to(path, TEXT_BYTES_MAX, &text, &error) != ERROR_OK)
        fail_msg("%s", error.message);
    return (char *)bytes_take(&text, &length);
}

/** Replaces what is there. */
static inline void write_text(const char *path, const char *text)
{
    struct error error = {0};
    if (file_make(path, span_text(text), 0600, true, &error) != ERROR_OK)
        fail_msg("%s", error.message);
}

#include "base/invariant.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/logger.h"

#define TEXT_BYTES 512u

static bool is_tolerant;
static _Atomic uint64_t breaches;

void invariant_note_breach(atomic_flag *is_logged, const char *file, int line, const char *condition,
                           const char *format, ...)
{
    char record[TEXT_BYTES], quoted_record[TEXT_BYTES], quoted_condition[TEXT_BYTES];
    breaches++;
    if (atomic_flag_test_and_set(is_logged))
        return;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(record, sizeof record, format, arguments);
    va_end(arguments);
    if (!is_tolerant)
        check_failed(file, line, condition, "%s", record);
    log_error("state", "an invariant is broken; please report this line",
              "place=%s:%d record=%s condition=%s", file, line,
              logger_quote(record, quoted_record, sizeof quoted_record),
              logger_quote(condition, quoted_condition, sizeof quoted_condition));
}

void invariants_tolerate(void)
{
    is_tolerant = getenv("AUTONOMY_STRICT") == NULL;
}

uint64_t invariants_count_breaches(void)
{
    return breaches;
}

/* What handlers call: refusing, answering, recording. */
#include "fsm/apply.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "fsm/commands.h"
#include "fsm/view.h"

#define DETAIL_BYTES_MAX 1024u /* one sentence, with the values it names */

void apply_attempt(struct apply *apply, enum audit_category category, const char *event_name,
                   const char *action, const char *resource_type, const char *resource, const char *reason)
{
    CHECK(event_name != NULL && resource_type != NULL, "an attempt to %s needs a name and a type", action);
    apply->attempt = (struct audit_record){
        .category = category,
        .outcome = AUDIT_DENIED,
        .event_name = event_name,
        .action = action,
        .resource_type = resource_type,
        .resource = resource,
        .reason = reason,
    };
}

static void refuse_with(struct apply *apply, enum result_code code, const char *key, const char *value,
                        const char *format, va_list arguments)
{
    CHECK(!result_succeeded(code) && code < RESULT_COUNT, "%d is not a refusal", (int)code);
    char detail[DETAIL_BYTES_MAX];
    const int needed = vsnprintf(detail, sizeof(detail), format, arguments);
    CHECK(needed > 0, "a refusal needs a sentence");
    detail[utf8_fit(detail, sizeof(detail))] =
        '\0'; /* what follows would refuse to decode half a character */

    apply->code = code;
    bytes_clear(&apply->body);
    value_map(&apply->body, key ? 2 : 1);
    value_text(&apply->body, "detail", detail);
    if (key)
        value_text(&apply->body, key, value);
}

void apply_refuse(struct apply *apply, enum result_code code, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    refuse_with(apply, code, NULL, NULL, format, arguments);
    va_end(arguments);
}

void apply_refuse_with(struct apply *apply, enum result_code code, const char *key, const char *value,
                       const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    refuse_with(apply, code, key, value, format, arguments);
    va_end(arguments);
}

bool apply_refuse_field(struct apply *apply, const char *path, const char *problem)
{
    apply_refuse_with(apply, RESULT_INVALID, "path", path, "%s: %s", path, problem);
    return false;
}

bool apply_refused(const struct apply *apply)
{
    return !result_succeeded(apply->code);
}

struct bytes *apply_answer(struct apply *apply)
{
    CHECK(!apply_refused(apply), "a refusal has its body already");
    bytes_clear(&apply->body);
    return &apply->body;
}

struct bytes *apply_created(struct apply *apply)
{
    struct bytes *body = apply_answer(apply);
    apply->code = RESULT_CREATED;
    return body;
}

bool apply_named(struct apply *apply, const char *what)
{
    if (strcmp(apply->principal, PRINCIPAL_ANONYMOUS) != 0)
        return true;
    apply_refuse_with(
        apply, RESULT_INVALID, "path", "X-Autonomy-Operator",
        "%s needs to know who does it: --operator you@example.com, or set AUTONOMY_OPERATOR; over "
        "HTTP the header X-Autonomy-Operator",
        what);
    return false;
}

static void add_field(struct apply *apply, struct audit_record *record, struct field_pair added)
{
    struct field_pair *fields = arena_new(apply->arena, (record->field_count + 1) * sizeof *fields);
    if (record->field_count > 0)
        memcpy(fields, record->fields, record->field_count * sizeof *fields);
    fields[record->field_count++] = added;
    record->fields = fields;
}

void apply_record(struct apply *apply, const struct audit_record *record)
{
    struct audit_record whole = *record;
    whole.index = apply->index;
    whole.term = apply->term;
    whole.timestamp = apply_wall_ms(apply);
    whole.source = apply->source;
    if (!whole.actor)
        whole.actor = apply->principal;
    if (!whole.request_id)
        whole.request_id = apply->request_id;
    if (apply->break_glass)
        add_field(apply, &whole, (struct field_pair){"break_glass", "true"});
    if (apply->despite != NULL)
        add_field(apply, &whole, (struct field_pair){"despite", apply->despite});
    const uint64_t seq = rooms.trail.append(apply->store, apply->arena, &whole);
    if (apply->audit_seq == 0)
        apply->audit_seq = seq;
}

void apply_record_attempt(struct apply *apply, struct field_pair *fields, size_t field_count)
{
    CHECK(apply->attempt.resource_type != NULL && !apply_refused(apply), "nothing was attempted, or refused");
    struct audit_record record = apply->attempt;
    record.outcome = AUDIT_SUCCESS;
    record.fields = fields;
    record.field_count = field_count;
    apply_record(apply, &record);
}

const char *apply_number(struct apply *apply, uint64_t number)
{
    return arena_printf(apply->arena, "%" PRIu64, number);
}

struct reader apply_reader(struct apply *apply)
{
    return (struct reader){.store = apply->store};
}

void apply_part_begin(struct apply *apply, struct apply_part *part)
{
    part->outer = apply->arena;
    arena_init(&part->own, APPLY_PART_BYTES);
    apply->arena = &part->own;
}

void apply_part_end(struct apply *apply, struct apply_part *part)
{
    CHECK(apply->arena == &part->own, "parts end in the order in which they began");
    apply->arena = part->outer;
    arena_done(&part->own);
}

void apply_damaged(struct apply *apply, const char *format, ...)
{
    struct error error = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(&error, ERROR_CORRUPT, format, arguments);
    va_end(arguments);
    store_fail(apply->store, &error);
}

void apply_beyond(struct apply *apply, const char *format, ...)
{
    struct error error = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(&error, ERROR_INVALID, format, arguments);
    va_end(arguments);
    store_fail(apply->store, &error);
}

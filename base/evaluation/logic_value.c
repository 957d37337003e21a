/* Values of rules: what counts as true, equal, smaller, and how each reads as a number or a text. The rules are those
 * of JavaScript, since the format comes from there. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/evaluation/logic_internal.h"

/* Fuzzed by: targeting */

#define NUMBER_TEXT_BYTES 40u

struct logic_value logic_of_json(const json_t *json)
{
    switch (json == NULL ? JSON_NULL : json_typeof(json)) {
    case JSON_TRUE:
    case JSON_FALSE:
        return logic_bool(json_is_true(json));
    case JSON_INTEGER:
    case JSON_REAL:
        return logic_number(json_number_value(json));
    case JSON_STRING:
        return logic_text(span_of(json_string_value(json), json_string_length(json)));
    case JSON_ARRAY:
    case JSON_OBJECT:
        return (struct logic_value){.kind = LOGIC_JSON, .json = json};
    case JSON_NULL:
    default:
        return logic_null();
    }
}

bool logic_is_list(const struct logic_value *value)
{
    return value->kind == LOGIC_LIST || (value->kind == LOGIC_JSON && json_is_array(value->json));
}

uint32_t logic_list_count(const struct logic_value *value)
{
    if (value->kind == LOGIC_LIST)
        return value->list.count;
    return value->kind == LOGIC_JSON ? (uint32_t)json_array_size(value->json) : 0; /* 0 of an object */
}

struct logic_value logic_list_at(const struct logic_value *value, uint32_t position)
{
    return value->kind == LOGIC_LIST ? value->list.items[position]
                                     : logic_of_json(json_array_get(value->json, position));
}

bool logic_truth(const struct logic_value *value)
{
    switch (value->kind) {
    case LOGIC_NULL:
        return false;
    case LOGIC_BOOL:
        return value->on;
    case LOGIC_NUMBER:
        return value->number != 0 && !isnan(value->number);
    case LOGIC_TEXT:
        return value->text.bytes > 0;
    case LOGIC_LIST:
    case LOGIC_JSON:
        break;
    }
    return !logic_is_list(value) || logic_list_count(value) > 0;
}

/* strtod() also takes "nan", "0x1p3" and what a locale allows: here only decimal numbers are. */
static double number_of_text(struct span text)
{
    char copy[NUMBER_TEXT_BYTES * 8];
    const char *at = text.data, *end = at + text.bytes;
    while (at < end && (*at == ' ' || (*at >= '\t' && *at <= '\r')))
        at++;
    while (end > at && (end[-1] == ' ' || (end[-1] >= '\t' && end[-1] <= '\r')))
        end--;
    const size_t length = (size_t)(end - at);
    if (length == 0)
        return 0;
    if (length >= sizeof copy)
        return NAN;
    memcpy(copy, at, length);
    copy[length] = '\0';
    if (strspn(copy, "0123456789+-.eE") != length)
        return NAN;
    char *stop;
    const double number = strtod(copy, &stop);
    return *stop == '\0' ? number : NAN;
}

double logic_to_number(const struct logic_value *value)
{
    switch (value->kind) {
    case LOGIC_NULL:
        return 0;
    case LOGIC_BOOL:
        return value->on ? 1 : 0;
    case LOGIC_NUMBER:
        return value->number;
    case LOGIC_TEXT:
        return number_of_text(value->text);
    case LOGIC_LIST:
    case LOGIC_JSON:
        break;
    }
    return NAN;
}

static struct span text_of_number(struct evaluation *self, double number)
{
    char *text = logic_room(self, NUMBER_TEXT_BYTES);
    if (text == NULL)
        return span_text("");
    if (number == floor(number) && fabs(number) < 1e15)
        snprintf(text, NUMBER_TEXT_BYTES, "%.0f", number == 0 ? 0.0 : number);
    else
        for (int digits = 15; digits <= 17; digits++) {
            snprintf(text, NUMBER_TEXT_BYTES, "%.*g", digits, number);
            if (strtod(text, NULL) == number)
                break;
        }
    return span_text(text);
}

static struct span text_of_list(struct evaluation *self, const struct logic_value *value)
{
    struct span whole = span_text("");
    for (uint32_t i = 0; i < logic_list_count(value) && !self->over; i++) {
        const struct logic_value item = logic_list_at(value, i);
        const struct span part = logic_is_list(&item) ? span_text("[...]") : logic_to_text(self, &item);
        char *longer = logic_room(self, whole.bytes + 1 + part.bytes);
        if (longer == NULL)
            break;
        if (whole.bytes > 0)
            memcpy(longer, whole.data, whole.bytes);
        longer[whole.bytes] = ',';
        const size_t from = i > 0 ? whole.bytes + 1 : 0;
        if (part.bytes > 0)
            memcpy(longer + from, part.data, part.bytes);
        whole = span_of(longer, from + part.bytes);
    }
    return whole;
}

struct span logic_to_text(struct evaluation *self, const struct logic_value *value)
{
    switch (value->kind) {
    case LOGIC_NULL:
        break;
    case LOGIC_BOOL:
        return span_text(value->on ? "true" : "false");
    case LOGIC_NUMBER:
        return text_of_number(self, value->number);
    case LOGIC_TEXT:
        return value->text;
    case LOGIC_LIST:
    case LOGIC_JSON:
        return text_of_list(self, value);
    }
    return span_text("");
}

bool logic_same(const struct logic_value *a, const struct logic_value *b)
{
    if (a->kind != b->kind)
        return false;
    switch (a->kind) {
    case LOGIC_NULL:
        return true;
    case LOGIC_BOOL:
        return a->on == b->on;
    case LOGIC_NUMBER:
        return a->number == b->number;
    case LOGIC_TEXT:
        return span_equal(a->text, b->text);
    case LOGIC_LIST:
        return a->list.items == b->list.items && a->list.count == b->list.count;
    case LOGIC_JSON:
        return a->json == b->json;
    }
    return false;
}

bool logic_equal(const struct logic_value *a, const struct logic_value *b)
{
    if (a->kind == b->kind || a->kind == LOGIC_NULL || b->kind == LOGIC_NULL)
        return logic_same(a, b);
    return logic_to_number(a) == logic_to_number(b); /* NaN equals nothing */
}

int logic_compare(const struct logic_value *a, const struct logic_value *b)
{
    if (a->kind == LOGIC_TEXT && b->kind == LOGIC_TEXT) {
        const size_t shorter = a->text.bytes < b->text.bytes ? a->text.bytes : b->text.bytes;
        const int order = shorter > 0 ? memcmp(a->text.data, b->text.data, shorter) : 0;
        if (order != 0)
            return order < 0 ? -1 : 1;
        return a->text.bytes == b->text.bytes ? 0 : a->text.bytes < b->text.bytes ? -1 : 1;
    }
    const double x = logic_to_number(a), y = logic_to_number(b);
    if (isnan(x) || isnan(y))
        return 2;
    return x == y ? 0 : x < y ? -1 : 1;
}

/* A position in a list: "0", "12". */
static bool position_of(struct span part, uint32_t *out)
{
    const char *text = part.data;
    uint32_t position = 0;
    for (size_t i = 0; i < part.bytes; i++) {
        if (text[i] < '0' || text[i] > '9' || position > 100000000u)
            return false;
        position = position * 10 + (uint32_t)(text[i] - '0');
    }
    *out = position;
    return part.bytes > 0;
}

struct logic_value logic_find(const struct logic_value *data, struct span path)
{
    struct logic_value here = *data;
    const char *at = path.data, *end = at + path.bytes;
    while (at <= end && path.bytes > 0) {
        const char *dot = memchr(at, '.', (size_t)(end - at));
        const struct span part = span_of(at, (size_t)((dot != NULL ? dot : end) - at));
        uint32_t position;
        if (logic_is_list(&here))
            here = position_of(part, &position) && position < logic_list_count(&here)
                       ? logic_list_at(&here, position)
                       : logic_null();
        else if (here.kind == LOGIC_JSON)
            here = logic_of_json(json_object_getn(here.json, part.data, part.bytes));
        else
            return logic_null();
        if (dot == NULL)
            break;
        at = dot + 1;
    }
    return here;
}

/* A request that repeats the one before it carries only what has changed. Both ends share these parts of that:
 * agent/sync/repeater.h shortens a request, and node/http/repeats.h makes it whole again.
 *
 * Counts are a text such as "30001,,-2": by how much each integer of some packed values has changed, in their order. An empty
 * item is 0. */
#pragma once

#include "base/schema/schema.h"

#define REPEAT_TAG_BYTES        17u
#define REPEAT_ANSWER_BYTES_MAX 1024u /* a longer answer has news, and won't come again */

/** The members that a repeatable request has beside its own. */
struct repeat {
    const char *repeats, *has, *counts;
};
#define REPEAT_ROWS(record)                                                                                  \
    ROW_AS(                                                                                                  \
        record, repeat.repeats, "repeats", FIELD_TEXT, .max = REPEAT_TAG_BYTES - 1,                          \
        .help =                                                                                              \
            "the first 16 digits of the SHA-256 of the previous body, whose members are the defaults of "    \
            "this one; "                                                                                     \
            "412 if the node doesn't have it. Empty: this body is whole, and the node should remember it"),  \
        ROW_AS(record, repeat.has, "has", FIELD_TEXT, .max = REPEAT_TAG_BYTES - 1,                           \
               .help = "the same digest of the last answer; 204 if this answer would be identical"),         \
        ROW_AS(record, repeat.counts, "counts", FIELD_TEXT,                                                  \
               .help = "by how much each integer in the repeated samples has changed, in the order of "      \
                       "their keys: `30001,,-2`")

/** Names a body by the beginning of its SHA-256. */
void repeat_make_tag(struct span body, char out[REPEAT_TAG_BYTES]);
/** Appends the counts that lead from one packed value to another, each followed by a comma.
 * @return false: they differ in more than their integers */
bool repeat_list_counts(struct span before, struct span after, struct bytes *counts);
/** Adds counts to the integers in all VALUE fields of a record. @return false: they don't fit, and the record is spoiled */
bool repeat_add_counts(const struct schema *schema, void *record, const char *counts, struct arena *arena);
/** Copies the fields that `given` doesn't name from `before` to `record`. The two then share their texts and lists.
 * Beside `counts`, its `artifacts` replace only those of the same name. @return false: `before` lacks one of them */
bool repeat_fill_absent(const struct schema *schema, const struct json_t *given, void *before, void *record);

/* What stands in a person's file, as text: encodings, spellings of keys and values. For document.c. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/error.h"
#include "base/schema/schema.h"

struct json_t;

extern const struct field document_json_field;    /* of document_any, and of whatever stands in it */
extern const struct field document_written_field; /* the same, with scalars as they were written */
extern const struct field document_text_field;    /* any text: of a map, or of a list of texts */

/** Refuses what isn't Unicode, with its line. */
enum error_code document_check_encoding(const char *name, const char *text, size_t length,
                                        struct error *error) MUST_USE;
/** The text as libyaml takes it: JSON's pairs of \u escapes as one character, and its tabs as blanks.
 * Appended to `out`; lines stay where they are. */
void document_readable(const char *text, size_t length, struct bytes *out);
/** The UTF-16 unit of the escape \uXXXX at `at`. @return false: none is there */
bool document_escaped_unit(const char *at, const char *end, uint32_t *unit);
/** What the first value begins with, after comments; '\0': there is none. */
char document_first_character(struct span text);
/** Converts a text that begins with the mark of UTF-16 to UTF-8; leaves any other as it is.
 * @return false: it is no UTF-16 after all */
bool document_to_utf8(struct bytes *text);
/** The key as the table spells it ("Plan-ID" is plan_id), or as it stands. Appended with its NUL. */
void document_key(const char *written, const struct schema *schema, struct bytes *out);
/** Makes a JSON value of a scalar.
 * @param plain  it had no quotes
 * @param field  what it is for; NULL: unknown
 * @return a new reference; NULL: it is .inf or .nan, which JSON lacks */
struct json_t *document_scalar(const char *text, bool plain, const struct field *field);

/* A file that a person wrote, YAML or JSON, as JSON that a table of fields can judge.
 *
 * People quote and spell in their own ways, and a program that refuses what could only mean one thing
 * is a nuisance in an incident. So the table says what a value is for: where a text is asked, 2.40 stays 2.40
 * and 4711 is a text; where a number is asked, "5" is one, 5% of a percentage is 5, 10m of seconds are 600,
 * and 1KiB of bytes are 1024. What could mean two things is left as it stands, for the table to refuse with its line.
 *
 * Without a table a plain scalar is null, true, false or a whole number where it reads as one, and text
 * otherwise. JSON is read by the same parser; its quoted texts are texts. Tags, several documents and doubled
 * keys are refused, and so are the marks of pasted text (document_pasted.h). libyaml decodes the bytes.
 *
 * An alias is read like a copy of its anchor's value, by the table of the place where the alias is, and counts
 * towards the bounds like one. `<<` merges mappings. A top-level key that begins with "x-" and holds an anchor
 * is only there for it, and is left out. */
#pragma once

#include <stddef.h>

#include "base/error.h"
#include "base/schema/schema.h"

#define DOCUMENT_BYTES_MAX         (1024u * 1024u) /* a request's body takes no more */
#define DOCUMENT_DEPTH_MAX         32u
#define DOCUMENT_VALUES_MAX        65536u
#define DOCUMENT_TEXT_BYTES_MAX    (2u * DOCUMENT_BYTES_MAX) /* of keys and scalars, with aliases expanded */
#define DOCUMENT_RECORDS_BYTES_MAX (256u * DOCUMENT_BYTES_MAX) /* a file with one record a line */

struct json_t;

/** Instead of a table: the file holds any JSON, maybe written as YAML. Plain scalars follow the core schema of
 * YAML 1.2, but 007 stays a text: YAML 1.1 reads it as octal, and people mean a postcode. */
extern const struct schema document_any;

struct document {
    const char *name;     /* of the file; borrowed */
    struct json_t *json;  /* an object, a list or a scalar */
    struct json_t *texts; /* of document_any: `json` with each scalar but null as it was written; else NULL */
    struct json_t *lines; /* "stages[0].target": on which line it stands */
    size_t second_line; /* where a second document began, which was taken for a part of the first; 0: none */
};

/** @param name  for messages: "plan.yaml:3: ..."
 * @param schema  what it should be; NULL: anything
 * @return ERROR_INVALID or ERROR_TOO_BIG; `out` is filled on success only */
enum error_code document_parse(const char *name, const char *text, size_t length, const struct schema *schema,
                               struct document *out, struct error *error) MUST_USE;
/** As document_parse(), for the manifest in an archive, which can't be corrected: the marks of pasted text are removed. */
enum error_code document_parse_archived(const char *name, struct span text, const struct schema *schema,
                                        struct document *out, struct error *error) MUST_USE;
/** Reads a whole file ("-": standard input).
 * @return ERROR_NOT_FOUND, ERROR_IO, ERROR_TOO_BIG past `bytes_max`, and the above */
enum error_code document_load(const char *path, size_t bytes_max, const struct schema *schema,
                              struct document *out, struct error *error) MUST_USE;
/** Reads a file of records: one {...} a line, or one list of them. Each is read by `schema`, and given to `visit`.
 * @return the first error, of the file or of `visit`, after the file's name and the record's line */
typedef enum error_code document_record_fn(void *context, struct json_t *record, struct error *error);
enum error_code document_load_records(const char *path, const struct schema *schema,
                                      document_record_fn *visit, void *context, struct error *error) MUST_USE;
void document_done(struct document *self);
/** Judges it by the table. `json` is what the file holds, or that with more on top.
 * @param faults  gets a line for each: "plan.yaml:7: stages[0].target.percent: ...\n"
 * @return whether there is none */
bool document_take(const struct document *self, const struct json_t *json, const struct schema *schema,
                   struct arena *arena, void *record, struct bytes *faults);
/** One more fault, with its line. */
void document_fault(const struct document *self, const char *path, struct bytes *faults, const char *format,
                    ...) PRINTF(4, 5);
/** "plan.yaml:7", the line of the value, or of the nearest that it belongs to; the name alone when none of it
 * is there. Appended to `out`. */
void document_place(const struct document *self, const char *path, struct bytes *out);
/** JSON (objects, lists, scalars) as block YAML, which reads back as the same. @param text  malloc'd */
enum error_code document_write(const struct json_t *json, char **text, struct error *error) MUST_USE;
/** What a plain scalar is without a table. A new reference. */
struct json_t *document_plain(const char *text);
/** At its top level. */
size_t document_count_keys(const struct document *self);
/** Sets a key of its top level, if that is an object. */
void document_put_text(struct document *self, const char *key, const char *text);

#include "base/document/document.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/document/document_nodes.h"
#include "base/document/document_pasted.h"
#include "base/document/document_text.h"

/* Fuzzed by: plan, config */

#define SECOND_DOCUMENT "a second document begins here (---), which would be ignored; remove this line"
#define PATH_BYTES_MAX  1024u /* what has a longer path is found on the line of what it belongs to */

struct parsing {
    const struct document_nodes *nodes;
    json_t *lines;
    uint32_t values; /* these two with aliases expanded */
    size_t text_bytes;
    struct error *error;
};

/* What the table says of the value that is read now, and where it stands. */
struct asked {
    const char *path;
    uint32_t depth;              /* from 1 */
    const struct schema *schema; /* of an object; NULL: none is known */
    const struct field *field;   /* of a scalar, a list or a map */
};

static enum error_code refuse(struct parsing *self, const struct document_node *node, enum error_code code,
                              const char *what)
{
    return document_node_refuse(self->nodes, node, code, what, self->error);
}

static const struct document_node *resolve(const struct document_node *node)
{
    return node - node->back;
}

static bool is_untyped(const struct field *field)
{
    return field == &document_json_field || field == &document_written_field ||
           (field != NULL && field->of_words);
}

static enum error_code read_value(struct parsing *self, const struct document_node *node,
                                  const struct asked *asked, json_t **out);

/* --- scalars --- */

static enum error_code count_text(struct parsing *self, const struct document_node *node)
{
    self->text_bytes += strlen(node->text);
    return self->text_bytes > DOCUMENT_TEXT_BYTES_MAX
               ? refuse(self, node, ERROR_TOO_BIG, "aliases expand to more than 2 MiB of text")
               : ERROR_OK;
}

struct scalar {
    struct span text;
    bool plain;
};

static enum error_code read_text(struct parsing *self, const struct document_node *node, enum scalar_use use,
                                 struct scalar *out)
{
    const struct span written = span_text(node->text);
    *out = (struct scalar){scalar_is_trimmed(node, use) ? document_trim(written) : written, node->plain};
    if (self->nodes->is_archived) {
        out->text = pasted_mend_scalar(node, use, &out->plain);
        return ERROR_OK;
    }
    const char *fault = pasted_find_fault(self->nodes, node, use);
    return fault == NULL ? ERROR_OK : refuse(self, node, ERROR_INVALID, fault);
}

static enum scalar_use use_of(const struct field *field)
{
    if (field == &document_text_field || (field != NULL && field->of_words))
        return SCALAR_WORD;
    return field == NULL || field->type == FIELD_TEXT || field->type == FIELD_VALUE ? SCALAR_PROSE
                                                                                    : SCALAR_TYPED;
}

static enum error_code read_scalar(struct parsing *self, const struct document_node *node,
                                   const struct asked *asked, json_t **out)
{
    struct scalar scalar;
    enum error_code code = count_text(self, node);
    if (code != ERROR_OK || (code = read_text(self, node, use_of(asked->field), &scalar)) != ERROR_OK)
        return code;
    *out = document_scalar(scalar.text, scalar.plain, asked->field);
    return *out != NULL ? ERROR_OK
                        : refuse(self, node, ERROR_INVALID, "JSON has no such number; put a text in quotes");
}

/* --- collections --- */

static void note_line(struct parsing *self, const char *path, const struct document_node *node)
{
    if (path[0] != '\0' && strlen(path) < PATH_BYTES_MAX - 8) /* else it may have been cut */
        json_object_set_new(self->lines, path, json_integer((json_int_t)node->line));
}

static enum error_code read_list(struct parsing *self, const struct document_node *node,
                                 const struct asked *list, json_t *out)
{
    char path[PATH_BYTES_MAX];
    const bool records = list->field != NULL && list->field->type == FIELD_LIST;
    const bool texts = list->field != NULL && list->field->type == FIELD_TEXTS;
    const struct asked one = {.path = path,
                              .depth = list->depth + 1,
                              .schema = records ? list->field->schema : NULL,
                              .field = texts                     ? &document_text_field
                                       : is_untyped(list->field) ? list->field
                                                                 : NULL};
    for (uint32_t i = 1; i < node->size; i += node[i].size) {
        json_t *value = NULL;
        text_print(path, sizeof path, "%s[%zu]", list->path, json_array_size(out));
        note_line(self, path, &node[i]);
        const enum error_code code = read_value(self, &node[i], &one, &value);
        if (code != ERROR_OK)
            return code;
        CHECK(json_array_append_new(out, value) == 0, "out of memory");
    }
    return ERROR_OK;
}

/* The value of a key: what the table says of it. */
static struct asked asked_of(const struct asked *object, const char *key, const char *path)
{
    struct asked member = {.path = path, .depth = object->depth + 1};
    if (object->field != NULL && object->field->type == FIELD_MAP)
        member.field = &document_text_field;
    else if (is_untyped(object->field))
        member.field = object->field;
    else if (object->schema != NULL)
        member.field = schema_field(object->schema, key);
    if (member.field != NULL && member.field->type == FIELD_STRUCT)
        member.schema = member.field->schema;
    return member;
}

/* One "key: value". */
static enum error_code read_pair(struct parsing *self, const struct document_node *node,
                                 const struct asked *object, json_t *out)
{
    const struct document_node *written = resolve(node), *given = node + node->size;
    if (written->kind != NODE_SCALAR)
        return refuse(self, node, ERROR_INVALID, "a key must be a text");
    enum error_code code = count_text(self, written);
    if (code != ERROR_OK ||
        (object->path[0] == '\0' && given->has_anchor && strncmp(written->text, "x-", 2) == 0))
        return code;
    struct scalar scalar;
    if ((code = read_text(self, written, SCALAR_KEY, &scalar)) != ERROR_OK)
        return code;
    char path[PATH_BYTES_MAX];
    json_t *value = NULL;
    SCOPED_BYTES(name, 0);
    document_key(scalar.text, object->schema, &name);
    const char *key = (const char *)name.data;
    text_print(path, sizeof path, "%s%s%s", object->path, object->path[0] ? "." : "", key);
    const struct asked member = asked_of(object, key, path);
    note_line(self, path, node);
    code = json_object_get(out, key) != NULL
               ? error_set(self->error, ERROR_INVALID, "%s:%zu: %s is given twice", self->nodes->name,
                           node->line, path)
               : read_value(self, given, &member, &value);
    if (code == ERROR_OK)
        CHECK(json_object_set_new(out, key, value) == 0, "out of memory");
    return code;
}

/* The value of "<<": a mapping, or a list of them, of which the first to have a key wins. */
static enum error_code read_merged(struct parsing *self, const struct document_node *given,
                                   const struct asked *object, json_t *out)
{
    const struct document_node *node = resolve(given);
    struct asked source = *object;
    source.depth++; /* merges of merges end somewhere */
    for (uint32_t i = node->kind == NODE_LIST ? 1 : 0; i < node->size; i += node[i].size) {
        json_t *value = NULL;
        if (resolve(&node[i])->kind != NODE_MAPPING)
            return refuse(self, given, ERROR_INVALID, "<< takes a mapping, or a list of mappings");
        const enum error_code code = read_value(self, &node[i], &source, &value);
        if (code != ERROR_OK)
            return code;
        json_object_update_missing(out, value);
        json_decref(value);
    }
    return ERROR_OK;
}

static bool is_merge_key(const struct document_node *key)
{
    return key->plain && strcmp(key->text, "<<") == 0;
}

static const struct document_node *next_key(const struct document_node *key)
{
    const struct document_node *value = key + key->size;
    return value + value->size;
}

/* What is merged is read first: a mapping's own keys win, and so do their lines. */
static enum error_code read_mapping(struct parsing *self, const struct document_node *node,
                                    const struct asked *object, json_t *out)
{
    const struct document_node *key, *end = node + node->size;
    json_t *merged = json_object();
    enum error_code code = ERROR_OK;
    for (key = node + 1; key < end && code == ERROR_OK; key = next_key(key))
        if (is_merge_key(key) && (code = count_text(self, key)) == ERROR_OK)
            code = read_merged(self, key + 1, object, merged);
    for (key = node + 1; key < end && code == ERROR_OK; key = next_key(key))
        if (!is_merge_key(key))
            code = read_pair(self, key, object, out);
    json_object_update_missing(out, merged);
    json_decref(merged);
    return code;
}

static enum error_code read_value(struct parsing *self, const struct document_node *node,
                                  const struct asked *asked, json_t **out)
{
    if (asked->depth > DOCUMENT_DEPTH_MAX)
        return refuse(self, node, ERROR_INVALID, "nested deeper than 32 levels, with aliases expanded");
    if (++self->values > DOCUMENT_VALUES_MAX)
        return refuse(self, node, ERROR_TOO_BIG, "more than 65536 values, with aliases expanded");
    node = resolve(node);
    if (node->kind == NODE_SCALAR)
        return read_scalar(self, node, asked, out);
    json_t *value = node->kind == NODE_LIST ? json_array() : json_object();
    const enum error_code code = node->kind == NODE_LIST ? read_list(self, node, asked, value)
                                                         : read_mapping(self, node, asked, value);
    if (code == ERROR_OK)
        *out = value;
    else
        json_decref(value);
    return code;
}

/* --- the one document --- */

/* What follows a second "---" is read, too: all faults at once. @param out  the caller's, whatever is returned */
static enum error_code read_documents(const struct document_nodes *nodes, const struct asked *root,
                                      json_t *lines, json_t **out, struct error *error)
{
    struct parsing parsing = {.nodes = nodes, .lines = lines, .error = error};
    const struct document_node *all = nodes->items;
    enum error_code code = read_value(&parsing, &all[1], root, out);
    for (uint32_t i = all->size; code == ERROR_OK && i < nodes->count; i += all[i].size) {
        if (all[i + 1].kind == NODE_MAPPING && json_is_object(*out))
            code = read_mapping(&parsing, &all[i + 1], root, *out);
        else if (all[i + 1].kind != NODE_SCALAR)
            code = refuse(&parsing, &all[i], ERROR_INVALID, "a second document begins here (---)");
    }
    return code;
}

static enum error_code read_nodes(const struct document_nodes *nodes, const struct schema *schema,
                                  const struct field *field, struct document *out, struct error *error)
{
    if (nodes->count == 0)
        return error_set(error, ERROR_INVALID, "%s: the file is empty", nodes->name);
    const uint32_t second = nodes->items[0].size;
    struct document read = {.name = nodes->name,
                            .lines = json_object(),
                            .second_line = second < nodes->count ? nodes->items[second].line : 0};
    struct asked root = {.path = "", .depth = 1, .schema = schema, .field = field};
    enum error_code code = read_documents(nodes, &root, read.lines, &read.json, error);
    root.field = &document_written_field;
    if (code == ERROR_OK && field == &document_json_field)
        code = read_documents(nodes, &root, read.lines, &read.texts, error);
    if (code == ERROR_OK && read.second_line != 0 && schema == NULL)
        code = error_set(error, ERROR_INVALID, "%s:%zu: " SECOND_DOCUMENT, nodes->name, read.second_line);
    if (code == ERROR_OK)
        *out = read;
    else
        document_done(&read);
    return code;
}

/* A readable text, which is a file or one of its lines. */
struct part {
    const char *name;
    size_t first_line;
    struct span text;
    bool is_archived;
};

static enum error_code parse_part(const struct part *part, const struct schema *schema,
                                  const struct field *field, struct document *out, struct error *error)
{
    struct document_nodes nodes = {
        .name = part->name, .first_line = part->first_line, .is_archived = part->is_archived};
    enum error_code code = document_nodes_read(&nodes, part->text, error);
    if (code == ERROR_OK)
        code = read_nodes(&nodes, schema, field, out, error);
    document_nodes_done(&nodes);
    return code;
}

static enum error_code parse_file(struct part file, const struct schema *schema, struct document *out,
                                  struct error *error)
{
    if (file.text.bytes > DOCUMENT_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "%s: larger than %u bytes", file.name, DOCUMENT_BYTES_MAX);
    SCOPED_BYTES(readable, 0);
    if (file.text.bytes > 0)
        (file.is_archived ? pasted_mend_file : document_readable)(file.text, &readable);
    file.text = bytes_span(&readable);
    return parse_part(&file, schema, schema == &document_any ? &document_json_field : NULL, out, error);
}

enum error_code document_parse(const char *name, const char *text, size_t length, const struct schema *schema,
                               struct document *out, struct error *error)
{
    return parse_file((struct part){name, 1, span_of(text, length), false}, schema, out, error);
}

enum error_code document_parse_archived(const char *name, struct span text, const struct schema *schema,
                                        struct document *out, struct error *error)
{
    return parse_file((struct part){name, 1, text, true}, schema, out, error);
}

/* --- files --- */

static const char *name_of(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

static enum error_code load_text(const char *path, size_t bytes_max, struct bytes *out, struct error *error)
{
    char block[4096];
    size_t length;
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file)
        return error_set(error, errno == ENOENT ? ERROR_NOT_FOUND : ERROR_IO, "%s: %s", path,
                         strerror(errno));
    while (out->length <= bytes_max && (length = fread(block, 1, sizeof block, file)) > 0)
        bytes_append(out, block, length);
    const bool failed = ferror(file) != 0;
    const int reason = errno;
    if (file != stdin)
        fclose(file);
    if (failed)
        return error_set(error, ERROR_IO, "%s: %s", path, strerror(reason));
    if (out->length > bytes_max)
        return error_set(error, ERROR_TOO_BIG, "%s: larger than %zu bytes", path, bytes_max);
    return ERROR_OK;
}

static const char *text_of(const struct bytes *text)
{
    return text->length > 0 ? (const char *)text->data : "";
}

enum error_code document_load(const char *path, size_t bytes_max, const struct schema *schema,
                              struct document *out, struct error *error)
{
    SCOPED_BYTES(text, 0);
    enum error_code code = load_text(path, bytes_max, &text, error);
    if (code == ERROR_OK)
        code = document_parse(name_of(path), text_of(&text), text.length, schema, out, error);
    return code;
}

struct records {
    const struct schema *schema;
    document_record_fn *visit;
    void *context;
    struct error *error;
};

static enum error_code visit_record(const struct records *self, const char *name, size_t line, json_t *record)
{
    struct error fault = {0};
    const enum error_code code = self->visit(self->context, record, &fault);
    return code == ERROR_OK ? code : error_set(self->error, code, "%s:%zu: %s", name, line, fault.message);
}

/* One record, or a list of them. */
static enum error_code visit_part(const struct records *self, const struct part *part)
{
    const struct field list = {.type = FIELD_LIST, .schema = self->schema};
    struct document read = {0};
    if (part->text.bytes > DOCUMENT_BYTES_MAX)
        return error_set(self->error, ERROR_TOO_BIG, "%s:%zu: larger than %u bytes; write one record a line",
                         part->name, part->first_line, DOCUMENT_BYTES_MAX);
    enum error_code code = parse_part(part, self->schema, &list, &read, self->error);
    if (code == ERROR_OK && read.second_line != 0)
        code =
            error_set(self->error, ERROR_INVALID, "%s:%zu: " SECOND_DOCUMENT, part->name, read.second_line);
    if (code == ERROR_OK && !json_is_array(read.json))
        code = visit_record(self, part->name, part->first_line, read.json);
    for (size_t i = 0; code == ERROR_OK && i < json_array_size(read.json); i++) {
        char path[32];
        snprintf(path, sizeof path, "[%zu]", i);
        const size_t line = (size_t)json_integer_value(json_object_get(read.lines, path));
        code = visit_record(self, part->name, line, json_array_get(read.json, i));
    }
    document_done(&read);
    return code;
}

static enum error_code visit_records(const struct records *self, const char *name, struct span text)
{
    const char first = document_first_character(text), *at = text.data;
    if (first != '{')
        return first == '\0' ? ERROR_OK : visit_part(self, &(struct part){name, 1, text, false});
    enum error_code code = ERROR_OK;
    for (size_t from = 0, number = 1; code == ERROR_OK && from < text.bytes; number++) {
        const char *end = memchr(at + from, '\n', text.bytes - from);
        const struct part line = {name, number,
                                  span_of(at + from, (end ? (size_t)(end - at) : text.bytes) - from), false};
        if (document_first_character(line.text) != '\0')
            code = visit_part(self, &line);
        from += line.text.bytes + 1;
    }
    return code;
}

enum error_code document_load_records(const char *path, const struct schema *schema,
                                      document_record_fn *visit, void *context, struct error *error)
{
    const struct records records = {schema, visit, context, error};
    SCOPED_BYTES(text, 0);
    SCOPED_BYTES(readable, 0);
    enum error_code code = load_text(path, DOCUMENT_RECORDS_BYTES_MAX, &text, error);
    /* The text is split into lines before libyaml sees it, which works only in UTF-8. */
    if (code == ERROR_OK &&
        (!utf8_valid(text_of(&text), text.length) || memchr(text_of(&text), 0, text.length)))
        code = error_set(error, ERROR_INVALID, "%s: not UTF-8; save the file as plain text in UTF-8",
                         name_of(path));
    for (size_t i = 0; i + 1 < text.length; i++) /* as in YAML, CR alone ends a line too */
        if (text.data[i] == '\r' && text.data[i + 1] != '\n')
            text.data[i] = '\n';
    if (code == ERROR_OK) {
        document_readable(span_of(text_of(&text), text.length), &readable);
        code = visit_records(&records, name_of(path), span_of(text_of(&readable), readable.length));
    }
    return code;
}

void document_done(struct document *self)
{
    json_decref(self->json);
    json_decref(self->texts);
    json_decref(self->lines);
    *self = (struct document){0};
}

void document_place(const struct document *self, const char *path, struct bytes *out)
{
    char *nearest = memory_new(strlen(path) + 1);
    const json_t *line = NULL;
    memcpy(nearest, path, strlen(path) + 1);
    for (size_t length = strlen(nearest); length > 0 && line == NULL;) {
        line = json_object_get(self->lines, nearest);
        do
            length--;
        while (length > 0 && nearest[length] != '.' && nearest[length] != '[');
        nearest[length] = '\0';
    }
    free(nearest);
    bytes_append_text(out, self->name);
    if (line != NULL)
        bytes_printf(out, ":%lld", (long long)json_integer_value(line));
}

void document_fault(const struct document *self, const char *path, struct bytes *faults, const char *format,
                    ...)
{
    struct error error = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)error_setv(&error, ERROR_INVALID, format, arguments);
    va_end(arguments);
    document_place(self, path, faults);
    bytes_printf(faults, ": %s\n", error.message);
}

struct judging {
    const struct document *document;
    struct bytes *faults;
};

static void hear_fault(void *context, const char *path, const char *message)
{
    const struct judging *judging = context;
    document_fault(judging->document, path, judging->faults, "%s", message);
}

bool document_take(const struct document *self, const json_t *json, const struct schema *schema,
                   struct arena *arena, void *record, struct bytes *faults)
{
    const size_t before = faults->length;
    struct judging judging = {self, faults};
    struct error error = {0};
    if (self->second_line != 0)
        bytes_printf(faults, "%s:%zu: " SECOND_DOCUMENT "\n", self->name, self->second_line);
    const enum error_code code =
        schema_from_json_telling(schema, json, arena, record, hear_fault, &judging, &error);
    if (code != ERROR_OK && code != ERROR_INVALID)
        document_fault(self, "", faults, "%s", error.message);
    return faults->length == before;
}

size_t document_count_keys(const struct document *self)
{
    return json_object_size(self->json);
}

void document_put_text(struct document *self, const char *key, const char *text)
{
    (void)json_object_set_new(self->json, key, json_string(text));
}

#include "fsm/cluster/label.h"

#include <stdio.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/commands.h"
#include "fsm/environment.h"
#include "fsm/view.h"

#define ARENA_BYTES    (64u * 1024u)
#define CONSOLE        "/console"
#define URL_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_~:/[]%"

const char *const label_colour_names[LABEL_COLOUR_COUNT] = {"grey", "blue",   "green",
                                                            "red",  "violet", "orange"};

struct label_row { /* key 'm' "label" */
    const char *name, *url;
    uint32_t colour;
};
static const struct field row_fields[] = {
    ROW(label_row, name, FIELD_NAME),
    ROW(label_row, colour, FIELD_ENUM, .names = label_colour_names, .names_count = LABEL_COLOUR_COUNT),
    ROW(label_row, url, FIELD_TEXT, .max = LABEL_URL_BYTES_MAX),
};
static const struct schema label_schema = SCHEMA("label", struct label_row, row_fields);

struct label_set { /* what is absent stays as it is */
    const char *name, *colour, *url, *reason, *environments;
};
static const struct field set_fields[] = {
    ROW(label_set, name, FIELD_NAME, .help = "what people call the cluster: shop-eu"),
    ROW(label_set, colour, FIELD_TEXT, .max = NAME_BYTES_MAX,
        .help = "grey, blue, green, red, violet or orange"),
    ROW(label_set, url, FIELD_TEXT, .max = LABEL_URL_BYTES_MAX,
        .help = "where browsers reach the cluster, for the links in alerts; empty: alerts have no link"),
    ROW(label_set, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    ROW(label_set, environments, FIELD_TEXT, .max = REASON_BYTES_MAX, .omit_empty = true,
        .level = ADDED_LATER,
        .help = "a label and up to 8 values, production first: env=prod,staging; or none"),
};
static const struct schema set_schema = SCHEMA("label.set", struct label_set, set_fields);

/* --- reading --- */

static struct store_key label_key(void)
{
    return store_key1('m', span_text("label"));
}

static struct label_row read_row(struct reader reader, struct arena *arena)
{
    const struct store_key key = label_key();
    struct label_row row;
    return reader_get_record(reader, &key, &label_schema, arena, &row) ? row : (struct label_row){0};
}

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

struct cluster_label label_read(struct reader reader)
{
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct label_row row = read_row(reader, &arena);
    struct cluster_label label = {.colour = row.colour};
    snprintf(label.name, sizeof label.name, "%s", or_empty(row.name));
    snprintf(label.url, sizeof label.url, "%s", or_empty(row.url));
    return label;
}

void label_name(const struct cluster_label *self, const char *cluster_id, char out[NAME_BYTES_MAX + 1])
{
    if (self->name[0] != '\0')
        memcpy(out, self->name, sizeof self->name);
    else
        snprintf(out, NAME_BYTES_MAX + 1, "cluster%s%.8s", cluster_id[0] ? "-" : "", cluster_id);
}

/* --- setting --- */

static bool take_colour(struct apply *apply, const char *colour, struct label_row *row)
{
    for (row->colour = 0; row->colour < LABEL_COLOUR_COUNT; row->colour++)
        if (strcmp(label_colour_names[row->colour], colour) == 0)
            return true;
    apply_refuse_with(apply, RESULT_INVALID, "path", "colour",
                      "colour: \"%s\" is not one of grey, blue, green, red, violet, orange", colour);
    return false;
}

/** People copy it from their browser, so the console's own path is taken off. */
static bool take_url(struct apply *apply, const char *url, struct label_row *row)
{
    const char *host = strncmp(url, "https://", 8) == 0  ? url + 8
                       : strncmp(url, "http://", 7) == 0 ? url + 7
                                                         : "";
    size_t length = strlen(host);
    row->url = NULL;
    if (url[0] == '\0')
        return true;
    if (strcspn(host, ":/") == 0 || strspn(host, URL_CHARACTERS) < length) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "url",
                          "url: write it like https://autonomy.example.com, without a user, a query or a #");
        return false;
    }
    while (length > 0 && host[length - 1] == '/')
        length--;
    if (length > strlen(CONSOLE) && strncmp(host + length - strlen(CONSOLE), CONSOLE, strlen(CONSOLE)) == 0)
        length -= strlen(CONSOLE);
    row->url = arena_text(apply->arena, url, (size_t)(host - url) + length);
    return true;
}

static const struct field answer_fields[] = {SHAPE_TEXT("name", .help = "null: none is set", OR_NULL),
                                             SHAPE_WORD("colour", label_colour_names),
                                             SHAPE_TEXT("url", OR_NULL)};
static const struct schema cluster_set_shape = SHAPE("cluster label set", answer_fields);

static void set_label(struct apply *apply, const void *data)
{
    const struct label_set *body = data;
    const struct store_key key = label_key();
    struct label_row row = read_row(apply_reader(apply), apply->arena);
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_SYSTEM_LABEL_SET, "label", "cluster", "cluster", body->reason);
    if ((body->colour && !take_colour(apply, body->colour, &row)) ||
        (body->url && !take_url(apply, body->url, &row)) ||
        (body->environments && !environments_declare(apply, body->environments)))
        return;
    row.name = text_given(body->name) ? body->name : row.name;
    store_put_record(apply->store, &key, &label_schema, &row);
    struct field_pair fields[] = {{"colour", label_colour_names[row.colour]},
                                  {"name", or_empty(row.name)},
                                  {"url", or_empty(row.url)},
                                  {"environments", body->environments}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0] - (body->environments == NULL));
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "name", row.name);
    value_text(answer, "colour", label_colour_names[row.colour]);
    value_text(answer, "url", row.url);
}

const struct command_type label_set_command = {
    .number = 190,
    .name = "label.set",
    .schema = &set_schema,
    .handler = set_label,
    .answer = &cluster_set_shape,
    .permission =
        PERMISSION_WRITE_ALERTS, /* its URL is where alerts send people, who type their token there */
    .safety = COMMAND_REVERSIBLE,
};

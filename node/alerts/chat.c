#include "node/alerts/chat.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "node/alerts/delivery.h"

#define GAP         "\xe2\x80\x8b" /* a zero-width space */
#define ELLIPSIS    "\xe2\x80\xa6"
/* The part of a message's limit reserved for the code fence, the drill marker and the ellipsis. */
#define FRAME_UNITS 64u
#define TEAMS_ERROR "Microsoft Teams endpoint returned HTTP error "

/* --- keeping text plain --- */

/** @return the replacement for the character at `at`, or NULL to keep the character */
typedef const char *escape_fn(const char *text, const char *at);

static bool begins_mention(const char *text, const char *at)
{
    return *at == '@' && (at == text || !isalnum((unsigned char)at[-1]));
}

/* Slack reads & < > as markup. Markdown systems also read @name as a mention, and [label](url) as a link. */
static const char *escape_markup(const char *text, const char *at)
{
    if (strchr("&<>", *at))
        return *at == '&' ? "&amp;" : *at == '<' ? "&lt;" : "&gt;";
    return begins_mention(text, at) ? "@" GAP : at[0] == ']' && at[1] == '(' ? "]" GAP : NULL;
}

/* Backticks in a row would end a code block. Mattermost translates <!channel> and <@id> even inside one. */
static const char *escape_code(const char *text, const char *at)
{
    if (at[0] == '`' && at[1] == '`')
        return "`" GAP;
    return begins_mention(text, at) ? "@" GAP : at[0] == '<' && at[1] == '!' ? "<" GAP : NULL;
}

/* A card's TextRun has no markup, except for {{DATE(...)}} and {{TIME(...)}}. */
static const char *escape_card(const char *text, const char *at)
{
    (void)text;
    return at[0] == '{' && at[1] == '{' ? "{" GAP : NULL;
}

/* The services count characters. The strictest count is in units of UTF-16. */
static size_t count_units(struct span text)
{
    const uint8_t *bytes = text.data;
    size_t units = 0;
    for (size_t i = 0; i < text.bytes; i++)
        units += (bytes[i] & 0xc0) == 0x80 ? 0u : bytes[i] >= 0xf0 ? 2u : 1u;
    return units;
}

struct line {
    struct bytes text;
    escape_fn *escape;
    size_t room_units;
    bool is_cut;
};

/* The text stays on one line, so that it can't pass for another alert or for the alert's link. */
static void append_text(struct line *self, const char *text)
{
    for (const char *at = text; *at != '\0' && !self->is_cut;) {
        const size_t steering = text_steering(at);
        size_t length = 1;
        while (((unsigned char)at[length] & 0xc0) == 0x80)
            length++;
        const char *escaped = steering == 0                 ? self->escape(text, at)
                              : isspace((unsigned char)*at) ? " "
                                                            : "?";
        struct span piece = escaped ? span_text(escaped) : (struct span){at, length};
        self->is_cut = count_units(piece) > self->room_units;
        if (self->is_cut)
            piece = span_text(ELLIPSIS);
        else
            self->room_units -= count_units(piece);
        bytes_append(&self->text, piece.data, piece.bytes);
        at += length;
    }
}

/* A worker that keeps crashing repeats itself, so a line is left out if its text comes again. */
static void append_output(struct line *self, const char *output)
{
    const char *separator = " Last output: ";
    while (*output != '\0') {
        const size_t length = strcspn(output, "\n");
        char *line = strndup(output, length);
        CHECK(line != NULL, "out of memory");
        output += length + (output[length] == '\n');
        if (strstr(output, line) == NULL) {
            append_text(self, separator);
            append_text(self, line);
            separator = " | ";
        }
        free(line);
    }
}

static json_t *finish_line(struct line *self)
{
    json_t *json = json_stringn((const char *)self->text.data, self->text.length);
    CHECK(json != NULL, "texts of the state are UTF-8");
    bytes_done(&self->text);
    return json;
}

/* --- the parts of a message --- */

struct message {
    const struct event *event;
    const char *cluster;
    size_t units_max;
};

/* @return NULL if the event has no link */
static json_t *write_link(const struct message *self, escape_fn *escape)
{
    struct line line = {.escape = escape, .room_units = self->units_max / 2};
    if (self->event->link == NULL)
        return NULL;
    bytes_init(&line.text, 0);
    append_text(&line, self->event->link);
    return finish_line(&line);
}

/* The sentence is cut where it would leave no room for the link. */
static json_t *write_sentence(const struct message *self, escape_fn *escape, const json_t *link)
{
    const struct event *event = self->event;
    struct line line = {.escape = escape,
                        .room_units = self->units_max - FRAME_UNITS - json_string_length(link)};
    bytes_init(&line.text, 0);
    bytes_printf(&line.text, "[%s] %s: ", event->severity, self->cluster);
    line.room_units -= line.text.length;
    append_text(&line, event->text);
    if (event->drill != 0)
        bytes_printf(&line.text, " (part of drill %" PRIu64 ")", event->drill);
    if (event->output)
        append_output(&line, event->output);
    return finish_line(&line);
}

/* The sentence between `before` and `after`, and the link as the last line. */
static json_t *write_text(const struct message *self, escape_fn *escape, const char *before,
                          const char *after)
{
    json_t *link = write_link(self, escape), *sentence = write_sentence(self, escape, link);
    json_t *text = json_sprintf("%s%s%s%s%s", before, json_string_value(sentence), after, link ? "\n" : "",
                                link ? json_string_value(link) : "");
    json_decref(link);
    json_decref(sentence);
    return text;
}

/* Markdown has no escape that stops links and emoji, but a code block does. */
static json_t *write_code_block(const struct message *self)
{
    return write_text(self, escape_code, "```\n", "\n```");
}

/* --- the services --- */

static json_t *write_for_any(const struct message *self)
{
    return json_pack("{s:o}", "text", write_text(self, escape_markup, "", ""));
}

/* The channel shows the blocks, and notifications show `text`. */
static json_t *write_for_slack(const struct message *self)
{
    json_t *link = write_link(self, escape_markup), *sentence = write_sentence(self, escape_markup, link);
    json_t *blocks = json_pack("[{s:s, s:{s:s, s:O, s:b}}]", "type", "section", "text", "type", "plain_text",
                               "text", sentence, "emoji", false);
    if (link)
        json_array_append_new(
            blocks, json_pack("{s:s, s:{s:s, s:o, s:b}}", "type", "section", "text", "type", "mrkdwn", "text",
                              json_sprintf("<%s>", json_string_value(link)), "verbatim", true));
    json_decref(link);
    return json_pack("{s:o, s:o, s:b, s:b, s:b}", "text", sentence, "blocks", blocks, "mrkdwn", false,
                     "unfurl_links", false, "unfurl_media", false);
}

static json_t *write_for_mattermost(const struct message *self)
{
    return json_pack("{s:o}", "text", write_code_block(self));
}

static json_t *write_for_discord(const struct message *self)
{
    const int suppress_embeds = 1 << 2;
    return json_pack("{s:o, s:{s:[]}, s:i}", "content", write_code_block(self), "allowed_mentions", "parse",
                     "flags", suppress_embeds);
}

static json_t *write_for_teams(const struct message *self)
{
    json_t *card = json_pack("{s:s, s:s, s:s, s:{s:s}, s:[{s:s, s:[{s:s, s:o}]}]}", "type", "AdaptiveCard",
                             "$schema", "http://adaptivecards.io/schemas/adaptive-card.json", "version",
                             "1.2", "msteams", "width", "Full", "body", "type", "RichTextBlock", "inlines",
                             "type", "TextRun", "text", write_sentence(self, escape_card, NULL));
    if (self->event->link)
        json_object_set_new(card, "actions",
                            json_pack("[{s:s, s:s, s:s}]", "type", "Action.OpenUrl", "title", "Console",
                                      "url", self->event->link));
    return json_pack("{s:s, s:[{s:s, s:n, s:o}]}", "type", "message", "attachments", "contentType",
                     "application/vnd.microsoft.card.adaptive", "contentUrl", "content", card);
}

/* Teams' templates post the card. A workflow that its owner has built has the same kind of URL, and may read `text`. */
static json_t *write_for_workflow(const struct message *self)
{
    json_t *json = write_for_teams(self);
    json_object_update_new(json, write_for_any(self));
    return json;
}

/* A connector answers 200, and names the real status in the body. */
/* Not fuzzed. Input: three digits after a fixed text */
static void interpret_teams(struct outside_answer *answer)
{
    char body[OUTSIDE_ANSWER_BYTES + 1], digits[4];
    uint64_t status = 0;
    if (answer->status != 200 || answer->body.bytes == 0)
        return;
    (void)text_print(body, sizeof body, "%.*s", (int)answer->body.bytes, (const char *)answer->body.data);
    const char *error = strstr(body, TEAMS_ERROR);
    if (error == NULL)
        return;
    (void)text_print(digits, sizeof digits, "%s", error + strlen(TEAMS_ERROR));
    answer->status = parse_u64(digits, 599, &status) && status >= 400 ? (uint32_t)status : 502;
}

/* Before version 8 of Discord's API, Retry-After is in milliseconds, and a webhook's URL names no version. */
static void interpret_discord(struct outside_answer *answer)
{
    answer->retry_after_ms = amount_min(answer->retry_after_ms, DELIVERY_LAST_MS);
}

/* Without wait=true, Discord also answers 204 for a message that it hasn't saved. Its endpoint for Slack's format can't forbid mentions. */
static void write_discord_url(const char *url, char out[CHAT_URL_BYTES])
{
    const char *end = url + strcspn(url, "?#"), *query = end + (*end == '?');
    const int query_length = (int)strcspn(query, "#");
    end -= end[-1] == '/';
    end -= strncmp(end - 6, "/slack", 6) == 0 ? 6 : 0;
    const char *wait = strstr(query, "wait=") ? "" : query_length > 0 ? "&wait=true" : "wait=true";
    (void)text_print(out, CHAT_URL_BYTES, "%.*s?%.*s%s", (int)(end - url), url, query_length, query, wait);
}

/* The first row that fits counts. Mattermost splits a post that is too long, code block included; its smallest limit is 4,000.
 * Teams takes 28 KB, and a unit has up to 3 bytes, in the card and again in `text`. */
static const struct chat_service {
    const char *path; /* a regular expression; NULL: any */
    size_t units_max;
    json_t *(*write)(const struct message *self);
    outside_interpret_fn *interpret; /* NULL: the service's answers need no interpretation */
    void (*write_url)(const char *url, char out[CHAT_URL_BYTES]); /* NULL: use the target's URL unchanged */
} services[] = {
    {"/services/T[A-Z0-9]+/B[A-Z0-9]+/[A-Za-z0-9]+/?$", 3000, write_for_slack, NULL, NULL},
    {"/hooks/[a-z0-9]{26}/?$", 4000, write_for_mattermost, NULL, NULL},
    {"/api(/v[0-9]+)?/webhooks/[0-9]{17,20}/[A-Za-z0-9_-]+(/slack)?/?$", 2000, write_for_discord,
     interpret_discord, write_discord_url},
    {"/workflows/[^/]+/triggers/[^/]+/paths/invoke/?$", 4000, write_for_workflow, NULL, NULL},
    {"/webhook(b2)?/[^/]+/IncomingWebhook/", 4000, write_for_teams, interpret_teams, NULL},
    {NULL, SIZE_MAX, write_for_any, NULL, NULL},
};

static bool matches(const char *pattern, const char *text)
{
    regex_t compiled;
    CHECK(regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB) == 0, "%s is no regular expression", pattern);
    const bool is_match = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return is_match;
}

static const struct chat_service *find_service(const char *url)
{
    char without_query[CHAT_URL_BYTES];
    (void)text_print(without_query, sizeof without_query, "%.*s", (int)strcspn(url, "?#"), url);
    const struct chat_service *service = services;
    while (service->path != NULL && !matches(service->path, without_query))
        service++;
    return service;
}

json_t *chat_message(const struct event *event, const char *url, const char *cluster)
{
    const struct chat_service *service = find_service(url);
    return service->write(&(struct message){event, cluster, service->units_max});
}

void chat_adapt_request(struct outside_request *request, char url[CHAT_URL_BYTES])
{
    const struct chat_service *service = find_service(request->url);
    request->interpret = service->interpret;
    if (service->write_url == NULL)
        return;
    service->write_url(request->url, url);
    request->url = url;
}

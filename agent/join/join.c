#include "agent/join/join.h"

#include <jansson.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/join/ask.h"
#include "agent/settings.h"
#include "agent/sync/pinned.h"
#include "base/check.h"
#include "base/crypto/access_token.h"
#include "base/crypto/authority_folder.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/document/document.h"
#include "base/hash.h"
#include "base/process/set_up.h"

struct joining {
    const struct join_wish *wish;
    struct arena *arena;
    const char *folder, *secret_file;
    json_t *given;                 /* the settings that the file has; NULL: none */
    struct bytes text;             /* the file, and then the lines that it lacks */
    size_t given_bytes;            /* of `text` */
    struct edge_settings settings; /* of `text` */
};

/* --- the settings --- */

static bool is_given(const struct joining *self, const char *setting)
{
    return json_object_get(self->given, setting) != NULL;
}

/** Unless the file has it. JSON is YAML, whatever its texts hold. @param value  taken over */
static void add_setting(struct joining *self, const char *setting, json_t *value, const char *comment)
{
    char *text = json_dumps(value, JSON_ENCODE_ANY);
    CHECK(text != NULL, "out of memory");
    if (!is_given(self, setting))
        bytes_printf(&self->text, "%s%s: %s%s\n",
                     self->text.length == self->given_bytes ? "\n# Added by edged join.\n" : "", setting,
                     text, comment);
    free(text);
    json_decref(value);
}

static enum error_code parse_settings(struct joining *self, struct error *error)
{
    if (edge_settings_parse(self->wish->config, bytes_span(&self->text), self->arena, &self->settings,
                            error) == ERROR_OK)
        return ERROR_OK;
    return error_prefix(error, "the settings must be valid, and in UTF-8 YAML to which lines can be added");
}

static enum error_code read_settings(struct joining *self, struct error *error)
{
    struct document document;
    struct error ignored = {0}; /* a file of comments has no settings, and parse_settings() names any fault */
    if (disk_exists(self->wish->config) && file_read(self->wish->config, &self->text, error) != ERROR_OK)
        return error->code;
    self->given_bytes = self->text.length;
    if (self->given_bytes > 0 && document_parse(self->wish->config, (const char *)self->text.data,
                                                self->given_bytes, NULL, &document, &ignored) == ERROR_OK) {
        self->given = json_incref(document.json);
        document_done(&document);
    }
    return ERROR_OK;
}

/** Adds all but the labels, in memory, so that a fault shows before the invitation is used. */
static enum error_code complete_settings(struct joining *self, struct error *error)
{
    const struct join_wish *wish = self->wish;
    json_t *urls = json_array();
    for (size_t i = 0; i < wish->invitation.url_count; i++)
        json_array_append_new(urls, json_string(wish->invitation.urls[i]));
    add_setting(self, "urls", urls, "");
    add_setting(self, "token_file", json_sprintf("%s/edged.token", self->folder), "");
    if (wish->confine)
        add_setting(self, "confine", json_true(), "");
    if (wish->agent_key != NULL)
        add_setting(self, "agent_keys", json_pack("[s]", wish->agent_key), "");
    if (wish->name != NULL)
        add_setting(self, "name", json_string(wish->name), "");
    if (parse_settings(self, error) != ERROR_OK)
        return error->code;
    if (wish->name == NULL) /* the token is for this name, even if the machine gets another one */
        add_setting(self, "name", json_string(self->settings.name), "");
    return ERROR_OK;
}

static bool names_invited_node(const struct joining *self)
{
    for (size_t i = 0; i < self->settings.url_count; i++)
        for (size_t j = 0; j < self->wish->invitation.url_count; j++)
            if (strcmp(self->settings.urls[i], self->wish->invitation.urls[j]) == 0)
                return true;
    return false;
}

/** By the pin in the token's file, or by the renewed authority that the agent has seen since; without pins, by a URL. */
static bool is_same_cluster(const struct joining *self, const struct access_token *token)
{
    const char *pin = self->wish->invitation.pin;
    if (pin == NULL || token->pin == NULL)
        return names_invited_node(self);
    struct pinned pinned = {.pin = token->pin,
                            .path = arena_printf(self->arena, "%s/" PINNED_FILE, self->settings.state_dir)};
    pinned_recall_authority(&pinned);
    return strcmp(pin, token->pin) == 0 || strcmp(pin, pinned.kept) == 0;
}

/** @return how the file contradicts the wish; NULL: it doesn't */
static const char *find_conflict(const struct joining *self, bool has_token)
{
    const struct join_wish *wish = self->wish;
    if (self->settings.token_file == NULL)
        return "has an empty token_file";
    if (wish->name != NULL && strcmp(wish->name, self->settings.name) != 0)
        return arena_printf(self->arena, "names this host %s", self->settings.name);
    if (wish->confine && (is_given(self, "confine") ? !self->settings.confine : has_token))
        return "doesn't say `confine: true`";
    if (wish->agent_key != NULL &&
        (is_given(self, "agent_keys")
             ? !text_is_listed(self->settings.agent_keys, self->settings.agent_key_count, wish->agent_key)
             : has_token))
        return "doesn't have that key in agent_keys";
    if (has_token &&
        (!is_given(self, "urls") || !is_given(self, "token_file") || (wish->name && !is_given(self, "name"))))
        return arena_printf(self->arena, "lacks name, urls or token_file, although %s exists",
                            self->settings.token_file);
    if (!has_token && !wish->only_checks && !names_invited_node(self))
        return "has urls, but none of the invitation's";
    return NULL;
}

static enum error_code write_settings(struct joining *self, json_t *labels, struct error *error)
{
    const char *path = self->wish->config;
    struct stat before = {.st_mode = 0644, .st_uid = (uid_t)-1, .st_gid = (gid_t)-1};
    if (is_given(self, "labels") && !json_equal(labels, json_object_get(self->given, "labels")))
        fprintf(stderr, "edged join: warning: the cluster uses the invitation's labels, not those in %s\n",
                path);
    add_setting(self, "labels", labels, " # the invitation's; the cluster ignores any others");
    if (self->text.length == self->given_bytes)
        return ERROR_OK;
    (void)stat(path, &before);
    if (parse_settings(self, error) != ERROR_OK || file_check_replaceable(path, error) != ERROR_OK ||
        file_make(path, bytes_span(&self->text), before.st_mode & 0777, true, error) != ERROR_OK)
        return error->code;
    (void)!chown(path, before.st_uid, before.st_gid);
    return ERROR_OK;
}

/* --- the token --- */

/** Another name or another cluster gets another token, so a mistaken attempt does no harm. */
static enum error_code derive_token(const struct joining *self, const char **out, struct error *error)
{
    const struct invitation_text *invitation = &self->wish->invitation;
    char secret[ACCESS_TOKEN_BYTES], hex[2 * DIGEST_BYTES + 1];
    uint8_t digest[DIGEST_BYTES];
    access_token_make(secret);
    const enum error_code code = disk_exists(self->secret_file)
                                     ? disk_sync_parent(self->secret_file, error)
                                     : file_make(self->secret_file, span_text(secret), 0600, false, error);
    if (code != ERROR_OK || file_digest(self->secret_file, hex, NULL, error) != ERROR_OK)
        return error->code;
    const char *source = arena_printf(self->arena, "%s %s %s", self->settings.name,
                                      invitation->pin ? invitation->pin : invitation->urls[0], hex);
    hash_once(source, strlen(source), digest);
    hex_encode(digest, sizeof digest, hex);
    *out = arena_printf(self->arena, CREDENTIAL_TOKEN_START "%s", hex);
    return ERROR_OK;
}

static enum error_code obtain_token(struct joining *self, struct error *error)
{
    const char *pin = self->wish->invitation.pin;
    struct join_question question = {.invitation = &self->wish->invitation,
                                     .name = self->settings.name,
                                     .ca_file = self->settings.ca_file,
                                     .wait_ms = self->wish->wait_ms};
    json_t *labels = NULL;
    if (derive_token(self, &question.token, error) != ERROR_OK ||
        join_ask(&question, &labels, error) != ERROR_OK || write_settings(self, labels, error) != ERROR_OK)
        return error->code;
    const char *line = arena_printf(self->arena, "%s%s%s\n", question.token, pin ? " " : "", pin ? pin : "");
    return file_make(self->settings.token_file, span_text(line), 0600, false, error);
}

static enum error_code check_token(const struct joining *self, struct error *error)
{
    struct access_token token = {0};
    struct bytes content;
    bytes_init(&content, 0);
    enum error_code code = access_token_read(self->settings.token_file, &content, &token, error);
    if (code == ERROR_OK &&
        (token.text == NULL || (!self->wish->only_checks && !is_same_cluster(self, &token))))
        code = error_set(
            error, ERROR_EXISTS,
            "%s has no token of this cluster; nothing was changed. To join anyway, remove that file",
            self->settings.token_file);
    bytes_forget(&content);
    return code;
}

/* --- the steps --- */

static enum error_code finish_join(const struct joining *self, struct error *error)
{
    struct stat state;
    if (stat(self->settings.state_dir, &state) == 0) /* the agent runs as its owner */
        (void)!chown(self->settings.token_file, state.st_uid, (gid_t)-1);
    if (self->wish->start && set_up_start("edged", error) != ERROR_OK)
        return error->code;
    return disk_remove(self->secret_file, error);
}

static enum error_code take_steps(struct joining *self, struct join_outcome *out, struct error *error)
{
    const struct join_wish *wish = self->wish;
    if (!wish->only_checks && (authority_folder_make(self->folder, error) != ERROR_OK ||
                               set_up_lock(self->folder, error) != ERROR_OK))
        return error->code;
    if (read_settings(self, error) != ERROR_OK || complete_settings(self, error) != ERROR_OK)
        return error->code;
    const bool has_token = self->settings.token_file != NULL && disk_exists(self->settings.token_file);
    const char *conflict = find_conflict(self, has_token);
    if (conflict != NULL)
        return error_set(
            error, ERROR_CONFLICT,
            "%s %s; nothing was changed. Correct that file, restart edged if it runs, and repeat this",
            wish->config, conflict);
    self->secret_file = arena_printf(self->arena, "%s.joining", self->settings.token_file);
    *out = (struct join_outcome){.name = self->settings.name,
                                 .changed = !has_token || disk_exists(self->secret_file)};
    if (wish->only_checks && out->changed)
        return error_set(error, ERROR_NOT_FOUND, "%s hasn't joined a fleet yet", out->name);
    if ((has_token ? check_token(self, error) : obtain_token(self, error)) != ERROR_OK)
        return error->code;
    return out->changed ? finish_join(self, error) : ERROR_OK;
}

enum error_code join_fleet(const struct join_wish *wish, struct arena *arena, struct join_outcome *out,
                           struct error *error)
{
    struct joining self = {
        .wish = wish, .arena = arena, .folder = dirname(arena_printf(arena, "%s", wish->config))};
    bytes_init(&self.text, 0);
    const enum error_code code = take_steps(&self, out, error);
    bytes_done(&self.text);
    json_decref(self.given);
    return code;
}

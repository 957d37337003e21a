#include "agent/sync/token.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/logger.h"

static void digest_text(const char *token, char out[HOST_TOKEN_DIGEST_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(token, strlen(token), digest);
    hex_encode(digest, sizeof digest, out);
}

static void note_change(struct host_token *self)
{
    self->next[0] = '\0';
    self->changes++;
}

void host_token_init(struct host_token *self, const struct edge_settings *settings)
{
    *self = (struct host_token){.configured_path = settings->token_file};
    path_join(self->path, settings->state_dir, EDGE_TOKEN_FILE);
    bytes_init(&self->content, 0);
}

void host_token_done(struct host_token *self)
{
    bytes_forget(&self->content);
}

/* --- reading --- */

static void parse_renewed(struct host_token *self, char *line)
{
    char digest[HOST_TOKEN_DIGEST_BYTES], *rest = NULL;
    const char *word = strtok_r(line, " \n", &rest);
    digest_text(self->configured.text, digest);
    if (!word || strcmp(word, digest) != 0)
        return;
    while (self->renewed_count < HOST_TOKEN_RENEWED_MAX && (word = strtok_r(NULL, " \n", &rest)))
        if (strlen(word) == ACCESS_TOKEN_BYTES - 1)
            memcpy(self->renewed[self->renewed_count++], word, ACCESS_TOKEN_BYTES);
}

/** @return false: the file is there, and can't be read now */
static bool recall_renewed(struct host_token *self)
{
    struct error error = {0};
    struct bytes line;
    bytes_init(&line, 0);
    const enum error_code code = file_read(self->path, &line, &error);
    if (code == ERROR_OK) {
        /* The agent may have died between rename and sync, and the first use ends the token before. */
        (void)!disk_sync_parent(self->path, &error);
        bytes_append(&line, "", 1);
        parse_renewed(self, (char *)line.data);
    } else if (code != ERROR_NOT_FOUND && !self->unread) {
        log_error("sync", "the renewed token can't be read", "why=\"%s\"", error.message);
    }
    bytes_forget(&line);
    return code == ERROR_OK || code == ERROR_NOT_FOUND;
}

static bool is_same_word(const char *one, const char *other)
{
    return one && other ? strcmp(one, other) == 0 : one == other;
}

void host_token_reload(struct host_token *self)
{
    struct error error = {0};
    struct access_token found = {0};
    struct bytes content;
    bytes_init(&content, 0);
    if (self->configured_path &&
        access_token_read(self->configured_path, &content, &found, &error) != ERROR_OK)
        log_error("sync", "no token", "why=\"%s\"", error.message);
    if (is_same_word(found.text, self->configured.text) && is_same_word(found.pin, self->configured.pin)) {
        bytes_forget(&content);
        if (self->unread && recall_renewed(self)) {
            self->unread = false;
            note_change(self);
        }
        return;
    }
    bytes_forget(&self->content);
    self->content = content;
    self->configured = found;
    self->renewed_count = self->in_use = 0;
    self->unread = found.text && !recall_renewed(self);
    note_change(self);
}

const char *host_token_text(const struct host_token *self)
{
    return self->in_use < self->renewed_count ? self->renewed[self->in_use] : self->configured.text;
}

void host_token_rotate(struct host_token *self)
{
    self->in_use = (self->in_use + 1) % (self->renewed_count + 1);
    note_change(self);
}

/* --- renewing --- */

void host_token_propose(struct host_token *self, char digest[HOST_TOKEN_DIGEST_BYTES])
{
    if (!self->next[0])
        access_token_make(self->next);
    digest_text(self->next, digest);
}

enum error_code host_token_adopt(struct host_token *self, struct error *error)
{
    CHECK(self->next[0], "no successor was proposed");
    char digest[HOST_TOKEN_DIGEST_BYTES];
    struct bytes line;
    const bool has_previous = self->in_use < self->renewed_count;
    digest_text(self->configured.text, digest);
    bytes_init(&line, 0);
    bytes_printf(&line, "%s %s %s\n", digest, self->next, has_previous ? host_token_text(self) : "");
    const enum error_code code = file_make(self->path, bytes_span(&line), 0600, true, error);
    bytes_forget(&line);
    if (code != ERROR_OK)
        return code;
    if (has_previous)
        memmove(self->renewed[1], host_token_text(self), ACCESS_TOKEN_BYTES);
    memcpy(self->renewed[0], self->next, ACCESS_TOKEN_BYTES);
    self->renewed_count = has_previous ? 2 : 1;
    self->in_use = 0;
    self->unread = false;
    note_change(self);
    return ERROR_OK;
}

#include "agent/flags/flags_state.h"

#include <jansson.h>

#include "agent/flags/flags_compare.h"
#include "base/check.h"
#include "base/evaluation/flag_file.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Fuzzed by: targeting */

#define AGAIN_MS 10000u /* between two tries to write the file */

/* --- texts --- */

json_t *flags_file_parse(struct span text, struct error *error)
{
    json_t *file = NULL;
    if (json_parse(text, &file, error) != ERROR_OK)
        return NULL;
    if (json_is_object(json_object_get(file, "flags")))
        return file;
    json_decref(file);
    (void)error_set(error, ERROR_INVALID, "this is no file of flags");
    return NULL;
}

bool flags_news_read(struct span text, bool killed_only, json_t *staged, struct flags_news *out,
                     struct error *error)
{
    json_t *file = text.bytes > 0 ? flags_file_parse(text, error) : NULL;
    if (text.bytes > 0 && file == NULL)
        return false;
    *out = (struct flags_news){text, file, !killed_only && json_is_array(staged) ? json_incref(staged) : NULL,
                               killed_only, NULL};
    return true;
}

void flags_news_done(struct flags_news *self)
{
    json_decref(self->file);
    json_decref(self->staged);
}

void flags_file_text(const json_t *file, struct bytes *out)
{
    bytes_init(out, 0);
    const bool written = json_text(file, JSON_COMPACT, out);
    CHECK(written, "a file that was parsed has a text");
    bytes_append_text(out, "\n");
}

static void tag_of(struct span text, char out[EDGE_FLAGS_TAG_BYTES])
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(text.data, text.bytes, digest);
    hex_encode(digest, sizeof digest, out);
}

/* The shared file was changed here. Its new digest makes a node send it again. */
static void renew_tag(struct flags_state *self)
{
    struct bytes text;
    flags_file_text(self->file, &text);
    tag_of(bytes_span(&text), self->tag);
    bytes_done(&text);
}

/* --- what nodes send --- */

/* @return whether the list is another one */
static bool take_staged(struct flags_state *self, json_t *staged, uint64_t now_ms)
{
    for (size_t i = 0; self->knows_staged && i < json_array_size(staged); i++)
        if (json_string_length(json_object_get(json_array_get(staged, i), "flags")) > 0)
            self->staged_ms = now_ms;
    self->knows_staged = true;
    flag_staged_complete(staged, self->host.staged);
    const bool differs = !json_equal(staged, self->host.staged);
    json_decref(self->host.staged);
    self->host.staged = json_deep_copy(staged);
    return differs;
}

static enum flags_change take_killed(struct flags_state *self, const struct flags_news *news)
{
    self->file = self->file != NULL ? self->file : json_pack("{s:{}}", "flags");
    const int64_t test_switch = json_integer_value(json_object_get(news->file, "test_switch"));
    const bool is_tested = test_switch != 0 && test_switch != self->test_switch && self->tag[0] != '\0';
    self->test_switch = test_switch;
    /* The home node repeats its text until it is seen. One that the host has ignored must not keep it from sending the same. */
    if (!json_is_true(json_object_get(news->order, "is_second")) ||
        !switch_order_is_outdated(&self->order, news->order))
        tag_of(news->text, self->seen);
    if (!switch_order_take_killed(&self->order, self->file, news->file, news->order))
        return is_tested ? FLAGS_RECOMPOSED : FLAGS_UNCHANGED; /* a test takes the whole way, to the disk */
    renew_tag(self);
    return FLAGS_KILLED;
}

static void take_file(struct flags_state *self, const struct flags_news *news)
{
    json_decref(self->file);
    self->file = json_incref(news->file);
    tag_of(news->text, self->tag);
    flags_base_keep(&self->base, news->text, self->tag);
}

enum flags_change flags_state_take(struct flags_state *self, const struct flags_news *news, uint64_t now_ms)
{
    const bool has_other_changes = news->staged != NULL && take_staged(self, news->staged, now_ms);
    if (news->file == NULL)
        return has_other_changes && self->file != NULL ? FLAGS_RECOMPOSED : FLAGS_UNCHANGED;
    if (news->killed_only)
        return take_killed(self, news);
    const enum switch_carry carry = switch_order_take_file(&self->order, news->file, self->file, news->order);
    take_file(self, news);
    if (carry == CARRY_NEWER)
        renew_tag(self);
    return carry == CARRY_NOTHING ? FLAGS_REPLACED : FLAGS_KILLED;
}

/* --- a cluster that went back in time --- */

void flags_state_note_reference(struct flags_state *self, struct span text, bool is_ahead)
{
    struct error ignored = {0}; /* the node sends it again */
    if (is_ahead && text.bytes == 0)
        return;
    json_decref(self->reference);
    self->reference = is_ahead ? flags_file_parse(text, &ignored) : NULL;
    if (self->reference != NULL)
        tag_of(text, self->reference_tag);
}

json_t *flags_state_compare(const struct flags_state *self)
{
    json_t *memory = json_pack("{s:s}", "compared", self->reference != NULL ? self->reference_tag : "");
    if (self->reference != NULL)
        flags_compare(self->file, self->reference, memory);
    return memory;
}

/* --- versions --- */

static bool depends_on_versions(const struct flags_state *self)
{
    return self->file != NULL && (json_object_size(json_object_get(self->file, FLAG_FILE_NEEDS)) > 0 ||
                                  json_array_size(self->host.staged) > 0);
}

enum flags_change flags_state_note_versions(struct flags_state *self, const char *artifact, const char *now,
                                            const char *next)
{
    json_t *versions = json_pack("[s, s]", now, next);
    const bool differs = !json_equal(versions, json_object_get(self->host.versions, artifact));
    json_object_set_new(self->host.versions, artifact, versions);
    json_object_del(self->unconfirmed, artifact);
    if (!differs || !depends_on_versions(self))
        return FLAGS_UNCHANGED;
    json_object_set_new(self->outdated, artifact, json_true());
    return FLAGS_RECOMPOSED;
}

enum flags_change flags_state_forget_last_run(struct flags_state *self)
{
    for (void *each = json_object_iter(self->unconfirmed); each != NULL;
         each = json_object_iter_next(self->unconfirmed, each))
        json_object_del(self->host.versions, json_object_iter_key(each));
    return json_object_size(self->unconfirmed) > 0 ? FLAGS_RECOMPOSED : FLAGS_UNCHANGED;
}

/* --- time --- */

void flags_state_note_write(struct flags_state *self, bool is_written, uint64_t now_ms)
{
    if (is_written)
        json_object_clear(self->outdated);
    self->write_ms = is_written ? 0 : now_ms + AGAIN_MS;
}

void flags_state_heard(struct flags_state *self, bool is_current, uint64_t now_ms)
{
    if (is_current)
        self->drop_ms = UINT64_MAX;
    else
        flags_state_unheard(self, now_ms);
    self->until_ms = now_ms + self->lease_ms;
}

void flags_state_unheard(struct flags_state *self, uint64_t now_ms)
{
    if (self->drop_ms == UINT64_MAX)
        self->drop_ms = now_ms + self->canary_ms;
}

/* Such a change may have cut this host's network. Others stay, because an outage of the cluster must not change a fleet. */
static bool drop_canary_changes(struct flags_state *self)
{
    const size_t count = json_array_size(self->host.staged);
    self->drop_ms = UINT64_MAX;
    for (size_t i = count; i-- > 0;)
        if (json_is_true(json_object_get(json_array_get(self->host.staged, i), "is_canary")))
            json_array_remove(self->host.staged, i);
    return json_array_size(self->host.staged) != count && self->file != NULL;
}

static bool lose_lease(struct flags_state *self)
{
    self->until_ms = UINT64_MAX;
    if (!flag_file_lose_lease(self->file))
        return false;
    renew_tag(self);
    return true;
}

enum flags_change flags_state_turn(struct flags_state *self, uint64_t now_ms)
{
    if (self->write_ms != 0 && now_ms >= self->write_ms)
        return FLAGS_RECOMPOSED;
    if (now_ms >= self->drop_ms && drop_canary_changes(self))
        return FLAGS_CANARY_DROPPED;
    return now_ms >= self->until_ms && lose_lease(self) ? FLAGS_LEASE_LOST : FLAGS_UNCHANGED;
}

uint64_t flags_state_due_ms(const struct flags_state *self)
{
    const uint64_t end_ms = self->drop_ms < self->until_ms ? self->drop_ms : self->until_ms;
    return self->write_ms != 0 && self->write_ms < end_ms ? self->write_ms : end_ms;
}

/* --- life --- */

void flags_state_init(struct flags_state *self, uint64_t lease_ms, uint64_t canary_ms)
{
    *self = (struct flags_state){.lease_ms = lease_ms,
                                 .canary_ms = canary_ms,
                                 .host = {json_array(), json_object()},
                                 .unconfirmed = json_object(),
                                 .outdated = json_object(),
                                 .drop_ms = UINT64_MAX,
                                 .until_ms = UINT64_MAX};
}

void flags_state_recall(struct flags_state *self, const struct flags_news *stored, uint64_t age_ms,
                        uint64_t now_ms)
{
    take_file(self, stored);
    switch_order_recall(&self->order, self->file);
    self->until_ms = now_ms + (age_ms < self->lease_ms ? self->lease_ms - age_ms : 0);
    const struct host_flags last = flag_file_decompose(self->file);
    if (json_is_array(last.staged))
        (void)take_staged(self, last.staged, now_ms);
    json_object_update(self->host.versions, last.versions);
    json_object_update(self->unconfirmed, last.versions);
    json_decref(last.staged);
    json_decref(last.versions);
}

void flags_state_done(struct flags_state *self)
{
    json_decref(self->file);
    json_decref(self->host.staged);
    json_decref(self->host.versions);
    json_decref(self->reference);
    json_decref(self->unconfirmed);
    json_decref(self->outdated);
    flags_base_forget(&self->base);
    switch_order_done(&self->order);
}

#include "agent/relay/inbox.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/relay/inbox_turn.h"
#include "agent/relay/losses.h"
#include "agent/relay/partial.h"
#include "agent/retired/retired.h"
#include "base/amount.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/kv/kv.h"
#include "base/logger.h"

/* Not fuzzed. Input: what the agent has written into a store with checksums */

#define MEMORY_BYTES (8u * 1024u * 1024u) /* of the key-value store */
#define FORGET_MAX   4096u                /* in one write */
#define TIDY_MS      (24ull * 3600 * 1000)

struct inbox {
    const struct relay_settings *settings;
    struct clock clock;
    struct partials *partials;
    struct kv *kv;
    struct losses losses;
    _Atomic uint64_t segments, bytes;
    _Atomic uint64_t turns;  /* above the number of each landing that is noted */
    pthread_mutex_t placing; /* for inbox_place() */

    pthread_mutex_t lock;  /* of the rest */
    struct bytes landed;   /* turns whose rename is done, but maybe not durable */
    uint64_t left;         /* how often something had no place; 0 again when all have one */
    bool stuck;            /* a write has failed, and the key-value store has to be opened anew */
    uint64_t forgotten_ms; /* when old ones were last forgotten */
};

struct arrival {
    struct inbox *inbox;
    struct partial *partial;
    uint64_t turn, bytes, losses; /* the last one as in the partial */
    uint64_t modified_ms;
    int fd;
    uint8_t id[SEGMENT_ID_BYTES], noted[TURN_BYTES];
    char host[NAME_BYTES_MAX + 1], stream[NAME_BYTES_MAX + 1];
    char name[SEGMENT_NAME_BYTES_MAX + 1];
};

/* --- what is remembered --- */

/* 's' and a key: proof and time. 'l' and a key: a landing whose rename may be open.
 * 'k', a digest of its name, a number and the key: the same landing, as its turn in the row of those with that name. */
static void key_make(char kind, const uint8_t key[PARTIAL_KEY_BYTES], uint8_t out[1 + PARTIAL_KEY_BYTES])
{
    out[0] = (uint8_t)kind;
    memcpy(out + 1, key, PARTIAL_KEY_BYTES);
}

static void forget_turn(struct kv_batch *batch, const uint8_t turn[TURN_BYTES])
{
    uint8_t key[1 + PARTIAL_KEY_BYTES];
    key_make('l', turn_key(turn), key);
    kv_batch_delete(batch, span_of(key, sizeof key));
    kv_batch_delete(batch, span_of(turn, TURN_BYTES));
}

static void segment_key(const struct sender *sender, struct span id, uint8_t out[PARTIAL_KEY_BYTES])
{
    struct hash *hash = hash_new();
    hash_update(hash, sender->host, strlen(sender->host) + 1);
    hash_update(hash, sender->agent, strlen(sender->agent) + 1);
    hash_update(hash, id.data, id.bytes);
    hash_finish(hash, out);
    hash_free(hash);
}

static bool later(struct receipt *receipt, const char *why)
{
    *receipt = (struct receipt){.outcome = RECEIPT_LATER, .why = why};
    return false;
}

/** All of it is here, and it can't be put where it belongs. Others may have a place: "later" would hold them up. */
static void want_place(struct receipt *receipt, uint64_t bytes)
{
    *receipt = (struct receipt){
        .outcome = RECEIPT_WANTED, .held = bytes, .why = "it has no place in the peer's inbox yet"};
}

/** Its lock is held. @return whether it has arrived; or nobody can tell now. `receipt` says which */
static bool is_known(struct inbox *self, const struct partial *partial, struct arena *arena,
                     struct receipt *receipt)
{
    const uint8_t *key = partial->key;
    uint8_t seen[1 + PARTIAL_KEY_BYTES];
    struct error error = {0};
    SCOPED_BYTES(value, 0);
    key_make('s', key, seen);
    const enum error_code code = kv_get(self->kv, NULL, span_of(seen, sizeof seen), &value, &error);
    if (code == ERROR_OK && value.length >= FRAME_PROOF_BYTES)
        *receipt =
            (struct receipt){.outcome = RECEIPT_ARRIVED,
                             .proof = span_of(arena_text(arena, (const char *)value.data, FRAME_PROOF_BYTES),
                                              FRAME_PROOF_BYTES)};
    else if (code != ERROR_NOT_FOUND)
        (void)later(receipt, "what has arrived can't be read");
    if (code == ERROR_OK && disk_exists(partial->path))
        want_place(receipt, partial->bytes);
    return code != ERROR_NOT_FOUND;
}

/* --- arriving --- */

void inbox_ask(struct inbox *self, const struct sender *sender, struct span id, struct arena *arena,
               struct receipt *out)
{
    uint8_t key[PARTIAL_KEY_BYTES];
    segment_key(sender, id, key);
    struct partial *partial = partial_get(self->partials, key);
    pthread_mutex_lock(&partial->lock);
    partial->turn++; /* what an older connection still brings would make the answer wrong */
    if (!is_known(self, partial, arena, out))
        *out = (struct receipt){.outcome = RECEIPT_WANTED, .held = partial->bytes};
    pthread_mutex_unlock(&partial->lock);
    partial_put(self->partials, partial);
}

/** Its lock is held. */
static bool may_begin(struct inbox *self, struct partial *partial, const struct frame *frame,
                      struct arena *arena, struct receipt *receipt)
{
    uint64_t free_bytes;
    if (is_known(self, partial, arena, receipt))
        return false;
    if (partial->bytes > frame->bytes)
        partial_reset(partial);
    if (partial->landed || partial->bytes != frame->offset) {
        *receipt = (struct receipt){.outcome = RECEIPT_WANTED, .held = partial->landed ? 0 : partial->bytes};
        return false;
    }
    if (disk_free_bytes(self->settings->inbox, &free_bytes) &&
        free_bytes < self->settings->free_bytes + frame->bytes - frame->offset)
        return later(receipt, "the peer's disk is full");
    return true;
}

struct arrival *inbox_begin(struct inbox *self, const struct sender *sender, const struct frame *frame,
                            struct arena *arena, struct receipt *receipt)
{
    uint8_t key[PARTIAL_KEY_BYTES];
    struct arrival *arrival = NULL;
    if (!segment_name_valid(frame->name)) {
        *receipt = (struct receipt){.outcome = RECEIPT_NEVER, .why = "a file can't have this name"};
        return NULL;
    }
    segment_key(sender, frame->id, key);
    struct partial *partial = partial_get(self->partials, key);
    pthread_mutex_lock(&partial->lock);
    const int fd = may_begin(self, partial, frame, arena, receipt)
                       ? open(partial->path, O_RDWR | O_CREAT | O_CLOEXEC, 0640)
                       : -2;
    if (fd >= 0) {
        if (partial->bytes == 0)
            partial->losses = losses_so_far(&self->losses);
        arrival = memory_zero(1, sizeof *arrival);
        *arrival = (struct arrival){.inbox = self,
                                    .partial = partial,
                                    .turn = ++partial->turn,
                                    .bytes = frame->bytes,
                                    .losses = partial->losses,
                                    .modified_ms = frame->modified_ms,
                                    .fd = fd};
        memcpy(arrival->id, frame->id.data, sizeof arrival->id);
        snprintf(arrival->host, sizeof arrival->host, "%s", sender->host);
        snprintf(arrival->stream, sizeof arrival->stream, "%s", frame->stream);
        memcpy(arrival->name, frame->name.data, frame->name.bytes);
    }
    pthread_mutex_unlock(&partial->lock);
    if (fd == -1)
        (void)later(receipt, "the peer can't write to its inbox");
    if (!arrival)
        partial_put(self->partials, partial);
    return arrival;
}

bool inbox_add(struct arrival *arrival, struct span content, struct arena *arena, struct receipt *receipt)
{
    struct partial *partial = arrival->partial;
    int fault = 0;
    pthread_mutex_lock(&partial->lock);
    const bool mine = arrival->turn == partial->turn && !partial->landed;
    if (mine && !file_write_at(arrival->fd, content.data, content.bytes, (off_t)partial->bytes))
        fault = errno;
    if (mine && fault == 0) {
        partial->bytes += content.bytes;
        if (partial->hash)
            hash_update(partial->hash, content.data, content.bytes);
    }
    pthread_mutex_unlock(&partial->lock);
    if (!mine)
        return later(receipt, "another connection has taken it over");
    return fault == 0 || later(receipt, arena_printf(arena, "the peer can't write: %s", strerror(fault)));
}

/** Its lock is held. */
static bool check(struct arrival *arrival, struct receipt *receipt)
{
    struct partial *partial = arrival->partial;
    uint8_t id[SEGMENT_ID_BYTES];
    if (arrival->turn != partial->turn || partial->landed)
        return later(receipt, "another connection has taken it over");
    if (partial->bytes != arrival->bytes) {
        partial_reset(partial);
        *receipt =
            (struct receipt){.outcome = RECEIPT_DAMAGED, .why = "its length isn't what was said before"};
        return false;
    }
    if (!partial->checked && partial->hash)
        hash_finish(partial->hash, partial->digest);
    else if (!partial->checked &&
             !file_hash(arrival->fd, 0, partial->digest, NULL)) /* begun before this start */
        return later(receipt, "the peer can't read what it has written");
    segment_identify(arrival->stream, span_text(arrival->name), partial->digest, id);
    partial->checked = memcmp(id, arrival->id, sizeof id) == 0;
    if (partial->checked)
        return true;
    partial_reset(partial);
    *receipt = (struct receipt){.outcome = RECEIPT_DAMAGED, .why = "what arrived isn't what was taken in"};
    return false;
}

/** A file system that keeps no such time gets the file all the same. */
static void set_modified(const struct arrival *arrival)
{
    const struct timespec times[] = {
        {.tv_nsec = UTIME_OMIT},
        {(time_t)(arrival->modified_ms / 1000), (long)(arrival->modified_ms % 1000) * 1000000}};
    if (arrival->modified_ms > 0)
        (void)futimens(arrival->fd, times);
}

bool inbox_check(struct arrival *arrival, struct arena *arena, struct receipt *receipt)
{
    (void)arena;
    pthread_mutex_lock(&arrival->partial->lock);
    const bool good = check(arrival, receipt);
    if (good)
        set_modified(arrival);
    pthread_mutex_unlock(&arrival->partial->lock);
    close(arrival->fd);
    arrival->fd = -1;
    return good;
}

void inbox_end(struct arrival *arrival)
{
    if (!arrival)
        return;
    if (arrival->fd >= 0)
        close(arrival->fd);
    partial_put(arrival->inbox->partials, arrival->partial);
    free(arrival);
}

/* --- landing --- */

/** Its lock is held. @return whether it is in its place, now or since another one was here; else errno says why not */
static bool move_in(struct inbox *self, const struct partial *partial, const struct landing *landing)
{
    if (access(partial->path, F_OK) != 0)
        return errno == ENOENT;
    pthread_mutex_lock(&self->placing);
    const bool moved =
        inbox_place(self->settings->inbox, partial->path, landing, self->kv, clock_now_ms(&self->clock));
    pthread_mutex_unlock(&self->placing);
    return moved;
}

static void remember(struct kv_batch *batch, struct arrival *arrival, uint64_t now_ms)
{
    uint8_t key[1 + PARTIAL_KEY_BYTES], seen[FRAME_PROOF_BYTES + 8];
    const struct landing landing = {arrival->host, arrival->stream, span_text(arrival->name)};
    memcpy(seen, arrival->partial->digest, FRAME_PROOF_BYTES);
    put_u64(seen + FRAME_PROOF_BYTES, now_ms);
    key_make('s', arrival->partial->key, key);
    kv_batch_put(batch, span_of(key, sizeof key), span_of(seen, sizeof seen));
    SCOPED_BYTES(packed, 0);
    schema_pack(&landing_schema, &landing, &packed);
    key_make('l', arrival->partial->key, key);
    kv_batch_put(batch, span_of(key, sizeof key), bytes_span(&packed));
    turn_make(&landing, atomic_fetch_add(&arrival->inbox->turns, 1), arrival->partial->key, arrival->noted);
    kv_batch_put(batch, span_of(arrival->noted, TURN_BYTES), bytes_span(&packed));
}

/** Makes all files durable, then writes the batch. @param losses  when the first of them was begun
 * @param lost  whether the files may be damaged. Else they must stay: a write that has failed may be there all the same
 *              after the next start, and then says that they have arrived */
static enum error_code commit(struct inbox *self, struct kv_batch *batch, uint64_t losses, bool *lost,
                              struct error *error)
{
    struct bytes landed;
    pthread_mutex_lock(&self->lock);
    landed = self->landed;
    bytes_init(&self->landed, 0);
    pthread_mutex_unlock(&self->lock);
    enum error_code code = losses_sync(&self->losses, losses, error);
    *lost = code == ERROR_IO;
    if (code == ERROR_OK) {
        for (size_t i = 0; i < landed.length; i += TURN_BYTES) /* their renames are durable by now */
            forget_turn(batch, landed.data + i);
        code = kv_write(self->kv, batch, (struct kv_write_options){.sync = true}, error);
    }
    if (code != ERROR_OK) { /* they are forgotten with the next one */
        pthread_mutex_lock(&self->lock);
        bytes_append(&self->landed, landed.data, landed.length);
        self->stuck = self->stuck || !*lost;
        self->left += !*lost; /* the write may be there all the same */
        pthread_mutex_unlock(&self->lock);
    }
    bytes_done(&landed);
    return code;
}

/** Whether an earlier file of its name has no place yet, or nobody can tell. */
static bool must_wait(struct inbox *self, const struct arrival *arrival)
{
    uint8_t key[PARTIAL_KEY_BYTES];
    struct error error = {0};
    pthread_mutex_lock(&self->lock);
    const bool left = self->left > 0;
    pthread_mutex_unlock(&self->lock);
    const enum error_code code = left ? turn_before(self->kv, arrival->noted, key, &error) : ERROR_NOT_FOUND;
    if (code != ERROR_OK)
        return code != ERROR_NOT_FOUND;
    struct partial *earlier = partial_get(self->partials, key);
    const bool waits = disk_exists(earlier->path);
    partial_put(self->partials, earlier);
    return waits;
}

/** @return whether it is in its place */
static bool land_one(struct inbox *self, struct arrival *arrival)
{
    struct partial *partial = arrival->partial;
    const struct landing landing = {arrival->host, arrival->stream, span_text(arrival->name)};
    const bool waits = must_wait(self, arrival);
    pthread_mutex_lock(&partial->lock);
    const bool moved =
        partial->landed ? !disk_exists(partial->path) : !waits && move_in(self, partial, &landing);
    const char *why = waits ? "an earlier file of its name has none" : strerror(errno);
    partial->landed = true;
    pthread_mutex_unlock(&partial->lock);
    if (!moved)
        log_error("relay", "a segment has no place in the inbox yet", "host=%s stream=%s why=\"%s\"",
                  arrival->host, arrival->stream, why);
    pthread_mutex_lock(&self->lock);
    if (moved)
        bytes_append(&self->landed, arrival->noted, TURN_BYTES);
    self->left += !moved;
    pthread_mutex_unlock(&self->lock);
    atomic_fetch_add(&self->segments, 1);
    atomic_fetch_add(&self->bytes, arrival->bytes);
    return moved;
}

static void begin_again(struct partial *partial)
{
    pthread_mutex_lock(&partial->lock);
    if (!partial->landed)
        partial_reset(partial);
    pthread_mutex_unlock(&partial->lock);
}

void inbox_land(struct inbox *self, struct arrival *const *arrivals, size_t count, struct arena *arena,
                struct receipt *const *receipts)
{
    struct error error = {0};
    struct kv_batch *batch = kv_batch_new();
    uint64_t losses = UINT64_MAX;
    bool lost = false;
    for (size_t i = 0; i < count; i++) {
        remember(batch, arrivals[i], clock_now_ms(&self->clock));
        losses = arrivals[i]->losses < losses ? arrivals[i]->losses : losses;
    }
    const enum error_code code = count > 0 ? commit(self, batch, losses, &lost, &error) : ERROR_OK;
    kv_batch_free(batch);
    if (code != ERROR_OK)
        log_error("relay", "nothing can be taken from other hosts", "why=\"%s\"", error.message);
    const char *why = arena_text(arena, error.message, strnlen(error.message, 200));
    for (size_t i = 0; i < count; i++) {
        if (lost) /* the disk says that only once */
            begin_again(arrivals[i]->partial);
        if (code != ERROR_OK) {
            (void)later(receipts[i], why);
            continue;
        }
        if (!land_one(self, arrivals[i])) {
            want_place(receipts[i], arrivals[i]->bytes);
            continue;
        }
        *receipts[i] = (struct receipt){
            .outcome = RECEIPT_ARRIVED,
            .proof = span_of(arena_text(arena, (const char *)arrivals[i]->partial->digest, FRAME_PROOF_BYTES),
                             FRAME_PROOF_BYTES)};
    }
}

/* --- now and then --- */

/** Whether what lies here of a segment that counts as arrived is all of it. A file that isn't here any more was renamed,
 * since one that is lost is cut, and never removed. */
static bool is_sound(struct inbox *self, const struct partial *partial)
{
    uint8_t seen[1 + PARTIAL_KEY_BYTES], digest[DIGEST_BYTES];
    struct error error = {0};
    const int fd = open(partial->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return true;
    SCOPED_BYTES(value, 0);
    key_make('s', partial->key, seen);
    const bool sound = kv_get(self->kv, NULL, span_of(seen, sizeof seen), &value, &error) == ERROR_OK &&
                       value.length >= FRAME_PROOF_BYTES && file_hash(fd, 0, digest, NULL) &&
                       memcmp(value.data, digest, FRAME_PROOF_BYTES) == 0;
    close(fd);
    return sound;
}

/** @param waits  an earlier one of its name has no place
 * @param batch  forgets it when it isn't whole: then it has never arrived @return false: it has no place */
static bool land_noted(struct inbox *self, const uint8_t turn[TURN_BYTES], const struct landing *landing,
                       bool verify, bool waits, struct kv_batch *batch)
{
    uint8_t seen[1 + PARTIAL_KEY_BYTES];
    struct partial *partial = partial_get(self->partials, turn_key(turn));
    pthread_mutex_lock(&partial->lock);
    const bool sound = !verify || is_sound(self, partial),
               moved = sound && !waits && move_in(self, partial, landing);
    partial->landed = moved;
    if (!sound) {
        partial_reset(partial);
        key_make('s', partial->key, seen);
        kv_batch_delete(batch, span_of(seen, sizeof seen));
        forget_turn(batch, turn);
    }
    pthread_mutex_unlock(&partial->lock);
    partial_put(self->partials, partial);
    pthread_mutex_lock(&self->lock);
    if (moved)
        bytes_append(&self->landed, turn, TURN_BYTES);
    pthread_mutex_unlock(&self->lock);
    return moved || !sound;
}

/** After a crash, or when there was no place. @param verify  a write may have failed: are the files whole? */
static enum error_code land_left(struct inbox *self, bool verify, struct error *error)
{
    struct span key, value;
    struct landing landing;
    uint8_t blocked[ROW_BYTES] = {0}; /* the last row in which one had no place */
    pthread_mutex_lock(&self->lock);
    const uint64_t before = self->left;
    pthread_mutex_unlock(&self->lock);
    SCOPED_ARENA(arena, 65536);
    struct kv_batch *batch = kv_batch_new();
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, span_text("k"), span_text("l"), false);
    while (kv_iterator_next(iterator, &key, &value)) {
        arena_clear(&arena);
        if (key.bytes == TURN_BYTES &&
            schema_unpack(&landing_schema, value, &arena, &landing, error) == ERROR_OK &&
            !land_noted(self, key.data, &landing, verify, memcmp(blocked, key.data, ROW_BYTES) == 0, batch))
            memcpy(blocked, key.data, ROW_BYTES);
    }
    pthread_mutex_lock(&self->lock);
    self->left = self->left - before + (blocked[0] != 0);
    pthread_mutex_unlock(&self->lock);
    enum error_code code = kv_iterator_close(iterator, error);
    if (code == ERROR_OK)
        code = kv_write(self->kv, batch, (struct kv_write_options){.sync = true}, error);
    kv_batch_free(batch);
    return code;
}

static void forget_old(struct inbox *self)
{
    struct span key, value;
    struct error error = {0};
    const uint64_t now_ms = clock_now_ms(&self->clock);
    struct kv_batch *batch = kv_batch_new();
    const char first = INBOX_PLACE_KEY; /* the numbers of names age as the segments do */
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, span_of(&first, 1), span_text("t"), false);
    size_t count = 0;
    while (count < FORGET_MAX && kv_iterator_next(iterator, &key, &value))
        if (value.bytes == FRAME_PROOF_BYTES + 8 &&
            get_u64((const uint8_t *)value.data + FRAME_PROOF_BYTES) + INBOX_KEPT_MS < now_ms) {
            kv_batch_delete(batch, key);
            count++;
        }
    if (kv_iterator_close(iterator, &error) != ERROR_OK ||
        (count > 0 &&
         kv_write(self->kv, batch, (struct kv_write_options){.sync = false}, &error) != ERROR_OK))
        log_error("relay", "what arrived long ago can't be forgotten", "why=\"%s\"", error.message);
    else if (count < FORGET_MAX)
        self->forgotten_ms = now_ms;
    kv_batch_free(batch);
}

/** Parts of segments that nobody goes on with. Whoever does all the same begins anew. */
static void forget_part(void *context, const char *name)
{
    struct inbox *self = context;
    char folder[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    uint8_t raw[PARTIAL_KEY_BYTES], key[1 + PARTIAL_KEY_BYTES];
    struct stat status;
    struct error error = {0};
    path_join(folder, self->settings->inbox, ".partial");
    path_join(path, folder, name);
    if (!hex_decode(name, raw, sizeof raw) || stat(path, &status) != 0 ||
        status.st_ctime + (time_t)(INBOX_KEPT_MS / 1000) >= time(NULL))
        return;
    key_make('l', raw, key);
    SCOPED_BYTES(landing, 0);
    struct partial *partial = partial_get(self->partials, raw);
    pthread_mutex_lock(&partial->lock);
    /* What has arrived and had no place yet is no part. */
    if (!partial->landed && !partial->checked &&
        kv_get(self->kv, NULL, span_of(key, sizeof key), &landing, &error) == ERROR_NOT_FOUND)
        partial_remove(partial);
    pthread_mutex_unlock(&partial->lock);
    partial_put(self->partials, partial);
}

/** Opens the key-value store anew after a failed write, and lands what is left. @return false: it is still stuck */
static bool catch_up(struct inbox *self)
{
    struct error error = {0};
    pthread_mutex_lock(&self->lock);
    const bool left = self->left > 0, stuck = self->stuck;
    self->stuck = false;
    pthread_mutex_unlock(&self->lock);
    if ((!stuck || kv_recover(self->kv, &error) == ERROR_OK) &&
        (!(left || stuck) || land_left(self, stuck, &error) == ERROR_OK))
        return true;
    log_error("relay", "the inbox waits for its disk", "why=\"%s\"", error.message);
    pthread_mutex_lock(&self->lock);
    self->stuck = true; /* so that nothing lands unread */
    pthread_mutex_unlock(&self->lock);
    return false;
}

void inbox_tidy(struct inbox *self)
{
    struct error error = {0};
    if (!catch_up(self) || clock_now_ms(&self->clock) < self->forgotten_ms + TIDY_MS)
        return;
    char folder[PATH_TEXT_BYTES];
    path_join(folder, self->settings->inbox, ".partial");
    forget_old(self);
    if (disk_list(folder, forget_part, self, &error) != ERROR_OK)
        log_error("relay", "the inbox can't be read", "why=\"%s\"", error.message);
}

void inbox_counts(struct inbox *self, uint64_t *segments, uint64_t *bytes)
{
    *segments = atomic_load(&self->segments);
    *bytes = atomic_load(&self->bytes);
}

/* --- life --- */

/** What a damaged memory has known is lost: a segment whose acknowledgement was on its way may come again. */
static enum error_code open_memory(struct inbox *self, struct error *error)
{
    const struct kv_options options = {
        .create = true, .wal = true, .recover_point_in_time = true, .memory_bytes = MEMORY_BYTES};
    char path[PATH_TEXT_BYTES], aside[PATH_TEXT_BYTES];
    path_join(path, self->settings->folder, "arrived");
    path_join(aside, self->settings->folder, "arrived.damaged");
    enum error_code code = kv_open(path, &options, &self->kv, error);
    if (code != ERROR_CORRUPT)
        return code;
    log_error("relay", "what has arrived so far is forgotten: its record is damaged", "why=\"%s\"",
              error->message);
    *error = (struct error){0};
    if (disk_remove(aside, error) != ERROR_OK || disk_move(path, aside, error) != ERROR_OK)
        return error->code;
    return kv_open(path, &options, &self->kv, error);
}

/** Finds the next number for a turn. */
static enum error_code recall_turns(struct inbox *self, struct error *error)
{
    struct span key, value;
    uint64_t turns = 0;
    struct kv_iterator *iterator = kv_iterate(self->kv, NULL, span_text("k"), span_text("l"), false);
    while (kv_iterator_next(iterator, &key, &value))
        if (key.bytes == TURN_BYTES)
            turns = amount_max(turns, get_u64((const uint8_t *)key.data + ROW_BYTES) + 1);
    enum error_code code = kv_iterator_close(iterator, error);
    if (code == ERROR_OK)
        code = retired_convert_landings(self->kv, &turns, error);
    atomic_store(&self->turns, turns);
    return code;
}

enum error_code inbox_open(const struct relay_settings *settings, const struct clock *clock,
                           struct inbox **out, struct error *error)
{
    char partial[PATH_TEXT_BYTES];
    struct inbox *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    self->clock = *clock;
    self->losses.fd = -1;
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_init(&self->placing, NULL);
    bytes_init(&self->landed, 0);
    path_join(partial, settings->inbox, ".partial");
    self->partials = partials_open(partial);
    if (disk_folders_make(partial, error) != ERROR_OK || open_memory(self, error) != ERROR_OK ||
        recall_turns(self, error) != ERROR_OK || land_left(self, true, error) != ERROR_OK ||
        losses_open(&self->losses, settings->inbox, error) != ERROR_OK) {
        inbox_close(self);
        return error->code;
    }
    *out = self;
    return ERROR_OK;
}

void inbox_close(struct inbox *self)
{
    if (!self)
        return;
    kv_close(self->kv);
    partials_close(self->partials);
    bytes_done(&self->landed);
    losses_close(&self->losses);
    pthread_mutex_destroy(&self->lock);
    pthread_mutex_destroy(&self->placing);
    free(self);
}

#include "node/flags/flag_text.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/flag_difference.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/rule.h"
#include "base/evaluation/snapshot.h"
#include "base/evaluation/underlying.h"
#include "base/logger.h"
#include "base/schema/json_text.h"
#include "node/flags/definition.h"

/* Not fuzzed. Input: flags that this node has in its state */

#define MEMBER_DEPTH  3u    /* objects around a member of a flag, in the file */
#define SHARED_DEPTH  1u    /* around its shared rules */
#define NAMED_MAX     5u    /* flags that the file names as left out; the others are counted */
#define FRAME_BYTES   4096u /* of the file, without flags */
#define BETWEEN_BYTES 8u    /* two flags: quotes, a colon, a comma */
#define KILLED_BYTES  128u  /* of a killed flag, without names and value */

static const char *key_of(const json_t *flag)
{
    return json_string_value(json_object_get(flag, "key"));
}

static void write_json(const json_t *json, struct bytes *out)
{
    bytes_clear(out);
    const bool written = json_text(json, JSON_COMPACT | JSON_ENCODE_ANY, out);
    CHECK(written, "flags have no text");
}

/* --- those under a kill switch --- */

struct killing {
    json_t *flags;          /* by key */
    size_t value_bytes_max; /* a larger safe value is left out: the host has it with the flag */
    size_t bytes;           /* with the larger ones */
};

/* A long list is left out like a large value. */
static bool has_more_switches(const struct killing *self, const struct flag_killed *flag)
{
    return flag->more_switches != NULL && strlen(flag->more_switches) <= self->value_bytes_max;
}

static void measure_killed(void *context, const struct flag_killed *flag)
{
    struct killing *self = context;
    const size_t bytes = flag->value != NULL ? strlen(flag->value) : 0;
    if (has_more_switches(self, flag))
        self->bytes += sizeof HOST_FLAG_MORE_SWITCHES + BETWEEN_BYTES + strlen(flag->more_switches);
    self->bytes +=
        KILLED_BYTES + strlen(flag->key) + strlen(flag->switch_name) +
        (bytes <= self->value_bytes_max ? bytes + 2 * (flag->variant ? strlen(flag->variant) : 0) : 0);
}

static void add_killed(void *context, const struct flag_killed *flag)
{
    struct killing *self = context;
    json_t *out = json_pack("{s:s}", "state", flag->off ? "DISABLED" : "ENABLED"), *value = NULL;
    if (flag->value != NULL && strlen(flag->value) <= self->value_bytes_max)
        value = json_loads(flag->value, JSON_DECODE_ANY, NULL);
    if (flag_depth(value) + MEMBER_DEPTH + 1 > FLAG_FILE_DEPTH_MAX) {
        json_decref(value);
        value = NULL;
    }
    if (value != NULL && flag->variant != NULL)
        json_object_set_new(out, "variants", json_pack("{s:O}", flag->variant, value));
    host_flag_kill(out, value, flag->switch_name);
    if (has_more_switches(self, flag))
        json_object_set_new(out, HOST_FLAG_MORE_SWITCHES, json_string(flag->more_switches));
    json_decref(value);
    json_object_set_new(self->flags, flag->key, out);
}

/* @param bytes  gets how many they take at most: fewer than FLAG_KILLED_BYTES_MAX @return {key: flag} */
static json_t *killed_flags(const struct flag_snapshot *snapshot, size_t *bytes)
{
    struct killing self = {.flags = json_object(), .value_bytes_max = FLAG_KILLED_BYTES_MAX};
    for (;;) {
        self.bytes = FRAME_BYTES;
        flag_snapshot_killed(snapshot, measure_killed, &self);
        if (self.bytes < FLAG_KILLED_BYTES_MAX || self.value_bytes_max == 0)
            break;
        self.value_bytes_max /= 2;
    }
    flag_snapshot_killed(snapshot, add_killed, &self);
    *bytes = self.bytes;
    return self.flags;
}

/* --- all --- */

struct making {
    json_t *flags;        /* that are in the file */
    const json_t *killed; /* by key, small */
    struct bytes why;     /* some aren't */
    uint32_t left_out;
};

static size_t bytes_of(const json_t *flag)
{
    SCOPED_BYTES(text, 0);
    write_json(json_object_get(flag, "definition"), &text);
    const size_t length = text.length + strlen(key_of(flag)) + BETWEEN_BYTES;
    return length;
}

static uint32_t depth_in_file(const json_t *flag)
{
    json_t *value;
    const char *name;
    uint32_t deepest = 0;
    json_object_foreach(json_object_get(flag, "definition"), name, value)
    {
        const uint32_t depth =
            flag_depth(value) + (strcmp(name, RULE_EVALUATORS) == 0 ? SHARED_DEPTH : MEMBER_DEPTH);
        if (depth > deepest)
            deepest = depth;
    }
    return deepest;
}

/* Takes a flag to the file as far as it goes. @param why  it can't be there whole */
static void give_up(struct making *self, json_t *kept, json_t *flag, const char *why)
{
    json_t *small = json_object_get(self->killed, key_of(flag));
    if (small != NULL) {
        json_object_set(flag, "definition", small);
        json_array_append(kept, flag);
    } else if (++self->left_out <= NAMED_MAX) {
        bytes_printf(&self->why, "%s%s %s", self->left_out > 1 ? "; " : "", key_of(flag), why);
    }
}

static void keep(struct making *self, json_t *kept)
{
    json_decref(self->flags);
    self->flags = kept;
}

static void leave_out_deep(struct making *self)
{
    json_t *kept = json_array(), *flag;
    size_t i;
    json_array_foreach(self->flags, i, flag)
    {
        if (depth_in_file(flag) > FLAG_FILE_DEPTH_MAX)
            give_up(self, kept, flag, "is nested deeper than hosts can read");
        else
            json_array_append(kept, flag);
    }
    keep(self, kept);
}

struct measured {
    size_t bytes;
    json_t *flag;
};

static int compare_measured(const void *a, const void *b)
{
    const struct measured *one = a, *other = b;
    return one->bytes != other->bytes ? (one->bytes > other->bytes) - (one->bytes < other->bytes)
                                      : strcmp(key_of(one->flag), key_of(other->flag));
}

/* The smallest ones stay: so it is few that are missing. */
static void leave_out_large(struct making *self, size_t room)
{
    const size_t count = json_array_size(self->flags);
    struct measured *all = memory_zero(count + 1, sizeof *all);
    json_t *kept = json_array();
    for (size_t i = 0; i < count; i++) {
        all[i].flag = json_array_get(self->flags, i);
        all[i].bytes = bytes_of(all[i].flag);
    }
    qsort(all, count, sizeof *all, compare_measured);
    for (size_t i = 0; i < count; i++) {
        if (json_object_get(self->killed, key_of(all[i].flag)) == NULL && all[i].bytes <= room) {
            room -= all[i].bytes;
            json_array_append(kept, all[i].flag);
        } else {
            give_up(self, kept, all[i].flag, "is too large beside all others");
        }
    }
    free(all);
    keep(self, kept);
}

static void write_flags(struct making *self, struct bytes *out)
{
    json_t *file = definitions_file(self->flags);
    if (self->left_out > NAMED_MAX)
        json_object_set_new(file, FLAG_FILE_LEFT_OUT,
                            json_sprintf("%.*s; and %u more", (int)self->why.length,
                                         (const char *)self->why.data, self->left_out - NAMED_MAX));
    else if (self->left_out > 0)
        json_object_set_new(file, FLAG_FILE_LEFT_OUT,
                            json_stringn((const char *)self->why.data, self->why.length));
    write_json(file, out);
    bytes_append_text(out, "\n");
    json_decref(file);
}

static void all_of(json_t *flags, const struct flag_snapshot *snapshot, struct bytes *out)
{
    size_t killed_bytes;
    json_t *killed = killed_flags(snapshot, &killed_bytes);
    struct making making = {.flags = json_incref(flags), .killed = killed};
    size_t room = FLAG_FILE_BYTES_MAX - FRAME_BYTES - killed_bytes;
    bytes_init(&making.why, 0);
    leave_out_deep(&making);
    write_flags(&making, out);
    for (; out->length > FLAG_FILE_BYTES_MAX; room /= 2) { /* the measure is rough where flags share rules */
        leave_out_large(&making, room);
        write_flags(&making, out);
    }
    if (making.left_out > 0)
        log_error("flags", "hosts don't get all flags", "count=%u why=\"%.*s\"", making.left_out,
                  (int)making.why.length, (const char *)making.why.data);
    bytes_done(&making.why);
    json_decref(making.flags);
    json_decref(killed);
}

/* --- both --- */

static struct flag_text *finish(const struct bytes *text)
{
    struct flag_text *self = memory_zero(1, sizeof *self);
    uint8_t digest[DIGEST_BYTES];
    struct bytes quoted;
    json_t *value = json_stringn((const char *)text->data, text->length);
    atomic_init(&self->holders, 1);
    bytes_init(&quoted, 0);
    write_json(value, &quoted);
    bytes_append_text(&quoted, "}");
    json_decref(value);
    hash_once(text->data, text->length, digest);
    hex_encode(digest, sizeof digest, self->tag);
    self->text = (char *)bytes_take(&quoted, &self->bytes);
    return self;
}

struct flag_text *flag_text_all(struct json_t *flags, const struct flag_snapshot *snapshot)
{
    struct bytes text;
    bytes_init(&text, 0);
    definitions_in_force(flags, snapshot);
    all_of(flags, snapshot, &text);
    struct flag_text *self = finish(&text);
    self->plain = text;
    flag_outline_make(bytes_span(&text), &self->outline);
    return self;
}

struct flag_text *flag_text_killed(const struct flag_snapshot *snapshot, uint64_t test_switch,
                                   uint32_t acts_hash)
{
    size_t bytes_max;
    json_t *flags = killed_flags(snapshot, &bytes_max);
    const bool is_empty = json_object_size(flags) == 0;
    json_t *file = json_pack("{s:o}", "flags", flags);
    if (test_switch != 0)
        json_object_set_new(file, "test_switch", json_integer((json_int_t)test_switch));
    if (acts_hash != 0)
        json_object_set_new(file, "local", json_integer(acts_hash));
    SCOPED_BYTES(text, 0);
    write_json(file, &text);
    struct flag_text *self = finish(&text);
    self->is_empty = is_empty;
    self->test_switch = test_switch;
    json_decref(file);
    return self;
}

/* --- differences --- */

struct shared_difference {
    struct shared_difference *next;
    char base_tag[2 * DIGEST_BYTES + 1];
    struct flag_text *text; /* NULL: hosts with this base get the whole file */
};

static struct flag_text *make_difference(struct flag_text *file, struct span base_outline)
{
    json_t *parts = flag_difference_make(base_outline, bytes_span(&file->outline), bytes_span(&file->plain));
    struct flag_text *self = NULL;
    SCOPED_BYTES(text, 0);
    write_json(parts, &text);
    bytes_printf(&text, ",\"flags_tag\":\"%s\"}", file->tag);
    if (text.length < file->bytes &&
        file->differences_bytes + text.capacity <= FLAG_TEXT_DIFFERENCES_BYTES_MAX) {
        file->differences_bytes += text.capacity;
        self = memory_zero(1, sizeof *self);
        atomic_init(&self->holders, 1);
        self->is_difference = true;
        self->text = (char *)bytes_take(&text, &self->bytes);
    }
    json_decref(parts);
    return self;
}

struct flag_text *flag_text_since(struct flag_text *self, const char *base_tag, struct span base_outline)
{
    struct shared_difference *shared = self->differences;
    while (shared != NULL && strcmp(shared->base_tag, base_tag) != 0)
        shared = shared->next;
    if (shared == NULL && base_outline.bytes > 0 && self->outline.length > 0) {
        shared = memory_zero(1, sizeof *shared);
        (void)text_print(shared->base_tag, sizeof shared->base_tag, "%s", base_tag);
        shared->text = make_difference(self, base_outline);
        shared->next = self->differences;
        self->differences = shared;
    }
    struct flag_text *text = shared != NULL && shared->text != NULL ? shared->text : self;
    flag_text_hold(text);
    return text;
}

/* --- life --- */

void flag_text_hold(struct flag_text *self)
{
    atomic_fetch_add(&self->holders, 1);
}

void flag_text_release(void *text)
{
    struct flag_text *self = text;
    if (self == NULL || atomic_fetch_sub(&self->holders, 1) > 1)
        return;
    for (struct shared_difference *shared; (shared = self->differences) != NULL;) {
        self->differences = shared->next;
        flag_text_release(shared->text);
        free(shared);
    }
    bytes_done(&self->plain);
    bytes_done(&self->outline);
    free(self->text);
    free(self);
}

#include "agent/install/journal.h"

#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/comparison.h"
#include "base/disk/disk.h"
#include "base/levels.h"
#include "base/schema/schema.h"

/* Fuzzed by: edge */

#define MEMORY (64u * 1024u)

/* `by_hand` stands above the tries: an agent of 0.7.0, which may be put back, refuses a record with one field more. */
#define BY_HAND            (UINT64_C(1) << 32)
#define ROLLED_BACK(place) (BY_HAND << (1 + (place)))              /* for each of `kept` */
#define MARK(place)        ROLLED_BACK(JOURNAL_KEPT_MAX + (place)) /* for each of these: */

static const size_t marks[] = {
    offsetof(struct journal, is_canary),   offsetof(struct journal, goes_back),
    offsetof(struct journal, is_one_way),  offsetof(struct journal, owes_before),
    offsetof(struct journal, owes_apply),  offsetof(struct journal, is_removed),
    offsetof(struct journal, is_rollback), offsetof(struct journal, is_immediate),
    offsetof(struct journal, was_serving), offsetof(struct journal, borrowed_hook_failed),
    offsetof(struct journal, may_retry)};

#define FAILURE_SHIFT 49 /* `failure` has the highest of the 53 bits that a stored number may use */
static_assert(MARK(sizeof marks / sizeof marks[0]) <= UINT64_C(1) << FAILURE_SHIFT, "too many marks");

struct release_record {
    const char *version, *sha256, *signature;
};
struct journal_record {
    uint32_t step;
    struct release_record now, next, drainer;
    uint64_t tries;
    bool is_second, is_beside, has_same_answers;
    uint32_t shadow;
    const char *next_offer, *offer_id, *detail;
    bool failed, next_is_back, on_trial;
    uint64_t activated_ms, unlocked_ms, changed_ms;
    struct release_record *kept;
    size_t kept_count;
};

static const char *const steps[STEP_COUNT] = {"resting", "switching", "returning"};

static const struct field release_fields[] = {
    ROW(release_record, version, FIELD_TEXT, .max = ARTIFACT_VERSION_BYTES_MAX),
    ROW(release_record, sha256, FIELD_TEXT, .max = SHA256_TEXT_BYTES - 1),
    ROW(release_record, signature, FIELD_TEXT, .max = SIGNATURE_TEXT_BYTES - 1),
};
static const struct schema release_schema = SCHEMA("release", struct release_record, release_fields);

static const struct field journal_fields[] = {
    ROW(journal_record, step, FIELD_ENUM, .names = steps, .names_count = STEP_COUNT),
    ROW(journal_record, now, FIELD_STRUCT, .schema = &release_schema),
    ROW(journal_record, next, FIELD_STRUCT, .schema = &release_schema),
    ROW(journal_record, tries, FIELD_U64),
    ROW(journal_record, next_offer, FIELD_TEXT, .max = OFFER_ID_BYTES - 1),
    ROW(journal_record, offer_id, FIELD_TEXT, .max = OFFER_ID_BYTES - 1),
    ROW(journal_record, detail, FIELD_TEXT, .max = DETAIL_BYTES - 1),
    ROW(journal_record, failed, FIELD_BOOL),
    ROW(journal_record, activated_ms, FIELD_TIME),
    ROW(journal_record, kept, FIELD_LIST, .schema = &release_schema,
        .count_offset = offsetof(struct journal_record, kept_count), .max = JOURNAL_KEPT_MAX),
    ROW(journal_record, next_is_back, FIELD_BOOL),
    ROW(journal_record, on_trial, FIELD_BOOL),
    ROW(journal_record, unlocked_ms, FIELD_TIME),
    ROW(journal_record, changed_ms, FIELD_TIME),
    ROW(journal_record, drainer, FIELD_STRUCT, .schema = &release_schema, .omit_empty = true,
        .level = ADDED_LATER),
    /* Only a version with `ports` sets these, and a host that may fall back on 0.7.0 takes none. */
    ROW(journal_record, is_second, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
    ROW(journal_record, is_beside, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
    ROW(journal_record, shadow, FIELD_ENUM, .names = shadow_names, .names_count = SHADOW_COUNT,
        .omit_empty = true, .level = LEVEL_8),
    ROW(journal_record, has_same_answers, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
};
static const struct schema journal_schema = SCHEMA("journal", struct journal_record, journal_fields);

static const char *or_null(const char *text)
{
    return text[0] ? text : NULL;
}

#define COPY(place, text) ((void)snprintf(place, sizeof(place), "%s", (text) ? (text) : ""))

static struct release_record record_of(const struct release *release)
{
    return (struct release_record){or_null(release->version), or_null(release->sha256),
                                   or_null(release->signature)};
}

static void release_of(const struct release_record *record, struct release *out)
{
    COPY(out->version, record->version);
    COPY(out->sha256, record->sha256);
    COPY(out->signature, record->signature);
}

void journal_pack(const struct journal *self, struct bytes *out)
{
    const bool is_beside =
        self->is_beside && self->step == STEP_SWITCHING; /* a restart begins again after a crash */
    struct release_record kept[JOURNAL_KEPT_MAX];
    struct journal_record record = {
        .step = self->step,
        .now = record_of(&self->now),
        .next = record_of(&self->next),
        .drainer = record_of(&self->drainer),
        .tries = self->tries | (self->by_hand ? BY_HAND : 0) | (uint64_t)self->failure << FAILURE_SHIFT,
        .next_offer = or_null(self->next_offer),
        .offer_id = or_null(self->offer_id),
        .detail = or_null(self->detail),
        .failed = self->failed,
        .next_is_back = self->next_is_back,
        .on_trial = self->on_trial,
        .unlocked_ms = self->unlocked_ms,
        .changed_ms = self->changed_ms,
        .activated_ms = self->activated_ms,
        .is_second = self->is_second,
        .is_beside = is_beside,
        .shadow = is_beside ? self->shadow : SHADOW_NONE,
        .has_same_answers = self->has_same_answers,
        .kept = kept,
    };
    while (record.kept_count < JOURNAL_KEPT_MAX && self->kept[record.kept_count].version[0]) {
        kept[record.kept_count] = record_of(&self->kept[record.kept_count]);
        record.tries |= self->kept[record.kept_count].was_rolled_back ? ROLLED_BACK(record.kept_count) : 0;
        record.kept_count++;
    }
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++)
        record.tries |= *(const bool *)((const char *)self + marks[i]) ? MARK(i) : 0;
    schema_pack(&journal_schema, &record, out);
}

enum error_code journal_write(const char *path, const struct journal *self, struct error *error)
{
    SCOPED_BYTES(packed, DISK_SMALL_BYTES_MAX);
    journal_pack(self, &packed);
    CHECK(!packed.overflow, "a journal is made to fit");
    return disk_small_write(path, bytes_span(&packed), error);
}

static void take(const struct journal_record *record, struct journal *out)
{
    *out = (struct journal){.step = record->step,
                            .tries = (uint32_t)record->tries,
                            .by_hand = (record->tries & BY_HAND) != 0,
                            .failed = record->failed,
                            .failure = record->tries >> FAILURE_SHIFT < FAILURE_COUNT
                                           ? (enum artifact_failure)(record->tries >> FAILURE_SHIFT)
                                           : FAILURE_UNKNOWN,
                            .next_is_back = record->next_is_back,
                            .on_trial = record->on_trial,
                            .unlocked_ms = record->unlocked_ms,
                            .changed_ms = record->changed_ms,
                            .activated_ms = record->activated_ms,
                            .is_second = record->is_second,
                            .is_beside = record->is_beside,
                            .shadow = record->shadow,
                            .has_same_answers = record->has_same_answers};
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++)
        *(bool *)((char *)out + marks[i]) = (record->tries & MARK(i)) != 0;
    release_of(&record->now, &out->now);
    release_of(&record->next, &out->next);
    release_of(&record->drainer, &out->drainer);
    COPY(out->next_offer, record->next_offer);
    COPY(out->offer_id, record->offer_id);
    COPY(out->detail, record->detail);
    for (size_t i = 0; i < record->kept_count; i++) {
        release_of(&record->kept[i], &out->kept[i]);
        out->kept[i].was_rolled_back = (record->tries & ROLLED_BACK(i)) != 0;
    }
}

enum error_code journal_unpack(struct span packed, struct journal *out, struct error *error)
{
    struct journal_record record = {0};
    SCOPED_ARENA(arena, MEMORY);
    const enum error_code code = schema_unpack(&journal_schema, packed, &arena, &record, error);
    if (code == ERROR_OK)
        take(&record, out);
    return code;
}

enum error_code journal_read(const char *path, struct journal *out, struct error *error)
{
    SCOPED_BYTES(packed, 0);
    enum error_code code = disk_small_read(path, &packed, error);
    if (code == ERROR_OK)
        code = journal_unpack(bytes_span(&packed), out, error);
    return code;
}

const struct release *journal_find(const struct journal *self, const char *version, const char *sha256)
{
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX && self->kept[i].version[0]; i++)
        if (strcmp(self->kept[i].version, version) == 0 &&
            (!sha256 || strcmp(self->kept[i].sha256, sha256) == 0))
            return &self->kept[i];
    return NULL;
}

bool journal_is_drained(const struct journal *self)
{
    return self->drainer.sha256[0] != '\0';
}

/* A host that stays on a failed version records the switch as the undoing of its opposite: see after_reading_link(). */
bool journal_is_stranded(const struct journal *self)
{
    return self->step == STEP_RESTING && self->is_rollback && !self->goes_back;
}

void journal_keep(struct journal *self, const struct release *release, uint64_t count)
{
    const struct release first = *release; /* may be one of those that move */
    uint64_t place = 0;
    if (!first.version[0]) {
        memset(self->kept, 0, sizeof self->kept);
        return;
    }
    CHECK(count >= 2 && count <= JOURNAL_KEPT_MAX, "%llu versions", (unsigned long long)count);
    while (place + 1 < JOURNAL_KEPT_MAX && self->kept[place].version[0] &&
           strcmp(self->kept[place].sha256, first.sha256) != 0)
        place++;
    memmove(&self->kept[1], &self->kept[0], place * sizeof self->kept[0]);
    self->kept[0] = first;
    self->kept[0].was_rolled_back = false;
    for (; count < JOURNAL_KEPT_MAX; count++)
        self->kept[count] = (struct release){0};
}

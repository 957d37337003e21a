#include "consensus/wire_seen.h"

#include <string.h>

#include "base/bytes.h"
#include "base/check.h"

static struct wire_seen_entry *find(struct wire_seen *self, uint64_t node_id)
{
    CHECK(node_id != 0, "a node id is never 0");
    for (size_t i = 0; i < WIRE_SEEN_MAX; i++)
        if (self->entries[i].node_id == node_id)
            return &self->entries[i];
    return NULL;
}

static struct wire_seen_entry *make_room(struct wire_seen *self)
{
    struct wire_seen_entry *oldest = &self->entries[0];
    for (size_t i = 0; i < WIRE_SEEN_MAX; i++) {
        struct wire_seen_entry *entry = &self->entries[i];
        if (entry->node_id == 0)
            return entry;
        if (entry->alive_ms < oldest->alive_ms)
            oldest = entry;
    }
    return oldest;
}

static struct wire_process identify_process(const struct wire_hello *hello)
{
    struct wire_process process = {.start_counter = hello->start_counter,
                                   .nonce = hello->nonce,
                                   .place = span_hash(span_text(hello->address))};
    CHECK(strlen(hello->incarnation) < sizeof process.incarnation, "an incarnation of %zu bytes",
          strlen(hello->incarnation));
    memcpy(process.incarnation, hello->incarnation, strlen(hello->incarnation) + 1);
    return process;
}

static bool is_same_folder(const struct wire_process *one, const struct wire_process *other)
{
    return strcmp(one->incarnation, other->incarnation) == 0;
}

static bool is_same_process(const struct wire_process *one, const struct wire_process *other)
{
    return is_same_folder(one, other) && one->start_counter == other->start_counter &&
           one->nonce == other->nonce;
}

static bool has_moved(const struct wire_seen_entry *entry)
{
    return entry->former.incarnation[0] != '\0' && entry->former.place != entry->current.place;
}

/* The former process itself, or a new start at the address that the id has left. */
static bool is_returning(const struct wire_seen_entry *entry, const struct wire_process *process)
{
    return is_same_process(&entry->former, process) ||
           (has_moved(entry) && is_same_folder(&entry->former, process) &&
            process->place == entry->former.place);
}

/* A copy has a higher start counter too. So while one is about, only the address tells them apart. */
static bool is_next_start(const struct wire_seen_entry *entry, const struct wire_process *process)
{
    const bool has_rival = entry->rival_ms != 0 && entry->rival_ms + WIRE_RIVAL_MS > entry->alive_ms;
    return is_same_folder(&entry->current, process) &&
           process->start_counter > entry->current.start_counter &&
           (process->place == entry->current.place || !has_rival);
}

static bool is_older_start(const struct wire_seen_entry *entry, const struct wire_process *process)
{
    return is_same_folder(&entry->current, process) &&
           process->start_counter < entry->current.start_counter && process->place == entry->current.place &&
           process->nonce != entry->rival_nonce && !is_returning(entry, process);
}

static enum wire_verdict judge_newcomer(const struct wire_seen_entry *entry,
                                        const struct wire_process *process, uint64_t log_end, uint64_t now_ms)
{
    if (log_end < (is_returning(entry, process) ? entry->former.holds : entry->current.holds))
        return WIRE_REFUSE_ROLLED_BACK;
    if (is_older_start(entry, process))
        return WIRE_REFUSE_OLDER;
    if (!is_next_start(entry, process) && now_ms < entry->alive_ms + WIRE_RIVAL_MS)
        return WIRE_REFUSE_RIVAL;
    return log_end < entry->current.holds ? WIRE_REFUSE_BEHIND : WIRE_ADMIT;
}

static void replace_process(struct wire_seen_entry *entry, const struct wire_process *process,
                            uint64_t now_ms)
{
    const uint64_t holds = entry->current.holds;
    if (!has_moved(entry) || process->place != entry->current.place)
        entry->former = entry->current;
    entry->current = *process;
    entry->current.holds = holds;
    entry->alive_ms = now_ms;
}

enum wire_verdict wire_seen_judge(struct wire_seen *self, const struct wire_hello *hello, uint32_t living,
                                  uint64_t now_ms)
{
    const struct wire_process process = identify_process(hello);
    const uint64_t log_end = hello->log_end != 0 ? hello->log_end : UINT64_MAX;
    struct wire_seen_entry *entry = find(self, hello->node_id);
    if (entry == NULL) {
        *make_room(self) =
            (struct wire_seen_entry){.node_id = hello->node_id, .current = process, .alive_ms = now_ms};
        return WIRE_ADMIT;
    }
    if (is_same_process(&entry->current, &process)) {
        entry->alive_ms = now_ms;
        return log_end < entry->current.holds ? WIRE_REFUSE_ROLLED_BACK : WIRE_ADMIT;
    }
    if (living > 0) {
        entry->rival_nonce = process.nonce;
        entry->rival_ms = now_ms;
        return WIRE_REFUSE_RIVAL;
    }
    const enum wire_verdict verdict = judge_newcomer(entry, &process, log_end, now_ms);
    if (verdict == WIRE_ADMIT)
        replace_process(entry, &process, now_ms);
    return verdict;
}

bool wire_seen_has_rival(const struct wire_seen *self, uint64_t node_id, uint64_t now_ms)
{
    for (const struct wire_seen_entry *entry = self->entries; entry < self->entries + WIRE_SEEN_MAX; entry++)
        if (entry->node_id == node_id)
            return entry->rival_ms != 0 && now_ms < entry->rival_ms + WIRE_RIVAL_MS &&
                   entry->rival_nonce != entry->current.nonce;
    return false;
}

void wire_seen_holds(struct wire_seen *self, uint64_t node_id, uint64_t index)
{
    struct wire_seen_entry *entry = find(self, node_id);
    if (entry != NULL && index > entry->current.holds)
        entry->current.holds = index;
}

void wire_seen_forgive(struct wire_seen *self, uint64_t node_id)
{
    struct wire_seen_entry *entry = find(self, node_id);
    if (entry != NULL)
        entry->current.holds = entry->former.holds;
}

void wire_seen_alive(struct wire_seen *self, uint64_t node_id, uint64_t now_ms)
{
    struct wire_seen_entry *entry = find(self, node_id);
    if (entry != NULL)
        entry->alive_ms = now_ms;
}

/* The records of rounds: which hosts still have to be compared with their plans. plan_round.c does that work. */
#include "fsm/fleet/host.h"
#include "fsm/rollout/storage/storage.h"

#define LIST_MAX 128u /* hosts */

static const struct field round_fields[] = {
    ROW(round, runs, FIELD_BOOL),        ROW(round, at, FIELD_NAME),        ROW(round, until, FIELD_NAME),
    ROW(round, begins_anew, FIELD_BOOL), ROW(round, raised_ms, FIELD_TIME), ROW(round, first, FIELD_U64),
    ROW(round, end, FIELD_U64),
};
static const struct schema round_schema = SCHEMA("round of an artifact", struct round, round_fields);

static const struct field waiting_fields[] = {
    ROW(round_list, hosts, FIELD_TEXTS, .count_offset = offsetof(struct round_list, host_count),
        .required = true, .min = 1, .max = LIST_MAX),
};
/* Not fuzzed as "hosts that wait": what the state machine keeps for itself; test_plan_fleet.c reads it */
static const struct schema waiting_schema = SCHEMA("hosts that wait", struct round_list, waiting_fields);

static const struct field agenda_fields[] = {
    ROW(round_agenda, artifacts, FIELD_U64),
    ROW(round_agenda, served, FIELD_NAME),
    ROW(round_agenda, first, FIELD_U64),
    ROW(round_agenda, end, FIELD_U64),
};
static const struct schema agenda_schema = SCHEMA("hosts to be compared", struct round_agenda, agenda_fields);

struct store_key round_key(const char *artifact)
{
    return store_key1('y', span_text(artifact));
}

static struct store_key list_key(const char *artifact, uint64_t number)
{
    struct store_key key = store_key1('e', span_text(artifact));
    store_key_append_u8(&key, 0);
    store_key_append_u64(&key, number);
    return key;
}

/* --- records --- */

struct round_agenda round_agenda_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = round_key(ROUND_ALL);
    struct round_agenda agenda = {0};
    return reader_get_record(reader, &key, &agenda_schema, arena, &agenda) ? agenda
                                                                           : (struct round_agenda){0};
}

void round_agenda_write(struct apply *apply, const struct round_agenda *agenda)
{
    const struct store_key key = round_key(ROUND_ALL);
    store_put_record(apply->store, &key, &agenda_schema, agenda);
}

struct round round_read(struct apply *apply, const char *artifact)
{
    const struct store_key key = round_key(artifact);
    struct round round;
    return store_get_record(apply->store, &key, &round_schema, apply->arena, &round) ? round
                                                                                     : (struct round){0};
}

void round_write(struct apply *apply, const char *artifact, const struct round *round)
{
    const struct store_key key = round_key(artifact);
    const bool was = reader_has(apply_reader(apply), &key), is = round->runs || round->first < round->end;
    if (is)
        store_put_record(apply->store, &key, &round_schema, round);
    else if (was)
        store_delete(apply->store, &key);
    if (is == was)
        return;
    struct round_agenda agenda = round_agenda_read(apply_reader(apply), apply->arena);
    agenda.artifacts += is ? 1 : (uint64_t)-1;
    round_agenda_write(apply, &agenda);
}

/* --- what begins --- */

void plan_round_begin_raised(struct apply *apply, const char *artifact, uint64_t raised_ms)
{
    const struct round old = round_read(apply, artifact); /* a change may have begun one since */
    const struct round round = {.runs = true, .raised_ms = raised_ms, .first = old.first, .end = old.end};
    round_write(apply, artifact, &round);
}

void plan_round_begin(struct apply *apply, const char *artifact)
{
    if (!host_any(apply_reader(apply)))
        return;
    struct round round = round_read(apply, artifact);
    if (round.at != NULL) {
        round.until = round.at;
        round.begins_anew = true;
    }
    round.runs = true;
    round_write(apply, artifact, &round);
}

static uint64_t append_lists(struct apply *apply, const char *artifact, uint64_t end, const char **hosts,
                             size_t count)
{
    for (size_t done = 0; done < count; done += LIST_MAX) {
        const size_t left = count - done;
        const struct round_list list = {.hosts = hosts + done,
                                        .host_count = left < LIST_MAX ? left : LIST_MAX};
        const struct store_key key = list_key(artifact, end++);
        store_put_record(apply->store, &key, &waiting_schema, &list);
    }
    return end;
}

void plan_round_join(struct apply *apply, const char *artifact, const char **hosts, size_t count)
{
    if (artifact == NULL) {
        struct round_agenda agenda = round_agenda_read(apply_reader(apply), apply->arena);
        agenda.end = append_lists(apply, ROUND_ALL, agenda.end, hosts, count);
        round_agenda_write(apply, &agenda);
        return;
    }
    struct round round = round_read(apply, artifact);
    round.end = append_lists(apply, artifact, round.end, hosts, count);
    round_write(apply, artifact, &round);
}

/* --- what waits --- */

bool round_agenda_has_lists(const struct round_agenda *agenda)
{
    return agenda->first < agenda->end;
}

bool plan_round_waits(struct reader reader, const char *artifact)
{
    const struct store_key key = round_key(artifact);
    if (reader_has(reader, &key))
        return true;
    SCOPED_ARENA(arena, 4 * NAME_BYTES_MAX);
    const struct round_agenda agenda = round_agenda_read(reader, &arena);
    return round_agenda_has_lists(&agenda);
}

bool plan_rounds_wait(struct view *view)
{
    SCOPED_ARENA(arena, 4 * NAME_BYTES_MAX);
    const struct round_agenda agenda = round_agenda_read(view_reader(view), &arena);
    return agenda.artifacts > 0 || round_agenda_has_lists(&agenda);
}

bool plan_round_has_lists(struct apply *apply, const char *artifact)
{
    const struct round round = round_read(apply, artifact);
    return round.first < round.end;
}

uint64_t plan_round_raised_ms(struct apply *apply, const char *artifact)
{
    return round_read(apply, artifact).raised_ms;
}

bool round_list_take(struct apply *apply, const char *artifact, uint64_t number, struct round_list *out)
{
    const struct store_key key = list_key(artifact, number);
    const bool good = store_get_record(apply->store, &key, &waiting_schema, apply->arena, out);
    store_delete(apply->store, &key);
    return good;
}

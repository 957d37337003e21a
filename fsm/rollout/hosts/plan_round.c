/* Which hosts are still to be compared with what they should run, artifact by artifact.
 *
 * Key 'y' has an artifact as long as there are any: all hosts, in a round that each change of one of its plans begins, or some
 * that wait in lists (plan_settle.c). A change in the middle of a round lets it go on until it comes to the same place again,
 * so that no host is left out and none is looked at for nothing.
 *
 * Ticks serve one artifact after the other, each for a turn, so that a round through a large fleet holds up no others. Nothing
 * here is searched from a first key on: what is done leaves deleted keys behind, and a scan would walk over them. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/plan_internal.h"

#define TURN_UNITS   512u /* of an entry's budget, for one artifact */
#define GLANCE_HOSTS 128u /* that are looked at together; one unit each */
#define LIST_MAX     128u /* hosts */

struct round { /* key 'y' artifact */
    bool runs;
    const char *at;      /* all up to this host were compared; NULL: none was */
    const char *until;   /* the last one of the round; NULL: it ends behind the last host of all */
    bool begins_anew;    /* the end of all hosts lies ahead of `until` */
    uint64_t raised_ms;  /* it is the first one since the level was raised at this moment; 0: it isn't */
    uint64_t first, end; /* the numbers of the lists, from `first` on and before `end` */
};
static const struct field round_fields[] = {
    ROW(round, runs, FIELD_BOOL),        ROW(round, at, FIELD_NAME),        ROW(round, until, FIELD_NAME),
    ROW(round, begins_anew, FIELD_BOOL), ROW(round, raised_ms, FIELD_TIME), ROW(round, first, FIELD_U64),
    ROW(round, end, FIELD_U64),
};
static const struct schema round_schema = SCHEMA("round of an artifact", struct round, round_fields);

struct waiting { /* key 'e' artifact \0 number */
    const char **hosts;
    size_t host_count;
};
static const struct field waiting_fields[] = {
    ROW(waiting, hosts, FIELD_TEXTS, .count_offset = offsetof(struct waiting, host_count), .required = true,
        .min = 1, .max = LIST_MAX),
};
static const struct schema waiting_schema = SCHEMA("hosts that wait", struct waiting, waiting_fields);

struct agenda {          /* key 'y' */
    uint64_t artifacts;  /* that have a round or lists */
    const char *served;  /* the last one that had its turn */
    uint64_t first, end; /* lists of hosts that have yet to find their artifacts */
};
static const struct field agenda_fields[] = {
    ROW(agenda, artifacts, FIELD_U64),
    ROW(agenda, served, FIELD_NAME),
    ROW(agenda, first, FIELD_U64),
    ROW(agenda, end, FIELD_U64),
};
static const struct schema agenda_schema = SCHEMA("hosts to be compared", struct agenda, agenda_fields);

#define ALL "" /* artifacts: where the agenda stands, and its lists */

static struct store_key round_key(const char *artifact)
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

static struct agenda agenda_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = round_key(ALL);
    struct agenda agenda = {0};
    return reader_get_record(reader, &key, &agenda_schema, arena, &agenda) ? agenda : (struct agenda){0};
}

static void agenda_write(struct apply *apply, const struct agenda *agenda)
{
    const struct store_key key = round_key(ALL);
    store_put_record(apply->store, &key, &agenda_schema, agenda);
}

/* Empty if nothing is to be compared for the artifact. */
static struct round round_read(struct apply *apply, const char *artifact)
{
    const struct store_key key = round_key(artifact);
    struct round round;
    return store_get_record(apply->store, &key, &round_schema, apply->arena, &round) ? round
                                                                                     : (struct round){0};
}

static void round_write(struct apply *apply, const char *artifact, const struct round *round)
{
    const struct store_key key = round_key(artifact);
    const bool was = reader_has(apply_reader(apply), &key), is = round->runs || round->first < round->end;
    if (is)
        store_put_record(apply->store, &key, &round_schema, round);
    else if (was)
        store_delete(apply->store, &key);
    if (is == was)
        return;
    struct agenda agenda = agenda_read(apply_reader(apply), apply->arena);
    agenda.artifacts += is ? 1 : (uint64_t)-1;
    agenda_write(apply, &agenda);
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
        const struct waiting list = {.hosts = hosts + done, .host_count = left < LIST_MAX ? left : LIST_MAX};
        const struct store_key key = list_key(artifact, end++);
        store_put_record(apply->store, &key, &waiting_schema, &list);
    }
    return end;
}

void plan_round_join(struct apply *apply, const char *artifact, const char **hosts, size_t count)
{
    if (artifact == NULL) {
        struct agenda agenda = agenda_read(apply_reader(apply), apply->arena);
        agenda.end = append_lists(apply, ALL, agenda.end, hosts, count);
        agenda_write(apply, &agenda);
        return;
    }
    struct round round = round_read(apply, artifact);
    round.end = append_lists(apply, artifact, round.end, hosts, count);
    round_write(apply, artifact, &round);
}

/* --- what waits --- */

static bool hosts_wait(const struct agenda *agenda)
{
    return agenda->first < agenda->end;
}

bool plan_round_waits(struct reader reader, const char *artifact)
{
    const struct store_key key = round_key(artifact);
    struct arena arena;
    if (reader_has(reader, &key))
        return true;
    arena_init(&arena, 4 * NAME_BYTES_MAX);
    const struct agenda agenda = agenda_read(reader, &arena);
    arena_done(&arena);
    return hosts_wait(&agenda);
}

bool plan_rounds_wait(struct view *view)
{
    struct arena arena;
    arena_init(&arena, 4 * NAME_BYTES_MAX);
    const struct agenda agenda = agenda_read(view_reader(view), &arena);
    arena_done(&arena);
    return agenda.artifacts > 0 || hosts_wait(&agenda);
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

/* --- a round: all hosts --- */

struct seen {
    const char *host_id;
    bool concerned; /* a plan may have something for it, or has it on record */
};
struct glance {
    struct apply *apply;
    const struct lineup *lineup;
    struct arena one; /* a host's record */
    struct seen hosts[GLANCE_HOSTS];
    uint32_t count, concerned;
};

static bool take_host(void *context, struct span key, struct span value)
{
    struct glance *self = context;
    struct seen *seen = &self->hosts[self->count++];
    struct host host;
    seen->host_id = arena_text(self->apply->arena, (const char *)key.data + 1, key.bytes - 1);
    seen->concerned = reader_unpack(apply_reader(self->apply), &host_schema, value, &self->one, &host) &&
                      plan_lineup_concerns(self->lineup, &host);
    self->concerned += seen->concerned;
    arena_clear(&self->one);
    return self->count < GLANCE_HOSTS;
}

static int compare_seen(const void *host_id, const void *seen)
{
    return strcmp(host_id, ((const struct seen *)seen)->host_id);
}

static bool take_seat(void *context, struct span key, struct span value)
{
    struct glance *self = context;
    char host_id[NAME_BYTES_MAX + 1] = "";
    const char *name = memchr(key.data, 0, key.bytes);
    (void)value;
    CHECK(name != NULL, "a node's key without a plan");
    memcpy(host_id, name + 1, key.bytes - (size_t)(name + 1 - (const char *)key.data));
    struct seen *seen = bsearch(host_id, self->hosts, self->count, sizeof *seen, compare_seen);
    if (seen != NULL && !seen->concerned) {
        seen->concerned = true;
        self->concerned++;
    }
    return self->concerned < self->count;
}

/* The next hosts behind `at`. Most plans of a large fleet are for few of them, so that reading what each plan has on record of
 * each host would take ten times as long as finding out who is concerned. */
static void look(struct glance *self, const char *at)
{
    const struct store_key all = store_key1('h', span_of(NULL, 0)), limit = store_key_after(&all);
    struct store_key first = all;
    uint32_t plan_count;
    const struct plan *plans = plan_lineup_plans((struct lineup *)(uintptr_t)self->lineup, &plan_count);
    self->count = self->concerned = 0;
    if (at != NULL) {
        store_key_append(&first, span_text(at));
        store_key_append_u8(&first, 0);
    }
    store_scan_range(self->apply->store, &first, &limit, false, take_host, self);
    for (uint32_t i = 0; i < plan_count && self->concerned < self->count; i++) {
        const struct store_key from = plan_node_key(plans[i].plan_id, self->hosts[0].host_id);
        struct store_key to = plan_node_key(plans[i].plan_id, self->hosts[self->count - 1].host_id);
        store_key_append_u8(&to, 0);
        store_scan_range(self->apply->store, &from, &to, false, take_seat, self);
    }
}

/* @return false: the budget is spent, and `round` says where it goes on */
static bool compare_seen_hosts(struct glance *self, struct lineup *lineup, struct round *round,
                               uint32_t *budget, bool *over)
{
    for (uint32_t i = 0; i < self->count; i++) {
        if (*budget == 0)
            return false;
        if (!round->begins_anew && round->until != NULL && strcmp(self->hosts[i].host_id, round->until) > 0) {
            *over = true;
            return true;
        }
        if (self->hosts[i].concerned)
            plan_lineup_settle_for(self->apply, lineup, self->hosts[i].host_id, budget);
        round->at = self->hosts[i].host_id;
    }
    return true;
}

static void go_round(struct apply *apply, struct lineup *lineup, struct round *round, uint32_t *budget)
{
    struct glance glance = {.apply = apply, .lineup = lineup};
    bool over = false;
    arena_init(&glance.one, APPLY_PART_BYTES);
    while (*budget > 0 && !over && !store_failed(apply->store)) {
        look(&glance, round->at);
        *budget -= glance.count < *budget ? glance.count : *budget - 1; /* so that each entry compares one */
        if (!compare_seen_hosts(&glance, lineup, round, budget, &over))
            break;
        if (over || glance.count == GLANCE_HOSTS)
            continue;
        over = !round->begins_anew;
        round->at = NULL; /* from the first host on, up to where the change came */
        round->begins_anew = false;
    }
    arena_done(&glance.one);
    if (over)
        *round = (struct round){.first = round->first, .end = round->end};
}

/* --- in ticks --- */

static bool read_list(struct apply *apply, const char *artifact, uint64_t number, struct waiting *out)
{
    const struct store_key key = list_key(artifact, number);
    const bool good = store_get_record(apply->store, &key, &waiting_schema, apply->arena, out);
    store_delete(apply->store, &key);
    return good;
}

static void serve(struct apply *apply, const char *artifact, uint32_t *budget)
{
    struct round round = round_read(apply, artifact);
    struct waiting list;
    uint32_t turn = *budget < TURN_UNITS ? *budget : TURN_UNITS;
    *budget -= turn;
    struct lineup *lineup = plan_lineup_open(apply, artifact);
    if (round.raised_ms != 0 && round.at == NULL)
        plan_lineup_file(apply, lineup);
    while (turn > 0 && round.first < round.end && read_list(apply, artifact, round.first, &list)) {
        round.first++;
        for (size_t i = 0; i < list.host_count; i++)
            plan_lineup_settle_for(apply, lineup, list.hosts[i], &turn);
    }
    if (turn > 0 && round.runs)
        go_round(apply, lineup, &round, &turn);
    round_write(apply, artifact, &round);
    plan_lineup_spend(apply, lineup, &turn);
    plan_lineup_close(apply, lineup);
    *budget += turn;
}

struct next_artifact {
    struct arena *arena;
    const char *name;
};

static bool take_artifact(void *context, struct span key, struct span value)
{
    struct next_artifact *next = context;
    (void)value;
    next->name = arena_text(next->arena, (const char *)key.data + 1, key.bytes - 1);
    return false;
}

/* The next one in the order of names, and after the last the first. */
static const char *next_artifact(struct apply *apply, const char *served)
{
    const struct store_key all = round_key(ALL), limit = store_key_after(&all);
    struct next_artifact next = {.arena = apply->arena};
    for (int turn = 0; turn < 2 && next.name == NULL; turn++) {
        struct store_key first = round_key(turn == 0 && served != NULL ? served : ALL);
        store_key_append_u8(&first, 0);
        store_scan_range(apply->store, &first, &limit, false, take_artifact, &next);
    }
    return next.name;
}

/* @return false: there is nothing to do */
static bool run_one(struct apply *apply, uint32_t *budget)
{
    struct agenda agenda = agenda_read(apply_reader(apply), apply->arena);
    struct waiting list;
    if (hosts_wait(&agenda)) {
        const bool good = read_list(apply, ALL, agenda.first++, &list);
        agenda_write(apply, &agenda);
        if (good)
            plan_settle_spread(apply, list.hosts, list.host_count, budget);
        return good;
    }
    const char *artifact = agenda.artifacts == 0 ? NULL : next_artifact(apply, agenda.served);
    if (artifact == NULL)
        return false;
    agenda.served = artifact;
    agenda_write(apply, &agenda);
    serve(apply, artifact, budget);
    return true;
}

void plan_rounds_run(struct apply *apply, uint32_t *budget)
{
    bool more = apply->level >= LEVEL_3;
    while (more && *budget > 0 && !store_failed(apply->store)) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        more = run_one(apply, budget);
        apply_part_end(apply, &part);
    }
}

/* Between the files of migration*.c. */
#pragma once

#include "fsm/cluster/migration.h"
#include "fsm/result.h"

struct migration_run { /* key 'm' "migration": the one under way */
    uint64_t schema;
    struct span cursor; /* the last key that is done */
    uint64_t records, started_ms;
    const char *actor, *reason;
};
extern const struct schema migration_run_schema, rehearsal_schema;

bool migration_run_get(struct reader reader, struct arena *arena, struct migration_run *out);
bool rehearsal_get(struct reader reader, struct arena *arena, struct rehearsal *out);
/** @return NULL: none leads there at this level */
const struct migration *migration_to(uint64_t schema, uint32_t level);
/** Why it can't be begun now. @return RESULT_OK: it can */
enum result_code migration_refusal(struct reader reader, struct arena *arena, uint64_t schema,
                                   const char **why);
/** Writes the record of the one under way: from the next tick on it goes on from there. */
void migration_open(struct store *store, const struct migration_run *run);
/** Some records; they lie in the arena, since nothing may be written during a scan. */
struct migration_rows {
    struct span *keys, *values;
    uint32_t count;
    char prefix;
    bool more; /* others of this prefix follow */
};
/** The next ones behind the key `cursor` (from the first, when it is empty): as many as one step takes, all
 * of one prefix. */
void migration_gather(struct reader reader, struct arena *arena, const struct migration *migration,
                      struct span cursor, struct migration_rows *out);
/** Where the next step begins. @return false: that was the last */
bool migration_goes_on(const struct migration *migration, const struct migration_rows *rows,
                       struct store_key *cursor);

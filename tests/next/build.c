/* The build after this one: the same sources but for this file, which stands in fsm/build.c's place. Clusters
 * of both, rolling upgrades, the raise of the level and a migration are tested with it (e2e/upgrade/test_levels.py).
 *
 * Its level: a flag that is set leaves one more record. It is harmless, and wherever a node behaves so below
 * that level, or doesn't from there on, digests differ. Schema 4: plans are found by their version, key '9'
 * version \0 plan_id. From that level on new plans are; the migration files those from before.
 *
 * At every level, a flag called "ends.every.node" ends this build when it is defined (e2e/cluster/test_skip_entry.py). */
#include <string.h>

#include "base/check.h"
#include "fsm/commands.h"
#include "fsm/flags/flag.h"
#include "fsm/migrations/schema_3.h"
#include "fsm/rollout/record/plan.h"

#define NEXT_LEVEL  (LEVEL_8 + 1)
#define NEXT_SCHEMA (SCHEMA_3 + 1)

static void flag_define_next(struct apply *apply, const void *data)
{
    const struct flag_define *body = data;
    CHECK(strcmp(body->key, "ends.every.node") != 0, "what nobody thought of");
    flag_define_command.handler(apply, data);
}

static void flag_set_next(struct apply *apply, const void *data)
{
    const struct flag_set *body = data;
    flag_set_command.handler(apply, data);
    if (apply_refused(apply))
        return;
    apply_record(apply, &(struct audit_record){.category = AUDIT_FLAGS,
                                               .event_name = "next.flag.set",
                                               .action = "set",
                                               .resource_type = "flag",
                                               .resource = body->key});
}

static struct store_key version_key(const char *version, const char *plan_id)
{
    struct store_key key = store_key1('9', span_text(version));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(plan_id));
    return key;
}

static void rollout_create_next(struct apply *apply, const void *data)
{
    const struct plan_create *body = data;
    rollout_create_command.handler(apply, data);
    if (apply_refused(apply))
        return;
    const struct store_key key = version_key(body->artifact.version, body->plan_id);
    store_put(apply->store, &key, span_of(NULL, 0));
}

static void file_plan(struct apply *apply, struct span key, struct span value)
{
    struct plan plan;
    (void)key;
    if (!store_unpack(apply->store, &plan_schema, value, apply->arena, &plan))
        return;
    const struct store_key filed = version_key(plan.artifact.version, plan.plan_id);
    store_put(apply->store, &filed, span_of(NULL, 0));
}

static bool plan_is_filed(struct reader reader, struct arena *arena, struct span key, struct span value)
{
    struct plan plan;
    struct bytes found;
    (void)key;
    if (!reader_unpack(reader, &plan_schema, value, arena, &plan))
        return false;
    const struct store_key filed = version_key(plan.artifact.version, plan.plan_id);
    bytes_init(&found, 0);
    const bool is = reader_get(reader, &filed, &found);
    bytes_done(&found);
    return is;
}

static const struct command_type commands[] = {
    {.number = 40,
     .name = "flag.define",
     .schema = &flag_define_schema,
     .handler = flag_define_next,
     .permission = PERMISSION_WRITE_FLAGS},
    {.number = 41,
     .name = "flag.set",
     .level = NEXT_LEVEL,
     .schema = &flag_set_schema,
     .handler = flag_set_next,
     .permission = PERMISSION_WRITE_FLAGS},
    {.number = 10,
     .name = "rollout.create",
     .level = NEXT_LEVEL,
     .schema = &plan_create_schema,
     .handler = rollout_create_next,
     .permission = PERMISSION_WRITE_PLANS},
};

static const struct migration migrations[] = {
    SCHEMA_3_MIGRATION,
    {.schema = NEXT_SCHEMA,
     .level = NEXT_LEVEL,
     .about = "plans are found by their version",
     .prefixes = "p",
     .move = file_plan,
     .holds = plan_is_filed},
};

const struct fsm_build fsm_build = {
    .level = NEXT_LEVEL,
    .schema = NEXT_SCHEMA,
    .commands = commands,
    .command_count = sizeof commands / sizeof commands[0],
    .migrations = migrations,
    .migration_count = sizeof migrations / sizeof migrations[0],
};

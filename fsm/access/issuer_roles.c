/* The roles of all groups and jobs of one issuer. */
#include <string.h>

#include "fsm/access/roles.h"

struct holder {
    struct holder *next;
    const char *principal;
    uint64_t roles;
};

struct search {
    struct reader reader;
    struct arena *arena;
    struct holder *found;
};

static bool gather_holder(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct role_holder record;
    (void)key;
    SCOPED_ARENA(one, HOLDER_ARENA_BYTES);
    const bool is_read = reader_unpack(self->reader, &role_holder_schema, value, &one, &record);
    if (is_read) {
        struct holder *holder = arena_new(self->arena, sizeof *holder);
        *holder =
            (struct holder){self->found, arena_text(self->arena, record.principal, strlen(record.principal)),
                            role_holder_all_roles(&record)};
        self->found = holder;
    }
    return is_read;
}

static const struct holder *find_holders(struct reader reader, struct arena *arena, const char *issuer)
{
    const struct store_key prefix = store_key1('g', span_text(arena_printf(arena, "%s:", issuer)));
    struct search search = {.reader = reader, .arena = arena};
    reader_scan(reader, &prefix, false, gather_holder, &search);
    return search.found;
}

bool roles_of_issuer_exist(struct reader reader, struct arena *arena, const char *issuer)
{
    return find_holders(reader, arena, issuer) != NULL;
}

bool roles_of_issuer_block(struct reader reader, struct arena *arena, const char *issuer)
{
    const struct holder *holder = find_holders(reader, arena, issuer);
    while (holder != NULL && !(holder->roles & ROLE_BIT(ROLE_BLOCKED)))
        holder = holder->next;
    return holder != NULL;
}

static void record_removal(struct apply *apply, const char *principal, uint32_t role)
{
    struct field_pair field = {"role", role_names[role]};
    struct apply_part part;
    apply_part_begin(apply, &part);
    apply_record(apply, &(struct audit_record){.category = AUDIT_AUTH,
                                               .outcome = AUDIT_SUCCESS,
                                               .event_name = EVENT_AUTH_ROLE_UNASSIGNED,
                                               .action = "unassign",
                                               .resource_type = "principal",
                                               .resource = principal,
                                               .reason = "its issuer was removed",
                                               .fields = &field,
                                               .field_count = 1});
    apply_part_end(apply, &part);
}

uint64_t roles_remove_of_issuer(struct apply *apply, const char *issuer)
{
    uint64_t count = 0;
    for (const struct holder *holder = find_holders(apply_reader(apply), apply->arena, issuer); holder;
         holder = holder->next) {
        const struct store_key key = store_key1('g', span_text(holder->principal));
        /* Converted data may have any name as the first admin, and without roles everyone may do everything. */
        if (--store_meta(apply->store)->role_holder_count == 0) {
            apply_refuse(apply, RESULT_LAST_ADMIN, "only names of %s have roles; make a person admin first",
                         issuer);
            break;
        }
        store_delete(apply->store, &key);
        for (uint32_t role = 0; role < ROLE_COUNT; role++)
            if (holder->roles & ROLE_BIT(role)) {
                record_removal(apply, holder->principal, role);
                count++;
            }
    }
    return count;
}

/* Who has which roles, for readers. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"
#include "fsm/fsm.h"

#define VIEW_ARENA_BYTES (16u << 20) /* a session with all its groups and limits, and a kill switch */

#define REVOKED "this token or certificate was revoked, or has expired"

static json_t *names_of(uint64_t roles)
{
    json_t *names = json_array();
    for (uint32_t role = 0; role < ROLE_COUNT; role++)
        if (roles >> role & 1)
            json_array_append_new(names, json_string(role_names[role]));
    return names;
}

/* The bits are how it is kept; people read names. */
static json_t *holder_item(void *context, struct view *view, struct span key, struct span value,
                           struct arena *arena)
{
    void *record = arena_new(arena, role_holder_schema.bytes);
    (void)context, (void)key;
    if (!view_unpack(view, &role_holder_schema, value, arena, record))
        return NULL;
    json_t *json = schema_to_json(&role_holder_schema, record);
    json_object_set_new(json, "roles",
                        names_of((uint64_t)json_integer_value(json_object_get(json, "roles"))));
    return json;
}

enum error_code view_roles(struct view *self, const struct page *page, struct json_t **out,
                           struct error *error)
{
    const struct store_key all = store_key1('g', span_of(NULL, 0));
    return view_page(self, &all, page, holder_item, NULL, out, error);
}

/** What can't be read says nothing. */
static void deny(struct view *self, const char *sentence, struct error *why)
{
    if (view_result(self, why) == ERROR_OK)
        (void)error_set(why, ERROR_DENIED, "%s", sentence);
}

enum access_verdict view_judge(struct view *self, const struct access_question *question, struct error *why)
{
    const struct reader reader = view_reader(self);
    const char *sentence = REVOKED;
    struct rights rights;
    enum access_verdict verdict = ACCESS_BARRED;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool proven = rights_read(reader, &arena, question->principal, question->credential, &rights);
    if (proven && !rights_permit(reader, &arena, &rights, question->permission, &sentence))
        verdict = rights.roles & ROLE_BIT(ROLE_BLOCKED) ? ACCESS_BARRED : ACCESS_NO_ROLE;
    else if (proven &&
             (question->command == NULL ||
              !break_glass_bars(reader, &arena, &rights, question->command, question->about, &sentence)))
        verdict = roles_have(rights.roles, question->permission) ? ACCESS_PERMITTED : ACCESS_FOR_PARTS;
    if (view_result(self, why) != ERROR_OK) /* the record that can't be read may be the one that blocks */
        verdict = ACCESS_BARRED;
    if (verdict < ACCESS_FOR_PARTS)
        deny(self, sentence, why);
    return verdict;
}

bool view_permits(struct view *self, const char *principal, const char *credential, const char *permission,
                  struct error *why)
{
    const struct access_question question = {
        .principal = principal, .credential = credential, .permission = permission};
    return view_judge(self, &question, why) >= ACCESS_FOR_PARTS;
}

bool view_covers(struct view *self, const char *principal, const char *credential,
                 const struct command_type *command, const void *body, struct error *why)
{
    const struct reader reader = view_reader(self);
    const char *sentence = REVOKED;
    struct rights rights;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool covered = rights_read(reader, &arena, principal, credential, &rights) &&
                         rights_permit(reader, &arena, &rights, command->permission, &sentence) &&
                         rights_cover(reader, &arena, &rights, command, body, &sentence) &&
                         view_result(self, why) == ERROR_OK;
    if (!covered)
        deny(self, sentence, why);
    return covered;
}

struct losers {
    struct view *view;
    json_t *names; /* the keys of an object, since a name may have several tokens */
};

static bool note_loser(void *context, struct span key, struct span value)
{
    const struct losers *self = context;
    const struct reader reader = view_reader(self->view);
    const uint64_t unaffected = ROLE_BIT(ROLE_OPERATOR) | ROLE_BIT(ROLE_ADMIN) | ROLE_BIT(ROLE_BLOCKED);
    struct credential token;
    const char *why;
    (void)key;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool is_read = view_unpack(self->view, &credential_schema, value, &arena, &token);
    if (is_read && !principal_is_host(token.principal) && credential_is_good(reader, &token)) {
        const struct rights rights = rights_of(reader, &arena, token.principal, &token);
        if (!(rights.assigned & unaffected) &&
            !break_glass_bars(reader, &arena, &rights, &break_glass_begin_command, NULL, &why))
            json_object_set_new(self->names, token.principal, json_true());
    }
    return is_read;
}

json_t *view_name_glass_losers(struct view *self)
{
    const struct store_key all = store_key1('C', span_of(NULL, 0));
    struct losers losers = {self, json_object()};
    json_t *names = json_array();
    if (reader_meta(view_reader(self))->level < LEVEL_8 && !responders_are_named(view_reader(self)))
        view_scan(self, &all, false, note_loser, &losers);
    for (void *at = json_object_iter(losers.names); at != NULL; at = json_object_iter_next(losers.names, at))
        json_array_append_new(names, json_string(json_object_iter_key(at)));
    json_decref(losers.names);
    return names;
}

static bool has_somewhere(const struct rights *rights, const char *permission)
{
    return roles_have(rights->roles, permission) || roles_have_for_parts(rights->limited, permission);
}

static json_t *permissions_of(const struct rights *rights)
{
    json_t *names = json_array();
    const char *name;
    for (uint32_t i = 0; (name = permission_at(i)) != NULL; i++)
        if (has_somewhere(rights, name))
            json_array_append_new(names, json_string(name));
    return names;
}

/** ["operator (okta:sre)", "operator of rollout:checkout"] */
static json_t *grants_of(const struct rights *rights, struct arena *arena)
{
    json_t *grants = json_array();
    for (size_t i = 0; i < rights->holder_count; i++) {
        const struct role_holder *holder = &rights->holders[i];
        const bool own = strcmp(holder->principal, rights->principal) == 0;
        const char *through = own ? "" : arena_printf(arena, " (%s)", holder->principal);
        for (uint32_t role = 0; role < ROLE_COUNT; role++)
            if (holder->roles & ROLE_BIT(role))
                json_array_append_new(grants, json_sprintf("%s%s", role_names[role], through));
        for (size_t j = 0; j < holder->limited_count; j++)
            for (size_t k = 0; k < holder->limited[j].only_count; k++)
                json_array_append_new(grants, json_sprintf("%s of %s%s", role_names[holder->limited[j].role],
                                                           holder->limited[j].only[k], through));
    }
    return grants;
}

enum error_code view_whoami(struct view *self, const char *principal, const char *credential,
                            struct json_t **out, struct error *error)
{
    const struct reader reader = view_reader(self);
    const bool enforced = reader_meta(reader)->role_holder_count > 0;
    char end[TIME_TEXT_BYTES];
    struct credential proof;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool on_record = credential_holds(reader, &arena, credential, principal, &proof);
    const struct rights rights = rights_of(reader, &arena, principal, on_record ? &proof : NULL);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = json_pack("{s:s, s:o, s:o, s:o, s:b}", "principal", principal, "roles",
                         names_of(enforced ? rights.roles : 0), "grants", grants_of(&rights, &arena),
                         "permissions", permissions_of(&rights), "enforced", (int)enforced);
    if (code == ERROR_OK && on_record) {
        time_format(credential_end_ms(reader, &proof), end);
        json_object_set_new(*out, "expires_at", json_string(end));
    }
    return code;
}

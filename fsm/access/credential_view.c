/* Whose tokens and certificates there are, which issuers, and who took a role for a while: for readers. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "fsm/access/credential.h"
#include "fsm/access/issuer.h"
#include "fsm/access/issuer_keys.h"
#include "fsm/access/roles.h"
#include "fsm/fsm.h"

#define VIEW_ARENA_BYTES (1u << 20)

static void set_time(json_t *json, const char *name, uint64_t wall_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(wall_ms, text);
    json_object_set_new(json, name, json_string(text));
}

static json_t *credential_item(void *context, struct view *view, struct span key, struct span value,
                               struct arena *arena)
{
    struct credential self;
    char id[CREDENTIAL_ID_BYTES];
    (void)context;
    if (!view_unpack(view, &credential_schema, value, arena, &self))
        return NULL;
    CHECK(key.bytes == 1 + DIGEST_BYTES, "a key of %zu bytes", key.bytes);
    credential_id((const uint8_t *)key.data + 1, id);
    json_t *json = schema_to_json(&credential_schema, &self);
    json_object_set_new(json, "credential_id", json_string(id));
    set_time(json, "expires_at", credential_end_ms(view_reader(view), &self));
    return json;
}

enum error_code view_credentials(struct view *self, const struct page *page, struct json_t **out,
                                 struct error *error)
{
    const struct store_key all = store_key1('C', span_of(NULL, 0));
    return view_page(self, &all, page, credential_item, NULL, out, error);
}

static json_t *break_glass_item(void *context, struct view *view, struct span key, struct span value,
                                struct arena *arena)
{
    struct break_glass self;
    (void)context, (void)key;
    if (!view_unpack(view, &break_glass_schema, value, arena, &self))
        return NULL;
    json_t *json = schema_to_json(&break_glass_schema, &self);
    set_time(json, "until", store_wall_ms(reader_meta(view_reader(view)), self.until_ms));
    json_object_set_new(json, "active",
                        json_boolean(reader_meta(view_reader(view))->time_ms < self.until_ms));
    return json;
}

enum error_code view_break_glass(struct view *self, const struct page *page, struct json_t **out,
                                 struct error *error)
{
    const struct store_key all = store_key1('G', span_of(NULL, 0));
    return view_page(self, &all, page, break_glass_item, NULL, out, error);
}

static json_t *issuer_item(void *context, struct view *view, struct span key, struct span value,
                           struct arena *arena)
{
    struct issuer self;
    (void)context, (void)key;
    return view_unpack(view, &issuer_schema, value, arena, &self) ? schema_to_json(&issuer_schema, &self)
                                                                  : NULL;
}

enum error_code view_issuers(struct view *self, const struct page *page, struct json_t **out,
                             struct error *error)
{
    const struct store_key all = store_key1('O', span_of(NULL, 0));
    return view_page(self, &all, page, issuer_item, NULL, out, error);
}

enum error_code view_issuer_keys(struct view *self, const char *name, struct json_t **out,
                                 struct error *error)
{
    struct issuer issuer;
    struct issuer_keys keys = {0};
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    if (name_valid(name) && issuer_read(view_reader(self), name, &arena, &issuer))
        keys = issuer_keys_read(view_reader(self), &arena, &issuer);
    else
        view_fail(self, ERROR_NOT_FOUND, "there is no issuer \"%s\"", name);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = schema_to_json(&issuer_keys_schema, &keys);
    return code;
}

/** A host renews its token in the last third of its life. Others hear of the end in time, unless it was near from the
 * start. */
static bool wants_successor(struct reader reader, const struct credential *self)
{
    const struct store_meta *meta = reader_meta(reader);
    const uint64_t end_ms = credential_end_ms(reader, self),
                   left_ms = end_ms - store_wall_ms(meta, meta->time_ms),
                   life_ms = end_ms > self->added_ms ? end_ms - self->added_ms : 0;
    if (principal_is_host(self->principal))
        return left_ms <= life_ms / 3;
    return left_ms <= CREDENTIAL_NOTICE_MS && life_ms > CREDENTIAL_NOTICE_MS;
}

bool view_proves(struct view *self, const uint8_t digest[DIGEST_BYTES], struct proof *out, struct error *why)
{
    const struct reader reader = view_reader(self);
    struct credential found;
    const char *sentence;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const bool proven = credential_find(reader, &arena, span_of(digest, DIGEST_BYTES), &found, &sentence);
    if (proven) {
        *out = (struct proof){.session = found.kind == CREDENTIAL_SESSION,
                              .invited = found.terms.invitation != NULL,
                              .first_use = found.unused,
                              .ends_ms =
                                  wants_successor(reader, &found) ? credential_end_ms(reader, &found) : 0};
        snprintf(out->principal, sizeof out->principal, "%s", found.principal);
    } else if (view_result(self, why) == ERROR_OK) { /* what can't be read says nothing */
        (void)error_set(why, ERROR_DENIED, "%s", sentence);
    }
    return proven;
}

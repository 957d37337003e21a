#include "node/renewal_losses.h"

#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#include "base/crypto/authority_folder.h"
#include "base/crypto/sealing.h"
#include "base/disk/path.h"
#include "fsm/access/issuer.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/sealed.h"
#include "fsm/trail/alert.h"
#include "node/node_internal.h"
#include "node/renewal.h"
#include "node/security/identity.h"

/* An agent keeps no connection longer than this, and sees a new authority on its next connection. */
#define FOLLOWS_MS  600000u
#define ARENA_BYTES (16u << 20)
static_assert(HOST_AUTHORITY_BYTES == AUTHORITY_PIN_BYTES, "a host's record holds a pin");

static bool may_have_secrets(struct reader reader)
{
    const struct store_key scopes = settings_scope_key("", ""),
                           targets = store_key1(ALERT_TARGET_KEY_KIND, span_of(NULL, 0));
    return reader_has_prefix(reader, &scopes) ||
           (reader_meta(reader)->level >= LEVEL_8 &&
            (reader_has_prefix(reader, &targets) || issuers_exist(reader)));
}

struct renewal_picture renewal_take_picture(const struct node *node)
{
    const struct authority *own = identity_authority(node->identity);
    struct renewal_picture self = {.named = "sha256:",
                                   .tls_dir = node->service.config->tls_dir,
                                   .wall_ms = clock_wall_ms(&node->service.clock)};
    SCOPED_ARENA(arena, ARENA_BYTES);
    struct view *view = state_view(node->service.state);
    const struct reader reader = view_reader(view);
    const struct span older_keys = sealed_read_older_keys(reader, &arena);
    const bool opens_keys = sealing_opens_keys(own, older_keys);
    authority_previous_pin(own, self.previous);
    hex_encode(reader_meta(reader)->authority, DIGEST_BYTES, self.named + strlen(self.named));
    self.lacks_named = !opens_keys && !renewal_has_current(node);
    self.loses_secrets =
        (self.lacks_named || (older_keys.bytes > 0 && !opens_keys)) && may_have_secrets(reader);
    self.has_hosts = host_any(reader);
    state_view_close(node->service.state, view);
    return self;
}

struct search {
    struct reader reader;
    const struct renewal_picture *picture;
    uint64_t renewed_ms; /* by the wall clock */
    json_t *answering, *silent;
};

/** An agent of 0.7.0 doesn't say which authority it trusts. An agent that names neither authority trusts a
 * proxy's authority, or the leader's own. */
static bool is_lagging(const struct search *self, const struct host *host)
{
    const struct renewal_picture *picture = self->picture;
    const bool has_bridge = picture->previous[0] != '\0';
    if (host->authority != NULL)
        return (has_bridge && strncmp(host->authority, picture->previous, strlen(picture->previous)) == 0) ||
               (picture->lacks_named && strcmp(host->authority, picture->named) == 0);
    const uint64_t heard_ms =
        host->silent_ms != 0 ? store_wall_ms(reader_meta(self->reader), host->silent_ms) : picture->wall_ms;
    return picture->lacks_named || (has_bridge && heard_ms < self->renewed_ms + FOLLOWS_MS);
}

static bool host_visit(void *context, struct span key, struct span value)
{
    const struct search *self = context;
    struct host host;
    if (!host_key_is(key))
        return true;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const bool is_read = reader_unpack(self->reader, &host_schema, value, &arena, &host);
    if (is_read && is_lagging(self, &host))
        json_array_append_new(host.silent_ms != 0 ? self->silent : self->answering,
                              json_string(host.host_id));
    return is_read;
}

/** The key's file is no older than the renewal. If in doubt, assumes that the renewal has just happened. */
static uint64_t find_renewed_ms(const struct renewal_picture *picture)
{
    char path[PATH_TEXT_BYTES];
    struct stat about;
    path_join(path, picture->tls_dir, AUTHORITY_KEY);
    return stat(path, &about) == 0 && about.st_mtime > 0 ? (uint64_t)about.st_mtime * 1000 : picture->wall_ms;
}

enum error_code renewal_find_lagging(struct view *view, const struct renewal_picture *picture,
                                     json_t *answering, json_t *silent, struct error *error)
{
    const struct store_key all = host_key("");
    struct search search = {view_reader(view), picture, find_renewed_ms(picture), answering, silent};
    view_scan(view, &all, false, host_visit, &search);
    return view_result(view, error);
}

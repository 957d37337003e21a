#include "agent/settings.h"

#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "agent/worker/keeper_log.h"
#include "base/archive/tarball.h"
#include "base/bytes.h"
#include "base/crypto/signature.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/document/document.h"
#include "base/net/url_login.h"

#define PATH_BYTES                                                                                           \
    512u /* what stands below them must fit into a path, and a socket's path is shorter still */

#define MIB (1024ull * 1024)
#define LIMIT(member, lowest, highest, text)                                                                 \
    ROW(edge_limits, member, FIELD_U64, .min = (lowest), .max = (highest), .help = (text))

static const struct field limit_fields[] = {
    LIMIT(archive_bytes, 1, 1ull << 40, "largest archive"),
    LIMIT(unpacked_bytes, 1, 1ull << 40, "what one may unpack to"),
    LIMIT(files, 1, 10000000, "how many files one may have"),
    LIMIT(free_bytes, 1, 1ull << 40, "what the disk keeps free"),
    LIMIT(fetch_seconds, 1, 86400, "how long a download is tried"),
    LIMIT(check_seconds, 1, 3600, "how long a check may take"),
    LIMIT(start_seconds, 1, 3600, "how long until a worker's probe answers"),
    LIMIT(crash_seconds, 1, 86400, "how long a new version must run once: three exits before that revert it"),
    LIMIT(canary_seconds, 1, 86400, "how long the canary of a release may reach no node before it reverts"),
    LIMIT(verify_seconds, 1, 86400, "how often the files in use are looked at"),
    LIMIT(log_bytes, KEEPER_LOG_BYTES_MIN, 1ull << 40, "size at which a worker's log becomes log.1"),
    LIMIT(versions, 2, 5, "versions of an artifact that stay on disk"),
};
static const struct schema limits_schema = SCHEMA("limits", struct edge_limits, limit_fields);

#define LEASE_SECONDS     300u
#define FLAGS_ADDRESS     "127.0.0.1:7479"
#define LEASE_SECONDS_MIN 60u /* a request may wait 30 s for its answer */

static const struct field flag_fields[] = {
    ROW(edge_flag_settings, listen, FIELD_TEXT, .max = 255,
        .help = "HOST:PORT where programs ask for flags, or off; " FLAGS_ADDRESS " when absent"),
    ROW(edge_flag_settings, lease_seconds, FIELD_U64, .min = LEASE_SECONDS_MIN, .max = 30u * 86400,
        .help = "how long flags hold while no node answers"),
};
static const struct schema flags_schema = SCHEMA("flags", struct edge_flag_settings, flag_fields);

static const struct edge_limits standard = {
    .archive_bytes = TARBALL_DEFAULT_ARCHIVE_BYTES,
    .unpacked_bytes = TARBALL_DEFAULT_UNPACKED_BYTES,
    .files = TARBALL_DEFAULT_FILES,
    .free_bytes = 256 * MIB,
    .fetch_seconds = 600,
    .check_seconds = 60,
    .start_seconds = 60,
    .crash_seconds = 60,
    .canary_seconds = 300,
    .verify_seconds = 60,
    .log_bytes = KEEPER_LOG_BYTES,
    .versions = 3,
};

static const char *const log_names[] = {"stderr", "file"};

#define COUNT_OF(member) .count_offset = offsetof(struct edge_settings, member)
static const struct field fields[] = {
    ROW(edge_settings, name, FIELD_NAME, .help = "the host's name; the machine's own"),
    ROW(edge_settings, labels, FIELD_MAP, COUNT_OF(label_count), .max = EDGE_LABELS_MAX,
        .help = "what plans choose hosts by"),
    ROW(edge_settings, values, FIELD_MAP, COUNT_OF(value_count), .max = EDGE_LABELS_MAX,
        .help = "what stands for ${NAME} in artifacts"),
    ROW(edge_settings, urls, FIELD_TEXTS, COUNT_OF(url_count), .max = EDGE_URLS_MAX,
        .help = "nodes of the control plane"),
    ROW(edge_settings, listed_urls_only, FIELD_BOOL,
        .help = "never fall back on the addresses that nodes report"),
    ROW(edge_settings, token_file, FIELD_TEXT, .max = PATH_BYTES, .help = "who the host is to them"),
    ROW(edge_settings, ca_file, FIELD_TEXT, .max = PATH_BYTES, .help = "the authority that it trusts"),
    ROW(edge_settings, state_dir, FIELD_TEXT, .max = PATH_BYTES, .help = "where artifacts are stored"),
    ROW(edge_settings, run_dir, FIELD_TEXT, .max = PATH_BYTES, .help = "for pid, log and sockets"),
    ROW(edge_settings, log, FIELD_ENUM, .names = log_names, .names_count = 2,
        .help = "stderr, or the file `log` in run_dir"),
    ROW(edge_settings, journal, FIELD_BOOL, .help = "what workers print goes to systemd's journal, too"),
    ROW(edge_settings, metrics, FIELD_TEXT, .max = 255, .help = "HOST:PORT of GET /metrics"),
    ROW(edge_settings, install_roots, FIELD_TEXTS, COUNT_OF(install_root_count), .max = 64,
        .help = "folders below which artifacts may have links"),
    ROW(edge_settings, links_to, FIELD_TEXTS, COUNT_OF(links_to_count), .max = 64,
        .help = "folders to which links within artifacts may lead"),
    ROW(edge_settings, trusted_keys, FIELD_TEXTS, COUNT_OF(trusted_key_count), .max = EDGE_KEYS_MAX,
        .help = "who signs artifacts; with one, nothing unsigned runs"),
    ROW(edge_settings, agent_keys, FIELD_TEXTS, COUNT_OF(agent_key_count), .max = EDGE_KEYS_MAX,
        .help = "who signs agents; with one, the cluster can upgrade this agent"),
    ROW(edge_settings, settings_names, FIELD_TEXTS, COUNT_OF(settings_name_count), .max = 256,
        .help =
            "with trusted_keys: the names, or patterns such as SHOP_*, that the cluster's settings may have"),
    ROW(edge_settings, confine, FIELD_BOOL,
        .help = "true: the strict form of confinement; false: none at all"),
    ROW(edge_settings, writable, FIELD_TEXTS, COUNT_OF(writable_count), .max = 64,
        .help = "folders that all confined workers may change"),
    ROW(edge_settings, window, FIELD_LIST, COUNT_OF(window_count), .max = 24, .schema = &hours_schema,
        .help = "hours of the day in which updates may begin"),
    ROW(edge_settings, limits, FIELD_STRUCT, .schema = &limits_schema, .help = "bounds"),
    ROW(edge_settings, relay, FIELD_STRUCT, .schema = &relay_settings_schema,
        .help = "files that go to other hosts, and come from them"),
    ROW(edge_settings, flags, FIELD_STRUCT, .schema = &flags_schema, .help = "for the programs of this host"),
};
static const struct schema schema = SCHEMA("edged", struct edge_settings, fields);

/** Puts the standard where the file says nothing. */
static void fill_limits(struct edge_limits *limits)
{
    for (size_t i = 0; i < limits_schema.field_count; i++) {
        uint64_t *value = (uint64_t *)(void *)((char *)limits + limit_fields[i].offset);
        if (*value == 0)
            *value = *(const uint64_t *)(const void *)((const char *)&standard + limit_fields[i].offset);
    }
}

static enum error_code fill_name(struct arena *arena, struct edge_settings *out, struct error *error)
{
    char name[256] = "";
    if (out->name)
        return ERROR_OK;
    if (gethostname(name, sizeof name - 1) != 0 || !name_valid(name))
        return error_set(error, ERROR_INVALID,
                         "name: the machine's own name, \"%.80s\", can't be used; write `name: ...`", name);
    out->name = arena_text(arena, name, strlen(name));
    return ERROR_OK;
}

static enum error_code check_path(const char *setting, const char *path, struct error *error)
{
    if (!path || path[0] == '/')
        return ERROR_OK;
    return error_set(error, ERROR_INVALID, "%s: \"%.80s\" must be a whole path, beginning with /", setting,
                     path);
}

static enum error_code check_keys(const char *setting, const char *const *keys, size_t count,
                                  struct error *error)
{
    for (size_t i = 0; i < count; i++)
        if (!signature_key_valid(keys[i]))
            return error_set(error, ERROR_INVALID,
                             "%s[%zu]: \"%.80s\" is no public key; `autonomy artifact keygen` prints one",
                             setting, i, keys[i]);
    return ERROR_OK;
}

static enum error_code check_urls(struct arena *arena, struct edge_settings *out, struct error *error)
{
    for (size_t i = 0; i < out->url_count; i++) {
        const char *url = out->urls[i];
        size_t length = strlen(url);
        if (url_login_is_unescaped(url))
            return error_set(error, ERROR_INVALID, "urls[%zu]: %s", i, URL_LOGIN_ADVICE);
        if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
            strcspn(url, " \"'<>?#\\") != length)
            return error_set(error, ERROR_INVALID,
                             "urls[%zu]: \"%.80s\" isn't the URL of a node, such as http://127.0.0.1:7101", i,
                             strchr(url, '@') ? "..." : url);
        while (url[length - 1] == '/')
            length--;
        out->urls[i] = arena_text(arena, url, length);
    }
    return ERROR_OK;
}

static enum error_code complete(struct arena *arena, struct edge_settings *out, struct error *error)
{
    const char *const paths[][2] = {{"token_file", out->token_file},
                                    {"ca_file", out->ca_file},
                                    {"state_dir", out->state_dir},
                                    {"run_dir", out->run_dir}};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (check_path(paths[i][0], paths[i][1], error) != ERROR_OK)
            return error->code;
    for (size_t i = 0; i < out->install_root_count; i++)
        if (check_path("install_roots", out->install_roots[i], error) != ERROR_OK)
            return error->code;
    for (size_t i = 0; i < out->links_to_count; i++)
        if (check_path("links_to", out->links_to[i], error) != ERROR_OK)
            return error->code;
    for (size_t i = 0; i < out->writable_count; i++)
        if (check_path("writable", out->writable[i], error) != ERROR_OK)
            return error->code;
    if (check_keys("trusted_keys", out->trusted_keys, out->trusted_key_count, error) != ERROR_OK ||
        check_keys("agent_keys", out->agent_keys, out->agent_key_count, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < out->window_count; i++)
        if (hours_complete(&out->window[i], arena_printf(arena, "window[%zu]", i), error) != ERROR_OK)
            return error->code;
    if (!out->run_dir)
        out->run_dir = out->state_dir ? out->state_dir : "/run/edged"; /* where edgectl looks */
    if (!out->state_dir)
        out->state_dir = "/var/lib/edged";
    fill_limits(&out->limits);
    out->flags.is_default = out->flags.listen == NULL;
    out->flags.listen = out->flags.is_default                   ? FLAGS_ADDRESS
                        : strcmp(out->flags.listen, "off") == 0 ? NULL
                                                                : out->flags.listen;
    if (out->flags.lease_seconds == 0)
        out->flags.lease_seconds = LEASE_SECONDS;
    if (fill_name(arena, out, error) != ERROR_OK || check_urls(arena, out, error) != ERROR_OK)
        return error->code;
    out->relay.host = out->name;
    out->relay.free_bytes = out->limits.free_bytes;
    return relay_settings_complete(&out->relay, out->state_dir, arena, error);
}

enum error_code edge_settings_parse(const char *path, struct span text, struct arena *arena,
                                    struct edge_settings *out, struct error *error)
{
    struct document document;
    struct edge_settings settings = {0};
    enum error_code code = document_parse(path, text.data, text.bytes, &schema, &document, error);
    if (code != ERROR_OK)
        return code;
    SCOPED_BYTES(faults, 0);
    if (!document_take(&document, document.json, &schema, arena, &settings, &faults))
        code = error_set(error, ERROR_INVALID, "%.*s", (int)faults.length - 1, (const char *)faults.data);
    else if (complete(arena, &settings, error) != ERROR_OK)
        code = error_prefix(error, "%s", path);
    settings.has_confine = json_is_boolean(json_object_get(document.json, "confine"));
    document_done(&document);
    if (code == ERROR_OK)
        *out = settings;
    return code;
}

enum error_code edge_settings_load(const char *path, struct arena *arena, struct edge_settings *out,
                                   struct error *error)
{
    SCOPED_BYTES(text, 0);
    enum error_code code = file_read(path, &text, error);
    if (code == ERROR_OK)
        code = edge_settings_parse(path, bytes_span(&text), arena, out, error);
    return code;
}

void edge_settings_exposed(const struct edge_settings *self, void (*tell)(void *context, const char *warning),
                           void *context)
{
    struct error warning = {0};
    char renewed[PATH_TEXT_BYTES];
    path_join(renewed, self->state_dir, EDGE_TOKEN_FILE);
    if (file_is_exposed(self->token_file, &warning))
        tell(context, warning.message);
    if (file_is_exposed(renewed, &warning))
        tell(context, warning.message);
    for (size_t i = 0; i < self->relay.peer_count; i++) {
        const struct relay_peer *peer = &self->relay.peers[i];
        const char *const paths[] = {peer->token_file, peer->password_file, peer->query_file};
        for (size_t j = 0; j < sizeof paths / sizeof paths[0]; j++)
            if (file_is_exposed(paths[j], &warning))
                tell(context, warning.message);
    }
}

/* Every setting is written as text, so the table of raw settings below has texts only; what they mean, and in
 * which range, says the table of settings. All faults are told at once, each with its line. */
#include "node/config.h"

#include <errno.h>
#include <jansson.h>
#include <pwd.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/document/document.h"
#include "base/document/variables.h"
#include "base/net/network.h"
#include "base/net/url_login.h"
#include "base/process/memory_limit.h"
#include "node/config_rules.h"
#include "node/config_text.h"

/* Fuzzed by: config */

/* --- the settings --- */

enum kind {
    KIND_NAME,
    KIND_TEXT,
    KIND_ADDRESS,
    KIND_URL,
    KIND_U32,
    KIND_BYTES32,
    KIND_BYTES,
    KIND_DURATION,
    KIND_BOOL,
    KIND_LEVEL,
    KIND_SECURITY
};

/* As it is written: every value as text, NULL when absent. */
struct raw_api {
    const char *listen, *advertise_url, *threads, *connections, *connections_per_address, *body_bytes,
        *header_bytes, *header_timeout, *write_timeout, *http2;
    const char **names, **proxies;
    size_t names_count, proxies_count;
};
struct raw_tls {
    const char *dir, *authority_key, *listen, *certificate, *key, *advertise_url;
};
struct raw_wire {
    const char *listen, *advertise;
};
struct raw_audit {
    const char *segment_bytes, *keep, *compress;
};
struct raw_rollout {
    const char *stuck_after, *monitor;
};
struct raw_ofrep {
    const char *origins, *url;
};
struct raw_outside {
    const char *proxy, *no_proxy;
};
struct raw_files {
    const char *bytes, *total_bytes, *bytes_per_s;
};
struct raw_prometheus {
    const char *url, *token_file, *ca_file, *tenant;
};
struct raw_fleet {
    const char *stale_after;
};
struct raw_backup {
    const char *dir, *every, *keep;
};
struct raw_drills {
    const char *faults, *every;
};
struct raw_scrub {
    const char *every, *compare_every, *bytes_per_s;
};
struct raw {
    const char *name, *data_dir, *bootstrap, *stay_standby, *replace_dead_after, *remove_dead_after,
        *rejoin_when_removed, *memory_bytes, *insecure, *security, *election_timeout_ms, *heartbeat_ms,
        *snapshot_entries, *trailing_entries, *split_brain_search_ms, *reserve_bytes, *transfer_bytes_per_s,
        *slow_turn_ms, *log_level, *zone, *leader_priority;
    struct raw_api api;
    struct raw_wire wire;
    struct raw_tls tls;
    struct raw_audit audit;
    struct raw_rollout rollout;
    struct raw_ofrep ofrep;
    struct raw_outside outside;
    struct raw_files files;
    struct raw_prometheus prometheus;
    struct raw_fleet fleet;
    struct raw_backup backup;
    struct raw_drills drills;
    struct raw_scrub scrub;
    const char **join;
    size_t join_count;
};

struct setting {
    const char *path; /* "api.listen" */
    enum kind kind;
    size_t raw, out; /* offsets */
    uint64_t min, max;
    const char *standard; /* NULL: required, or derived from another one */
    bool required;
};

#define DEFAULT_BACKUPS_KEPT 2u /* without backup.every */

#define HOUR_MS (60u * 60u * 1000u)
#define MIB     (1024u * 1024u)
#define GIB     (1024ull * 1024ull * 1024ull)
#define SETTING(path, kind, raw_member, member, min, max, standard, required)                                \
    {path,     kind,    offsetof(struct raw, raw_member), offsetof(struct config, member), min, max,         \
     standard, required}

static const struct setting settings[] = {
    SETTING("name", KIND_NAME, name, name, 1, NAME_BYTES_MAX, NULL, false),
    SETTING("data_dir", KIND_TEXT, data_dir, data_dir, 1, 1024, NULL, true),
    SETTING("api.listen", KIND_ADDRESS, api.listen, api_listen, 0, 0, "127.0.0.1:7101", false),
    SETTING("api.advertise_url", KIND_URL, api.advertise_url, api_advertise_url, 0, 0, NULL, false),
    SETTING("api.threads", KIND_U32, api.threads, api_threads, 1, 64, "2", false),
    SETTING("api.connections", KIND_U32, api.connections, api_connections, 8, 65536, "16384", false),
    SETTING("api.connections_per_address", KIND_U32, api.connections_per_address, api_connections_per_address,
            0, 65536, "1024", false),
    SETTING("api.body_bytes", KIND_BYTES32, api.body_bytes, api_body_bytes, 65536, 16 * MIB, "1MiB", false),
    SETTING("api.http2", KIND_BOOL, api.http2, api_http2, 0, 1, "true", false),
    SETTING("api.header_bytes", KIND_BYTES32, api.header_bytes, api_header_bytes, 4096, 32768, "32KiB",
            false),
    SETTING("api.header_timeout", KIND_DURATION, api.header_timeout, api_header_timeout_ms, 1000, 300000,
            "10s", false),
    SETTING("api.write_timeout", KIND_DURATION, api.write_timeout, api_write_timeout_ms, 100, 300000, "5s",
            false),
    SETTING("wire.listen", KIND_ADDRESS, wire.listen, wire_listen, 0, 0, "127.0.0.1:7201", false),
    SETTING("wire.advertise", KIND_ADDRESS, wire.advertise, wire_advertise, 0, 0, NULL, false),
    SETTING("bootstrap", KIND_BOOL, bootstrap, bootstrap, 0, 1, "false", false),
    SETTING("stay_standby", KIND_BOOL, stay_standby, stay_standby, 0, 1, "false", false),
    SETTING("zone", KIND_NAME, zone, zone, 1, NAME_BYTES_MAX, NULL, false),
    SETTING("leader_priority", KIND_U32, leader_priority, leader_priority, 0, 100, "1", false),
    SETTING("replace_dead_after", KIND_DURATION, replace_dead_after, replace_dead_after_ms, 0,
            720ull * HOUR_MS, "0", false),
    SETTING("remove_dead_after", KIND_DURATION, remove_dead_after, remove_dead_after_ms, 0, 720ull * HOUR_MS,
            "0", false),
    SETTING("rejoin_when_removed", KIND_BOOL, rejoin_when_removed, rejoin_when_removed, 0, 1, "false", false),
    SETTING("security", KIND_SECURITY, security, security, 0, 0, "off", false),
    SETTING("tls.dir", KIND_TEXT, tls.dir, tls_dir, 1, 1024, NULL, false),
    SETTING("tls.authority_key", KIND_TEXT, tls.authority_key, tls_authority_key, 1, 1024, NULL, false),
    SETTING("tls.listen", KIND_ADDRESS, tls.listen, tls_listen, 0, 0, NULL, false),
    SETTING("tls.advertise_url", KIND_URL, tls.advertise_url, tls_advertise_url, 0, 0, NULL, false),
    SETTING("tls.certificate", KIND_TEXT, tls.certificate, tls_certificate, 1, 1024, NULL, false),
    SETTING("tls.key", KIND_TEXT, tls.key, tls_key, 1, 1024, NULL, false),
    SETTING("insecure", KIND_BOOL, insecure, insecure, 0, 1, "false", false),
    SETTING("election_timeout_ms", KIND_U32, election_timeout_ms, election_timeout_ms, 50, 60000, "300",
            false),
    SETTING("heartbeat_ms", KIND_U32, heartbeat_ms, heartbeat_ms, 5, 10000, "30", false),
    SETTING("snapshot_entries", KIND_U32, snapshot_entries, snapshot_entries, 16, 100000000, "65536", false),
    SETTING("trailing_entries", KIND_U32, trailing_entries, trailing_entries, 0, 100000000, "8192", false),
    SETTING("split_brain_search_ms", KIND_U32, split_brain_search_ms, split_brain_search_ms, 0, 86400000,
            "60000", false),
    SETTING("memory_bytes", KIND_BYTES, memory_bytes, memory_bytes, 0, 1024 * GIB, "0", false),
    SETTING("reserve_bytes", KIND_BYTES, reserve_bytes, reserve_bytes, 1 * MIB, 1024 * GIB, "64MiB", false),
    SETTING("transfer_bytes_per_s", KIND_BYTES, transfer_bytes_per_s, transfer_bytes_per_s, 0, 1024 * GIB,
            "0", false),
    SETTING("audit.segment_bytes", KIND_BYTES, audit.segment_bytes, audit_segment_bytes, 4096, 16 * GIB,
            "64MiB", false),
    SETTING("audit.keep", KIND_DURATION, audit.keep, audit_keep_ms, 0, 36500ull * 24u * HOUR_MS, "0", false),
    SETTING("audit.compress", KIND_BOOL, audit.compress, audit_compress, 0, 1, "false", false),
    SETTING("rollout.stuck_after", KIND_DURATION, rollout.stuck_after, rollout_stuck_after_ms, 1000,
            720ull * HOUR_MS, "1h", false),
    SETTING("rollout.monitor", KIND_TEXT, rollout.monitor, rollout_monitor, 1, 1024, NULL, false),
    SETTING("ofrep.origins", KIND_TEXT, ofrep.origins, ofrep_origins, 1, 4096, NULL, false),
    SETTING("ofrep.url", KIND_URL, ofrep.url, ofrep_url, 0, 0, NULL, false),
    SETTING("outside.proxy", KIND_TEXT, outside.proxy, outside_proxy, 1, 1024, NULL, false),
    SETTING("outside.no_proxy", KIND_TEXT, outside.no_proxy, outside_no_proxy, 1, 4096, NULL, false),
    SETTING("prometheus.url", KIND_TEXT, prometheus.url, prometheus_url, 1, 1024, NULL, false),
    SETTING("prometheus.token_file", KIND_TEXT, prometheus.token_file, prometheus_token_file, 1, 1024, NULL,
            false),
    SETTING("prometheus.ca_file", KIND_TEXT, prometheus.ca_file, prometheus_ca_file, 1, 1024, NULL, false),
    SETTING("prometheus.tenant", KIND_TEXT, prometheus.tenant, prometheus_tenant, 1, 1024, NULL, false),
    SETTING("files.bytes", KIND_BYTES, files.bytes, files_bytes, 0, 1024 * GIB, "1GiB", false),
    SETTING("files.total_bytes", KIND_BYTES, files.total_bytes, files_total_bytes, 0, 1024 * GIB, "20GiB",
            false),
    SETTING("files.bytes_per_s", KIND_BYTES, files.bytes_per_s, files_bytes_per_s, MIB / 16, 1024 * GIB,
            "25MiB", false),
    SETTING("fleet.stale_after", KIND_DURATION, fleet.stale_after, fleet_stale_after_ms, 1000,
            24ull * HOUR_MS, "1m", false),
    SETTING("backup.dir", KIND_TEXT, backup.dir, backup_dir, 1, 1024, NULL, false),
    SETTING("backup.every", KIND_DURATION, backup.every, backup_every_ms, 0, 720ull * HOUR_MS, "24h", false),
    SETTING("backup.keep", KIND_U32, backup.keep, backup_keep, 1, 1000, "7", false),
    SETTING("drills.faults", KIND_BOOL, drills.faults, drills_faults, 0, 1, "false", false),
    SETTING("drills.every", KIND_DURATION, drills.every, drills_every_ms, 0, 366ull * 24 * HOUR_MS, "0s",
            false),
    SETTING("scrub.every", KIND_DURATION, scrub.every, scrub_every_ms, 0, 720ull * HOUR_MS, "24h", false),
    SETTING("scrub.compare_every", KIND_DURATION, scrub.compare_every, scrub_compare_every_ms, 0,
            24ull * HOUR_MS, "1m", false),
    SETTING("scrub.bytes_per_s", KIND_BYTES, scrub.bytes_per_s, scrub_bytes_per_s, MIB / 16, 1024 * GIB,
            "2MiB", false),
    SETTING("slow_turn_ms", KIND_U32, slow_turn_ms, slow_turn_ms, 1, 60000, "100", false),
    SETTING("log_level", KIND_LEVEL, log_level, log_level, 0, 0, "info", false),
};
#define SETTINGS_COUNT (sizeof settings / sizeof settings[0])

#define WRITTEN(structure, key)                                                                              \
    {.name = #key, .type = FIELD_TEXT, .offset = offsetof(struct structure, key), .max = 4096}
#define LISTED(structure, key, most)                                                                         \
    {.name = #key,                                                                                           \
     .type = FIELD_TEXTS,                                                                                    \
     .offset = offsetof(struct structure, key),                                                              \
     .count_offset = offsetof(struct structure, key##_count),                                                \
     .max = (most)}
#define SECTION(key)                                                                                         \
    {.name = #key, .type = FIELD_STRUCT, .offset = offsetof(struct raw, key), .schema = &key##_schema}
#define SECTION_SCHEMA(key)                                                                                  \
    static const struct schema key##_schema = SCHEMA(#key, struct raw_##key, key##_fields)

static const struct field api_fields[] = {WRITTEN(raw_api, listen),
                                          WRITTEN(raw_api, advertise_url),
                                          WRITTEN(raw_api, threads),
                                          WRITTEN(raw_api, connections),
                                          WRITTEN(raw_api, connections_per_address),
                                          WRITTEN(raw_api, body_bytes),
                                          WRITTEN(raw_api, http2),
                                          WRITTEN(raw_api, header_bytes),
                                          WRITTEN(raw_api, header_timeout),
                                          WRITTEN(raw_api, write_timeout),
                                          LISTED(raw_api, names, CONFIG_NAMES_MAX),
                                          LISTED(raw_api, proxies, CONFIG_PROXIES_MAX)};
SECTION_SCHEMA(api);
static const struct field wire_fields[] = {WRITTEN(raw_wire, listen), WRITTEN(raw_wire, advertise)};
SECTION_SCHEMA(wire);
static const struct field tls_fields[] = {WRITTEN(raw_tls, dir),    WRITTEN(raw_tls, authority_key),
                                          WRITTEN(raw_tls, listen), WRITTEN(raw_tls, certificate),
                                          WRITTEN(raw_tls, key),    WRITTEN(raw_tls, advertise_url)};
SECTION_SCHEMA(tls);
static const struct field audit_fields[] = {WRITTEN(raw_audit, segment_bytes), WRITTEN(raw_audit, keep),
                                            WRITTEN(raw_audit, compress)};
SECTION_SCHEMA(audit);
static const struct field rollout_fields[] = {WRITTEN(raw_rollout, stuck_after),
                                              WRITTEN(raw_rollout, monitor)};
SECTION_SCHEMA(rollout);
static const struct field ofrep_fields[] = {WRITTEN(raw_ofrep, origins), WRITTEN(raw_ofrep, url)};
SECTION_SCHEMA(ofrep);
static const struct field outside_fields[] = {WRITTEN(raw_outside, proxy), WRITTEN(raw_outside, no_proxy)};
SECTION_SCHEMA(outside);
static const struct field files_fields[] = {WRITTEN(raw_files, bytes), WRITTEN(raw_files, total_bytes),
                                            WRITTEN(raw_files, bytes_per_s)};
SECTION_SCHEMA(files);
static const struct field prometheus_fields[] = {
    WRITTEN(raw_prometheus, url), WRITTEN(raw_prometheus, token_file), WRITTEN(raw_prometheus, ca_file),
    WRITTEN(raw_prometheus, tenant)};
SECTION_SCHEMA(prometheus);
static const struct field fleet_fields[] = {WRITTEN(raw_fleet, stale_after)};
SECTION_SCHEMA(fleet);
static const struct field backup_fields[] = {WRITTEN(raw_backup, dir), WRITTEN(raw_backup, every),
                                             WRITTEN(raw_backup, keep)};
SECTION_SCHEMA(backup);
static const struct field drills_fields[] = {WRITTEN(raw_drills, faults), WRITTEN(raw_drills, every)};
SECTION_SCHEMA(drills);
static const struct field scrub_fields[] = {WRITTEN(raw_scrub, every), WRITTEN(raw_scrub, compare_every),
                                            WRITTEN(raw_scrub, bytes_per_s)};
SECTION_SCHEMA(scrub);
static const struct field raw_fields[] = {
    WRITTEN(raw, name),
    WRITTEN(raw, data_dir),
    WRITTEN(raw, bootstrap),
    WRITTEN(raw, stay_standby),
    WRITTEN(raw, replace_dead_after),
    WRITTEN(raw, remove_dead_after),
    WRITTEN(raw, rejoin_when_removed),
    WRITTEN(raw, memory_bytes),
    WRITTEN(raw, insecure),
    WRITTEN(raw, security),
    WRITTEN(raw, zone),
    WRITTEN(raw, leader_priority),
    WRITTEN(raw, election_timeout_ms),
    WRITTEN(raw, heartbeat_ms),
    WRITTEN(raw, snapshot_entries),
    WRITTEN(raw, trailing_entries),
    WRITTEN(raw, split_brain_search_ms),
    WRITTEN(raw, reserve_bytes),
    WRITTEN(raw, transfer_bytes_per_s),
    WRITTEN(raw, slow_turn_ms),
    WRITTEN(raw, log_level),
    SECTION(api),
    SECTION(wire),
    SECTION(tls),
    SECTION(audit),
    SECTION(rollout),
    SECTION(ofrep),
    SECTION(outside),
    SECTION(files),
    SECTION(prometheus),
    SECTION(fleet),
    SECTION(backup),
    SECTION(drills),
    SECTION(scrub),
    LISTED(raw, join, CONFIG_JOIN_MAX),
};
static const struct schema raw_schema = SCHEMA("configuration", struct raw, raw_fields);

/* --- values --- */

static const char *kind_wants(enum kind kind)
{
    switch (kind) {
    case KIND_NAME:
        return "a name: a letter or digit, then at most 127 of A-Z a-z 0-9 . _ -";
    case KIND_ADDRESS:
        return "host:port, like 127.0.0.1:7101 or [::1]:7101";
    case KIND_URL:
        return "a base URL like http://127.0.0.1:7101";
    case KIND_U32:
        return "a whole number";
    case KIND_BYTES32:
    case KIND_BYTES:
        return "bytes, like 67108864 or 64MiB";
    case KIND_DURATION:
        return "a duration, like 500ms, 30s or 1h";
    case KIND_BOOL:
        return "true or false";
    case KIND_LEVEL:
        return "error, warn, info or debug";
    case KIND_SECURITY:
        return "on or off";
    case KIND_TEXT:
        break;
    }
    return "a text such as a path, of at most 1,024 bytes";
}

static bool text_valid(const struct setting *setting, const char *text)
{
    char host[ADDRESS_BYTES_MAX];
    uint64_t port = 0;
    switch (setting->kind) {
    case KIND_NAME:
        return name_valid(text);
    case KIND_ADDRESS:
        return address_split(text, host, &port);
    case KIND_URL:
        return url_valid(text);
    case KIND_LEVEL:
        return level_valid(text);
    case KIND_SECURITY:
        return strcmp(text, "on") == 0 || strcmp(text, "off") == 0;
    default:
        return strlen(text) >= setting->min && strlen(text) <= setting->max && utf8_valid(text, strlen(text));
    }
}

/* "5" or "5.0", as programs write it that know fractions only. */
static bool parse_whole(const char *text, uint64_t *out)
{
    char digits[32];
    const size_t length = strlen(text);
    if (length <= 2 || length >= sizeof digits || strcmp(text + length - 2, ".0") != 0)
        return parse_u64(text, UINT64_MAX, out);
    memcpy(digits, text, length - 2);
    digits[length - 2] = '\0';
    return parse_u64(digits, UINT64_MAX, out);
}

static bool number_parse(const struct setting *setting, const char *text, uint64_t *out)
{
    switch (setting->kind) {
    case KIND_BYTES32:
    case KIND_BYTES:
        return parse_size(text, out);
    case KIND_DURATION:
        return parse_duration_ms(text, out);
    case KIND_BOOL:
        return parse_bool(text, out);
    default:
        return parse_whole(text, out);
    }
}

static bool is_text(enum kind kind)
{
    return kind == KIND_NAME || kind == KIND_TEXT || kind == KIND_ADDRESS || kind == KIND_URL ||
           kind == KIND_LEVEL || kind == KIND_SECURITY;
}

static void number_store(const struct setting *setting, uint64_t number, struct config *out)
{
    char *place = (char *)out + setting->out;
    switch (setting->kind) {
    case KIND_U32:
    case KIND_BYTES32: {
        uint32_t narrow = (uint32_t)number;
        memcpy(place, &narrow, sizeof narrow);
        return;
    }
    case KIND_BOOL:
        *(bool *)place = number != 0;
        return;
    default:
        memcpy(place, &number, sizeof number);
    }
}

static bool takes_url(const struct setting *setting)
{
    return setting->kind == KIND_URL || setting->out == offsetof(struct config, outside_proxy) ||
           setting->out == offsetof(struct config, prometheus_url);
}

/** @return true: it is refused, in words that show nothing of a password */
static bool refuse_login(struct source *source, const char *setting, const char *url, bool is_valid)
{
    if (url_login_is_unescaped(url))
        refuse(source, setting, "%s: %s", setting, URL_LOGIN_ADVICE);
    else if (!is_valid && strchr(url, '@'))
        refuse(source, setting, "%s: it isn't a URL, or is too long; %s", setting, URL_LOGIN_ADVICE);
    else
        return false;
    return true;
}

static void setting_apply(struct source *source, const struct setting *setting, const char *text,
                          struct config *out)
{
    uint64_t number = 0;
    if (takes_url(setting) && refuse_login(source, setting->path, text, text_valid(setting, text)))
        return;
    if (is_text(setting->kind) ? !text_valid(setting, text) : !number_parse(setting, text, &number)) {
        refuse(source, setting->path, "%s: \"%.80s\" is not %s", setting->path, text,
               kind_wants(setting->kind));
    } else if (is_text(setting->kind)) {
        *(char **)((char *)out + setting->out) = text_copy(text);
    } else if (number < setting->min || number > setting->max) {
        refuse(source, setting->path, "%s: %.80s is not within %llu .. %llu%s", setting->path, text,
               (unsigned long long)setting->min, (unsigned long long)setting->max,
               setting->kind == KIND_DURATION ? " ms" : "");
    } else {
        number_store(setting, number, out);
    }
}

/* --- all of them --- */

static void join_apply(struct source *source, const struct raw *raw, struct config *out)
{
    for (size_t i = 0; i < raw->join_count; i++) {
        if (refuse_login(source, "join", raw->join[i], url_valid(raw->join[i])))
            continue;
        if (!url_valid(raw->join[i])) {
            refuse(source, "join", "join[%zu]: \"%.80s\" is not %s", i, raw->join[i], kind_wants(KIND_URL));
            continue;
        }
        out->join[out->join_count] = text_copy(raw->join[i]);
        url_drop_last_slashes(out->join[out->join_count++]);
    }
}

/** What a node has to know of proxies in front of it. */
static void proxies_apply(struct source *source, const struct raw_api *raw, struct config *out)
{
    struct network network;
    for (size_t i = 0; i < raw->names_count; i++) {
        out->api_names[i] = text_copy(raw->names[i]);
        if (!host_valid(raw->names[i]))
            refuse(
                source, "api.names",
                "api.names[%zu]: \"%.80s\" is not a host without scheme and port, like autonomy.example.net, "
                "10.0.0.5 or \"[fd00::5]\"",
                i, raw->names[i]);
    }
    for (size_t i = 0; i < raw->proxies_count; i++) {
        out->api_proxies[i] = text_copy(raw->proxies[i]);
        if (!network_parse(raw->proxies[i], &network))
            refuse(source, "api.proxies",
                   "api.proxies[%zu]: \"%.80s\" is not an address or a range, like 10.0.0.5 or 10.0.0.0/24",
                   i, raw->proxies[i]);
    }
    if (out->ofrep_url && strpbrk(out->ofrep_url, "?#\r\n"))
        refuse(source, "ofrep.url",
               "ofrep.url: it must end with its path, like https://shop.example.com/flags");
    url_drop_last_slashes(out->ofrep_url);
}

static void convert(struct source *source, const struct raw *raw, struct config *out)
{
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        const char *text = *(const char *const *)((const char *)raw + settings[i].raw);
        if (!text)
            text = settings[i].standard;
        if (text)
            setting_apply(source, &settings[i], text, out);
        else if (settings[i].required)
            refuse(source, settings[i].path, "%s is missing: %s", settings[i].path,
                   kind_wants(settings[i].kind));
    }
    out->backup_is_default = raw->backup.every == NULL;
    if (out->backup_is_default && raw->backup.keep == NULL)
        out->backup_keep = DEFAULT_BACKUPS_KEPT;
    join_apply(source, raw, out);
    proxies_apply(source, &raw->api, out);
    if (source->faults.length == 0) /* what else must hold is asked of whole settings */
        config_complete(source, out);
}

/* --- variables --- */

static void fill_value(struct source *source, const char *setting, const char **text, struct arena *arena)
{
    char name[NAME_BYTES_MAX + 1];
    /* A file or folder may really be called so. If a variable took its place, a node would leave its data behind. */
    if (!*text || !strstr(*text, "${") || ((*text)[0] == '/' && access(*text, F_OK) == 0))
        return;
    const bool filled = variables_fill(text, "", NULL, arena, name);
    if (filled && utf8_valid(*text, strlen(*text)))
        return;
    if (filled)
        refuse(source, setting, "%s: an environment variable in it isn't UTF-8", setting);
    else
        refuse(source, setting, "%s: the environment variable %s %s", setting,
               arena_printf(arena, "%.80s", name),
               getenv(name) ? "is too long, or holds ${ itself" : "isn't set");
    *text = NULL;
}

/** @return false: a variable is missing */
static bool fill_all(struct source *source, struct raw *raw, struct arena *arena)
{
    const size_t before = source->faults.length;
    for (size_t i = 0; i < SETTINGS_COUNT; i++)
        fill_value(source, settings[i].path, (const char **)((char *)raw + settings[i].raw), arena);
    for (size_t i = 0; i < raw->join_count; i++)
        fill_value(source, "join", &raw->join[i], arena);
    for (size_t i = 0; i < raw->api.names_count; i++)
        fill_value(source, "api.names", &raw->api.names[i], arena);
    for (size_t i = 0; i < raw->api.proxies_count; i++)
        fill_value(source, "api.proxies", &raw->api.proxies[i], arena);
    return source->faults.length == before;
}

/* --- loading --- */

/* As many whole lines as an error has room for. */
static enum error_code tell_faults(const struct bytes *faults, struct error *error)
{
    const char *text = (const char *)faults->data;
    size_t end = faults->length - 1, more = 0;
    while (end > ERROR_MESSAGE_BYTES - 40) {
        const char *line = memrchr(text, '\n', end);
        if (line == NULL)
            break;
        end = (size_t)(line - text);
        more++;
    }
    return more == 0 ? error_set(error, ERROR_INVALID, "%.*s", (int)end, text)
                     : error_set(error, ERROR_INVALID, "%.*s\nand %zu more", (int)end, text, more);
}

/* `drills: on` is short for `drills: {faults: on}`. */
static void expand_drills(json_t *file)
{
    const json_t *value = json_object_get(file, "drills");
    const char *word = json_is_true(value) ? "on" : json_is_false(value) ? "off" : json_string_value(value);
    if (word != NULL)
        json_object_set_new(file, "drills", json_pack("{s:s}", "faults", word));
}

static enum error_code take(const struct document *document, struct config *out, struct error *error)
{
    struct source source = {.document = document};
    struct config config = {0};
    struct raw raw = {0};
    SCOPED_ARENA(arena, 4u * CONFIG_BYTES_MAX);
    bytes_init(&source.faults, 0);
    expand_drills(document->json);
    (void)document_take(document, document->json, &raw_schema, &arena, &raw, &source.faults);
    const bool filled = fill_all(&source, &raw, &arena);
    config_check_path(&source, "data_dir", raw.data_dir, false);
    config_check_path(&source, "backup.dir", raw.backup.dir, true);
    config_check_path(&source, "tls.dir", raw.tls.dir, false);
    config_check_path(&source, "tls.authority_key", raw.tls.authority_key, true);
    if (filled)
        convert(&source, &raw, &config);
    enum error_code code = ERROR_OK;
    if (source.faults.length > 0)
        code = tell_faults(&source.faults, error);
    if (code == ERROR_OK)
        *out = config;
    else
        config_done(&config);
    bytes_done(&source.faults);
    return code;
}

enum error_code config_parse(const char *path, const char *text, size_t text_bytes, struct config *out,
                             struct error *error)
{
    struct document document;
    enum error_code code = document_parse(path, text, text_bytes, &raw_schema, &document, error);
    if (code != ERROR_OK)
        return code;
    code = take(&document, out, error);
    document_done(&document);
    return code;
}

enum error_code config_load(const char *path, struct config *out, struct error *error)
{
    struct document document;
    enum error_code code = document_load(path, CONFIG_BYTES_MAX, &raw_schema, &document, error);
    if (code != ERROR_OK)
        return code == ERROR_INVALID ? code : error_prefix(error, "configuration");
    code = take(&document, out, error);
    document_done(&document);
    return code;
}

void config_dev(const char *data_dir, uint32_t port, struct config *out)
{
    const struct document none = {.name = "--dev"};
    char api[ADDRESS_BYTES_MAX], wire[ADDRESS_BYTES_MAX];
    snprintf(api, sizeof api, "127.0.0.1:%u", port);
    snprintf(wire, sizeof wire, "127.0.0.1:%u", port + CONFIG_DEV_WIRE);
    const struct raw raw = {
        .name = "dev", .bootstrap = "true", .data_dir = data_dir, .api.listen = api, .wire.listen = wire};
    struct source source = {.document = &none};
    bytes_init(&source.faults, 0);
    memset(out, 0, sizeof *out);
    convert(&source, &raw, out);
    CHECK(source.faults.length == 0, "the defaults hold: %.*s", (int)source.faults.length,
          source.faults.data);
    bytes_done(&source.faults);
}

void config_done(struct config *self)
{
    if (!self)
        return;
    for (size_t i = 0; i < SETTINGS_COUNT; i++)
        if (is_text(settings[i].kind))
            free(*(char **)((char *)self + settings[i].out));
    for (uint32_t i = 0; i < self->join_count; i++)
        free(self->join[i]);
    for (char **name = self->api_names; *name; name++)
        free(*name);
    for (char **proxy = self->api_proxies; *proxy; proxy++)
        free(*proxy);
    memset(self, 0, sizeof *self);
}

uint64_t config_find_memory_bytes(const struct config *self)
{
    return self->memory_bytes != 0 ? self->memory_bytes : memory_limit_read("");
}

bool config_is_secure(const struct config *self)
{
    return strcmp(self->security, "on") == 0;
}

bool config_is_exposed(const struct config *self)
{
    return !address_is_loopback(self->api_listen) || !address_is_loopback(self->wire_listen);
}

/* --- showing it --- */

static json_t *url_json(const char *url)
{
    char *shown = url_login_redact(url);
    json_t *json = json_string(shown);
    free(shown);
    return json;
}

static json_t *setting_json(const struct config *self, const struct setting *setting)
{
    const char *place = (const char *)self + setting->out;
    uint32_t narrow;
    uint64_t wide;
    if (is_text(setting->kind))
        return (takes_url(setting) ? url_json : json_string)(*(char *const *)place ? *(char *const *)place
                                                                                   : "");
    switch (setting->kind) {
    case KIND_U32:
    case KIND_BYTES32:
        memcpy(&narrow, place, sizeof narrow);
        return json_integer(narrow);
    case KIND_BOOL:
        return json_boolean(*(const bool *)place);
    case KIND_DURATION: {
        char text[32];
        memcpy(&wide, place, sizeof wide);
        snprintf(text, sizeof text, "%llums", (unsigned long long)wide);
        return json_string(text);
    }
    default:
        memcpy(&wide, place, sizeof wide);
        return json_integer((json_int_t)wide);
    }
}

static void add_list(json_t *section, const char *name, char *const *texts)
{
    json_t *list = json_array();
    for (; *texts; texts++)
        CHECK(json_array_append_new(list, json_string(*texts)) == 0, "%s", name);
    CHECK(json_object_set_new(section, name, list) == 0, "%s", name);
}

struct json_t *config_to_json(const struct config *self)
{
    json_t *json = json_object();
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        const char *dot = strchr(settings[i].path, '.');
        json_t *value = setting_json(self, &settings[i]);
        if (!dot) {
            CHECK(json_object_set_new(json, settings[i].path, value) == 0, "%s", settings[i].path);
            continue;
        }
        char section[32];
        snprintf(section, sizeof section, "%.*s", (int)(dot - settings[i].path), settings[i].path);
        json_t *inner = json_object_get(json, section);
        if (!inner) {
            inner = json_object();
            CHECK(json_object_set_new(json, section, inner) == 0, "%s", section);
        }
        CHECK(json_object_set_new(inner, dot + 1, value) == 0, "%s", settings[i].path);
    }
    add_list(json_object_get(json, "api"), "names", self->api_names);
    add_list(json_object_get(json, "api"), "proxies", self->api_proxies);
    json_t *join = json_array();
    for (uint32_t i = 0; i < self->join_count; i++)
        CHECK(json_array_append_new(join, url_json(self->join[i])) == 0, "join");
    CHECK(json_object_set_new(json, "join", join) == 0, "join");
    return json;
}

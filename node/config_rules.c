#include "node/config_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/net/url_login.h"
#include "node/config_host.h"
#include "node/config_text.h"

#define DAY_MS                 (24ull * 3600u * 1000u)
#define AUDIT_KEEP_DAYS_MIN    7u   /* as long as the trail holds an alert for its target */
#define COMPRESSED_SEGMENT_MIB 256u /* a query of the folder holds a compressed segment in memory */

static void check_exposure(struct source *source, const struct config *config)
{
    const char *exposed = !address_is_loopback(config->api_listen)    ? "api.listen"
                          : !address_is_loopback(config->wire_listen) ? "wire.listen"
                                                                      : NULL;
    if (exposed && !config->insecure && !config_is_secure(config))
        refuse(source, exposed,
               "%s: listening beyond loopback is refused without proof of identity: set `security: on` (see "
               "autonomyd init --help), or `insecure: true` if everybody who can reach this address may do "
               "everything",
               exposed);
}

/* Nodes that speak differently never find together: one sentence now instead of a riddle later. */
static void check_scheme(struct source *source, const struct config *config, const char *setting,
                         const char *url)
{
    const char *scheme = config_is_secure(config) ? "https://" : "http://";
    char *shown = url_login_redact(url);
    if (strncmp(url, scheme, strlen(scheme)) != 0)
        refuse(source, setting, "%s: with `security: %s`, %s must begin with %s", setting, config->security,
               shown, scheme);
    free(shown);
}

static void check_schemes(struct source *source, const struct config *config)
{
    if (config->api_advertise_url)
        check_scheme(source, config, "api.advertise_url", config->api_advertise_url);
    for (uint32_t i = 0; i < config->join_count; i++)
        check_scheme(source, config, "join", config->join[i]);
}

/** What was written may be an address to listen on, which nobody can dial. */
static void check_dialled(struct source *source, const struct config *config)
{
    const char *url = config->api_advertise_url, *host = url ? strstr(url, "://") : NULL;
    const bool url_is_any = host && address_is_any(host + 3);
    const char *setting = url_is_any ? "api.advertise_url" : "wire.advertise";
    if (url_is_any || (config->wire_advertise && address_is_any(config->wire_advertise)))
        refuse(source, setting,
               "%s: %s means every address of this host; write the name or address that the other nodes use",
               setting, url_is_any ? url : config->wire_advertise);
}

void config_check_path(struct source *source, const char *setting, const char *path, bool absolute)
{
    if (!path || path[0] == '/')
        return;
    if (path[0] == '~' || strchr(path, '$'))
        refuse(source, setting,
               "%s: \"%.80s\" isn't expanded here; write the whole path, such as /home/NAME/data", setting,
               path);
    else if (absolute)
        refuse(source, setting, "%s: \"%.80s\" must be an absolute path, beginning with /", setting, path);
}

/** A certificate of one's own needs all three, and somebody to prove who he is. */
static void check_own_tls(struct source *source, const struct config *config)
{
    const bool some = config->tls_listen || config->tls_certificate || config->tls_key;
    if (some && !(config->tls_listen && config->tls_certificate && config->tls_key))
        refuse(source, "tls", "tls: listen, certificate and key go together: one of them is missing");
    else if (some && !config_is_secure(config))
        refuse(source, "tls.listen", "tls.listen: it needs `security: on`");
}

static void check_patience(struct source *source, const struct config *config, const char *setting,
                           uint64_t ms)
{
    if (ms != 0 && ms < 10ull * config->election_timeout_ms)
        refuse(source, setting,
               "%s: a restart takes longer than this; use at least ten election timeouts (%u ms), or 0",
               setting, 10 * config->election_timeout_ms);
}

static void check_times(struct source *source, const struct config *config)
{
    if (config->heartbeat_ms * 3 > config->election_timeout_ms)
        refuse(source, "heartbeat_ms", "heartbeat_ms: %u must be at most a third of election_timeout_ms (%u)",
               config->heartbeat_ms, config->election_timeout_ms);
    check_patience(source, config, "replace_dead_after", config->replace_dead_after_ms);
    check_patience(source, config, "remove_dead_after", config->remove_dead_after_ms);
}

static void derive_name(struct source *source, struct config *out)
{
    char name[ADDRESS_BYTES_MAX];
    if (out->name)
        return;
    config_host_name(name);
    if (!name_valid(name) || strcmp(name, "localhost") == 0)
        refuse(source, "name", "name is missing, and this host has none that could stand in");
    out->name = text_copy(name);
}

/** The default may be written, too, also where it is as relative as data_dir. */
static void derive_tls_dir(struct source *source, struct config *out)
{
    SCOPED_BYTES(path, 0);
    bytes_printf(&path, "%s/security", out->data_dir);
    if (!out->tls_dir)
        out->tls_dir = (char *)bytes_take(&path, NULL);
    else if (!span_equal(bytes_span(&path), span_text(out->tls_dir)))
        config_check_path(source, "tls.dir", out->tls_dir, true);
}

/** Where others reach what listens at `listen`: there, or for every address at this host's name.
 * @return malloc'd; NULL: refused */
static char *derive_address(struct source *source, const char *scheme, const char *listen,
                            const char *section, const char *setting)
{
    char host[ADDRESS_BYTES_MAX], path[16];
    struct error error = {0};
    struct bytes address;
    const bool any = address_is_any(listen);
    snprintf(path, sizeof path, "%s.listen", section);
    if (any && config_host_address(host, &error) != ERROR_OK) {
        refuse(source, path, "%s: other nodes can't reach %s, and %s; set %s.%s, or AUTONOMY_HOST", path,
               listen, error.message, section, setting);
        return NULL;
    }
    bytes_init(&address, 0);
    bytes_printf(&address, "%s%s%s", scheme, any ? host : "", any ? strrchr(listen, ':') : listen);
    if (address.length >= ADDRESS_BYTES_MAX)
        refuse(source, path, "%s: the host's name is too long; set %s.%s", path, section, setting);
    return (char *)bytes_take(&address, NULL);
}

static void derive_addresses(struct source *source, struct config *out)
{
    if (!out->api_advertise_url)
        out->api_advertise_url = derive_address(source, config_is_secure(out) ? "https://" : "http://",
                                                out->api_listen, "api", "advertise_url");
    url_drop_last_slashes(out->api_advertise_url);
    url_drop_last_slashes(out->tls_advertise_url);
    if (!out->wire_advertise)
        out->wire_advertise = derive_address(source, "", out->wire_listen, "wire", "advertise");
    if (strcmp(out->api_listen, out->wire_listen) == 0)
        refuse(source, "wire.listen", "wire.listen: %s is also api.listen; each needs its own port",
               out->wire_listen);
}

/** Settings that would do nothing without another one. */
static void check_needs(struct source *source, const struct config *config)
{
    if (config->rejoin_when_removed && config->join_count == 0)
        refuse(source, "rejoin_when_removed", "rejoin_when_removed: it needs `join`, the nodes to ask");
    if (config->tls_authority_key && !config_is_secure(config))
        refuse(source, "tls.authority_key", "tls.authority_key: it needs `security: on`");
    if (config->memory_bytes != 0 && config->memory_bytes < CONFIG_MEMORY_BYTES_MIN)
        refuse(source, "memory_bytes",
               "memory_bytes: a node needs at least %u MiB; 0 takes the control group's limit",
               CONFIG_MEMORY_BYTES_MIN >> 20);
}

/** A bare number is seconds, and `12m` is minutes: either would delete the whole trail. */
static void check_audit(struct source *source, const struct config *config)
{
    const uint64_t keep_ms = config->audit_keep_ms;
    if (keep_ms != 0 && (keep_ms < AUDIT_KEEP_DAYS_MIN * DAY_MS || keep_ms % DAY_MS != 0))
        refuse(
            source, "audit.keep",
            "audit.keep: this would delete records after %llu seconds; write whole days, at least %u, like "
            "400d, or 0 to keep all records",
            (unsigned long long)(keep_ms / 1000), AUDIT_KEEP_DAYS_MIN);
    if (config->audit_compress && config->audit_segment_bytes > (uint64_t)COMPRESSED_SEGMENT_MIB << 20)
        refuse(source, "audit.compress", "audit.compress: it needs an audit.segment_bytes of at most %uMiB",
               COMPRESSED_SEGMENT_MIB);
}

/** The tenant becomes the value of an HTTP header. */
static void check_tenant(struct source *source, const struct config *config)
{
    for (const char *at = config->prometheus_tenant; at && *at != '\0'; at++)
        if (*at <= ' ' || *at > '~') {
            refuse(
                source, "prometheus.tenant",
                "prometheus.tenant: write only the tenant's id, in ASCII and without spaces or line breaks");
            return;
        }
}

/** The refusal doesn't quote the URL, which may have a password. */
static void check_outside(struct source *source, const struct config *config)
{
    const char *proxy = config->outside_proxy, *port = proxy ? strrchr(proxy, ':') : NULL;
    const size_t digits = port ? strspn(port + 1, "0123456789") : 0;
    if (proxy && (strncmp(proxy, "http://", 7) != 0 || !url_valid(proxy) || digits == 0 ||
                  (port[1 + digits] != '\0' && strcmp(port + 1 + digits, "/") != 0)))
        refuse(source, "outside.proxy",
               "outside.proxy: write it as http://HOST:PORT, or http://USER:PASSWORD@HOST:PORT; %s",
               URL_LOGIN_ADVICE);
    if (config->outside_no_proxy && strpbrk(config->outside_no_proxy, "*/[\t\n"))
        refuse(source, "outside.no_proxy",
               "outside.no_proxy: write names and single addresses with commas between, like "
               "prometheus,example.net,10.0.0.5; a name covers the names below it");
}

void config_complete(struct source *source, struct config *config)
{
    check_schemes(source, config);
    derive_name(source, config);
    derive_tls_dir(source, config);
    derive_addresses(source, config);
    check_dialled(source, config);
    check_times(source, config);
    check_exposure(source, config);
    check_own_tls(source, config);
    check_needs(source, config);
    check_audit(source, config);
    check_tenant(source, config);
    check_outside(source, config);
}

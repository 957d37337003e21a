/* `autonomy support-bundle generate`: what an investigation needs, in one file, even when half of it can't be
 * read.
 *
 * A source that fails costs its own row and nothing else; only an archive that can't be written is a failure.
 * Everything passes redact.h on its way in. */
#include "tools/autonomy/incident/bundle.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/autonomy/cli/command_flags.h"
#include "tools/autonomy/cli/config.h"
#include "tools/autonomy/cli/hints.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/commands.h"
#include "tools/autonomy/incident/incident.h"
#include "tools/autonomy/incident/redact.h"

static const struct {
    const char *name;
    void (*collect)(struct bundle *self);
} collectors[] = {
    {"system", collect_system},
    {"build", collect_build},
    {"configuration", collect_configuration},
    {"nodes", collect_nodes},
    {"plans", collect_plans},
    {"flags", collect_flags},
    {"switches", collect_switches},
    {"alerts", collect_alerts},
    {"decisions", collect_decisions},
    {"audit", collect_audit},
    {"audit-folder", collect_audit_folder},
    {"logs", collect_logs},
};

void bundle_put(struct bundle *self, const char *collector, const char *path, struct span content)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    if (self->broken)
        return;
    hash_once(content.bytes > 0 ? content.data : "", content.bytes, digest);
    hex_encode(digest, DIGEST_BYTES, hex);
    if (tarball_add(self->archive, path, content, self->wall_ms / 1000, &self->error) != ERROR_OK) {
        self->broken = true;
        return;
    }
    json_array_append_new(self->rows, json_pack("{s:s, s:s, s:s, s:I, s:s}", "collector", collector, "path",
                                                path, "status", "collected", "bytes",
                                                (json_int_t)content.bytes, "sha256", hex));
}

void bundle_put_json(struct bundle *self, const char *collector, const char *path, struct json_t *json)
{
    redact_json(json);
    char *text = json_dumps(json, JSON_INDENT(2) | JSON_ENCODE_ANY);
    CHECK(text, "a JSON value that can't be written");
    bundle_put(self, collector, path, span_text(text));
    free(text);
    json_decref(json);
}

void bundle_failed(struct bundle *self, const char *collector, const char *path, const char *why)
{
    if (interrupt_seen())
        return; /* it was cut short, and nothing is wrong with it */
    self->failed++;
    progress_wipe(&self->cli->progress);
    json_array_append_new(self->rows, json_pack("{s:s, s:s, s:s, s:s}", "collector", collector, "path", path,
                                                "status", "failed", "error", printable(self->cli, why)));
    fprintf(self->cli->err, "warning: %s: %s\n", path, printable(self->cli, why));
}

static void put_manifest(struct bundle *self)
{
    char created[TIME_TEXT_BYTES];
    struct utsname host;
    time_format(self->wall_ms, created);
    bool named = uname(&host) == 0;
    json_t *manifest = json_pack("{s:i, s:s, s:s, s:s, s:i, s:O}", "format", 1, "created_at", created,
                                 "version", AUTONOMY_VERSION, "host", named ? host.nodename : "", "failed",
                                 (int)self->failed, "files", self->rows);
    CHECK(manifest, "a manifest that can't be made");
    char *text = json_dumps(manifest, JSON_INDENT(2));
    CHECK(text, "a manifest that can't be written");
    if (!self->broken && tarball_add(self->archive, "manifest.json", span_text(text), self->wall_ms / 1000,
                                     &self->error) != ERROR_OK)
        self->broken = true;
    free(text);
    json_decref(manifest);
}

/* "autonomy-support-20260102-030405.tar.gz" */
static const char *default_path(struct cli *cli, uint64_t wall_ms)
{
    char text[64];
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    strftime(text, sizeof text, "autonomy-support-%Y%m%d-%H%M%S.tar.gz", &parts);
    return arena_text(&cli->arena, text, strlen(text));
}

/* A bundle without a server still has what this machine knows. */
static bool server_known(struct cli *cli)
{
    const char *fallback = getenv("AUTONOMY_ORCHESTRATOR_FALLBACK_URLS"), *setting = NULL;
    struct error error = {0};
    if (cli_value(cli, "orchestrator-url") || (fallback && *fallback))
        return true;
    /* Settings that can't be read shall be told like any other: by whoever needs them. */
    return config_url(&cli->arena, &setting, &error) != ERROR_OK || setting;
}

static enum cli_exit failed(struct bundle *self)
{
    (void)cli_fail(self->cli, CLI_FAILED, "%s", self->error.message);
    hint_say(self->cli, "choose a file where there is space: --output FILE.tar.gz");
    return CLI_FAILED;
}

static enum cli_exit collect_all(struct bundle *self, const char *path)
{
    size_t count = sizeof collectors / sizeof collectors[0];
    for (size_t i = 0; i < count && !self->broken && !interrupt_seen(); i++) {
        progress_say(&self->cli->progress, "collecting %s (%zu of %zu)", collectors[i].name, i + 1, count);
        collectors[i].collect(self);
    }
    progress_say(&self->cli->progress, "%s", "");
    if (interrupt_seen()) {
        tarball_abandon(self->archive);
        return CLI_INTERRUPTED;
    }
    put_manifest(self);
    if (self->broken) {
        tarball_abandon(self->archive);
        return failed(self);
    }
    if (tarball_end(self->archive, &self->error) != ERROR_OK)
        return failed(self);
    fprintf(self->cli->out, "bundle written: %s\n", path);
    if (self->failed > 0)
        fprintf(self->cli->err, "%u sources couldn't be read; manifest.json says why\n", self->failed);
    return CLI_DONE;
}

static enum cli_exit run_bundle(struct cli *cli)
{
    struct bundle bundle = {.cli = cli, .wall_ms = clock_utc_ms()};
    const char *path = cli_value(cli, "output");
    if (!path)
        path = default_path(cli, bundle.wall_ms);
    if (server_known(cli)) {
        bundle.client = cli_client(cli);
        if (!bundle.client)
            return CLI_USAGE;
        bundle.client->timeout_ms = BUNDLE_REQUEST_MS;
        bundle.client->member_sync = false;
    }
    bundle.deadline_ms = clock_monotonic_ms() + cli_duration_ms(cli, "timeout");
    if (tarball_begin(path, 0600, false, &bundle.archive, &bundle.error) != ERROR_OK)
        return failed(&bundle);
    bundle.rows = json_array();
    interrupt_catch();
    enum cli_exit exit = collect_all(&bundle, path);
    if (interrupt_release() && exit == CLI_INTERRUPTED) {
        (void)cli_fail(cli, exit, "interrupted; no bundle was written");
        hint_say(cli, "repeat the command; --timeout says how long it may take in all");
    }
    json_decref(bundle.rows);
    return exit == CLI_DONE && cli_on(cli, "incident") ? incident_attach_bundle(cli, path) : exit;
}

static const struct flag with_bundle[] = {
    {.name = "output",
     .type = FLAG_PATH,
     .value = "FILE.tar.gz",
     .help = "the file to write; when absent, a timestamped file in this folder"},
    {.name = "config-file",
     .type = FLAG_PATH,
     .value = "FILE",
     .env = "AUTONOMY_CONFIG_FILE",
     .help = "a node's configuration, redacted; when absent, the installed node's"},
    {.name = "audit-dir",
     .type = FLAG_PATH,
     .value = "FOLDER",
     .env = "AUTONOMY_AUDIT_DIR",
     .help = "a node's audit folder; when absent, the installed node's, if you may read it"},
    {.name = "log-file",
     .type = FLAG_PATH,
     .repeat = true,
     .value = "FILE",
     .help = "a log whose end is included, redacted; when absent, `log` beside the configuration file"},
    {.name = "incident",
     .type = FLAG_NUMBER,
     .optional = true,
     .value = "[NUMBER]",
     .help = "attach the bundle to this incident, or to the only open one"},
    {0}};

static const struct command support_bundle_generate_row = {
    .path = "support-bundle generate",
    .summary = "Collect the data for an investigation in one file",
    .run = run_bundle,
    .sets = {with_bundle, with_server_look_long},
    .detail = "Secrets are redacted. A source that can't be read is listed as `failed` in manifest.json. An "
              "existing file is never overwritten.",
    .example = "autonomy support-bundle generate --output /tmp/incident.tar.gz --config-file "
               "/etc/autonomy/autonomyd.yaml",
    .mcp = {.kind = MCP_LEFT_OUT, .why = "it writes a file on this machine"},
};

const struct command *const bundle_rows[] = {&support_bundle_generate_row, NULL};

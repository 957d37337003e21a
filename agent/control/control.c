#include "agent/control/control.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/confine/shared.h"
#include "agent/control/control_guard.h"
#include "agent/control/control_relay.h"
#include "agent/control/control_text.h"
#include "agent/flags/flags_http.h"
#include "base/archive/artifact.h"
#include "base/archive/tarball.h"
#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"

/* Not fuzzed. Input: two texts of what json_parse() took */

#define UNLOCK_SECONDS_MAX 86400

struct control {
    struct agent *agent;
    struct control_relay relay;
    struct serve *server;
    char path[PATH_TEXT_BYTES], old_path[PATH_TEXT_BYTES], real_path[PATH_TEXT_BYTES];
    char incoming[PATH_TEXT_BYTES]; /* for archives on their way */
};

static struct agent *agent_of(const struct serve_request *request)
{
    return ((struct control *)request->context)->agent;
}

/** These members can quote what another artifact has printed. */
static void hide_output(json_t *artifacts)
{
    static const char *const members[] = {"why", "waits", "detail", "answer"};
    for (size_t i = 0; i < json_array_size(artifacts); i++)
        for (size_t j = 0; j < sizeof members / sizeof members[0]; j++)
            (void)json_string_set(json_object_get(json_array_get(artifacts, i), members[j]),
                                  "hidden from workers");
}

static enum error_code get_status(struct serve_request *request)
{
    request->json = control_status(agent_of(request));
    if (control_is_from_worker(request))
        hide_output(json_object_get(request->json, "artifacts"));
    return ERROR_OK;
}

static enum error_code get_doctor(struct serve_request *request)
{
    request->json = control_doctor(agent_of(request), &((struct control *)request->context)->relay);
    return ERROR_OK;
}

static enum error_code post_repair(struct serve_request *request)
{
    agent_repair(agent_of(request));
    request->json = json_object();
    return ERROR_OK;
}

/* --- artifacts --- */

struct search {
    const char *name, *version; /* "": the one before */
    bool known;
    struct release found; /* the version to go back to */
    struct unit_report report;
};

static void compare_artifact(void *context, const struct unit_report *report)
{
    struct search *self = context;
    if (strcmp(report->name, self->name) != 0)
        return;
    self->known = true;
    self->report = *report;
    const uint32_t first = report->offered ? 0 : 1; /* what is offered comes after the one in use */
    for (uint32_t i = first; i < JOURNAL_KEPT_MAX && report->kept[i].version[0] && !self->found.version[0];
         i++)
        if (self->version[0] ? strcmp(report->kept[i].version, self->version) == 0
                             : !report->kept[i].was_rolled_back)
            self->found = report->kept[i];
}

static enum error_code find_artifact(struct serve_request *request, struct search *out)
{
    *out = (struct search){.name = serve_text(request, "name"), .version = serve_text(request, "version")};
    (void)agent_each(agent_of(request), compare_artifact, out);
    return out->known
               ? ERROR_OK
               : error_set(&request->error, ERROR_NOT_FOUND,
                           "there is no artifact \"%.128s\" on this host; see `edgectl status`", out->name);
}

static enum error_code refuse_empty(struct serve_request *request, const struct search *found)
{
    return error_set(&request->error, ERROR_CONFLICT,
                     "%s has no version in use; `edgectl activate FILE` brings one", found->name);
}

/** Answers about the version in use. */
static enum error_code answer_about(struct serve_request *request,
                                    enum error_code (*about)(struct agent *agent,
                                                             const struct unit_report *report, json_t **out,
                                                             struct error *error))
{
    struct search wanted;
    if (find_artifact(request, &wanted) != ERROR_OK)
        return request->error.code;
    return wanted.report.now.version[0]
               ? about(agent_of(request), &wanted.report, &request->json, &request->error)
               : refuse_empty(request, &wanted);
}

static enum error_code get_verify(struct serve_request *request)
{
    return answer_about(request, control_verify);
}

static enum error_code get_manifest(struct serve_request *request)
{
    return answer_about(request, control_manifest);
}

static enum error_code command_agent(struct serve_request *request, const struct offer *offer)
{
    if (agent_command(agent_of(request), offer, &request->error) != ERROR_OK)
        return request->error.code;
    request->json = json_pack("{s:s, s:s}", "name", offer->name, "version", offer->release.version);
    return ERROR_OK;
}

static enum error_code post_revert(struct serve_request *request)
{
    struct search wanted;
    if (find_artifact(request, &wanted) != ERROR_OK)
        return request->error.code;
    if (!wanted.found.version[0])
        return error_set(&request->error, ERROR_CONFLICT,
                         "%s has no %s%.128s on this host; see `edgectl status`", wanted.name,
                         wanted.version[0] ? "version " : "version before this one", wanted.version);
    struct offer offer = {.release = wanted.found, .direction = DIRECTION_ROLLBACK};
    snprintf(offer.name, sizeof offer.name, "%s", wanted.name);
    return command_agent(request, &offer);
}

static enum error_code post_remove(struct serve_request *request)
{
    struct search wanted;
    struct offer offer = {.remove = true};
    if (find_artifact(request, &wanted) != ERROR_OK)
        return request->error.code;
    snprintf(offer.name, sizeof offer.name, "%s", wanted.name);
    return command_agent(request, &offer);
}

static enum error_code post_restart(struct serve_request *request)
{
    struct search wanted;
    if (find_artifact(request, &wanted) != ERROR_OK)
        return request->error.code;
    if (!wanted.report.now.version[0])
        return refuse_empty(request, &wanted);
    struct offer offer = {.release = wanted.report.now, .restart = true};
    snprintf(offer.name, sizeof offer.name, "%s", wanted.name);
    return command_agent(request, &offer);
}

static enum error_code post_unlock(struct serve_request *request)
{
    struct search wanted;
    const char *reason = serve_text(request, "reason");
    const json_int_t seconds = json_integer_value(json_object_get(request->arguments, "seconds"));
    struct offer offer = {.unlock_seconds = (uint64_t)seconds};
    if (find_artifact(request, &wanted) != ERROR_OK)
        return request->error.code;
    if (text_is_blank(reason) || strlen(reason) >= sizeof offer.reason || seconds < 1 ||
        seconds > UNLOCK_SECONDS_MAX)
        return error_set(&request->error, ERROR_INVALID,
                         "say why, in up to %zu bytes, and for how long, up to a day",
                         sizeof offer.reason - 1);
    snprintf(offer.name, sizeof offer.name, "%s", wanted.name);
    snprintf(offer.reason, sizeof offer.reason, "%s", reason);
    return command_agent(request, &offer);
}

/* --- archives --- */

#define UNSTORED "this host can't store it in its state_dir"

#define HEAD_BYTES 65536u /* of an upload are stored even on a full disk, since they may name its artifact */

struct upload {
    int file;
    char path[PATH_TEXT_BYTES]; /* "": the unit has it */
    uint64_t bytes;             /* so far */
    uint64_t whole_bytes;       /* in the end */
    bool is_guess;              /* the client doesn't say that, so it is limits.archive_bytes */
};

static bool begin_archive(struct serve_request *request)
{
    const struct control *self = request->context;
    struct upload *upload = request->upload = memory_zero(1, sizeof *upload);
    char name[33];
    random_id(name);
    upload->is_guess = !parse_u64(serve_header(request, "Content-Length"), INT64_MAX, &upload->whole_bytes);
    if (upload->is_guess)
        upload->whole_bytes = agent_settings(self->agent)->limits.archive_bytes;
    path_join(upload->path, self->incoming, name);
    const struct room_need need = {.folder = self->incoming, .size.inodes = 1};
    struct error error = {0};
    do
        upload->file = open(upload->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    while (upload->file < 0 && path_error(&error, UNSTORED) == ERROR_NO_SPACE &&
           room_make(agent_room(self->agent), &need) == ERROR_OK);
    if (upload->file < 0)
        request->error = error;
    return true;
}

static enum error_code read_manifest(const char *file, struct offer *out, struct error *error)
{
    struct artifact artifact;
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    SCOPED_BYTES(text, ARTIFACT_FILE_BYTES_MAX);
    enum error_code code = tarball_read(file, ARTIFACT_FILE, &text, error);
    if (code == ERROR_OK)
        code = artifact_parse(bytes_span(&text), &arena, &artifact, error);
    if (code == ERROR_OK) {
        memcpy(out->name, artifact.name, strlen(artifact.name) + 1);
        memcpy(out->release.version, artifact.version, strlen(artifact.version) + 1);
    }
    return code;
}

/** Makes room for the whole archive and its version, which takes at least as much, as a rule. The part that is stored may tell
 * whose version it is. @param bytes  that are to be stored next */
static bool has_room(struct agent *agent, const struct upload *upload, uint64_t bytes)
{
    const uint64_t kept_bytes = agent_settings(agent)->limits.free_bytes;
    struct room_need need = {.folder = upload->path,
                             .is_guess = upload->is_guess,
                             .size.bytes = 2 * upload->whole_bytes - (upload->bytes - bytes)};
    uint64_t free_bytes;
    while (disk_free_bytes(upload->path, &free_bytes) && free_bytes < kept_bytes + bytes) {
        struct offer offer = {0};
        struct error unknown = {0};
        need.artifact = read_manifest(upload->path, &offer, &unknown) == ERROR_OK ? offer.name : NULL;
        if (room_make(agent_room(agent), &need) != ERROR_OK)
            return need.artifact == NULL && upload->bytes - bytes < HEAD_BYTES;
    }
    return true;
}

static bool add_to_archive(struct serve_request *request, struct span data)
{
    const struct edge_limits *limits = &agent_settings(agent_of(request))->limits;
    struct upload *upload = request->upload;
    char largest[SIZE_TEXT_BYTES];
    upload->bytes += data.bytes;
    if (upload->bytes > limits->archive_bytes || upload->whole_bytes > limits->archive_bytes)
        (void)error_set(&request->error, ERROR_TOO_BIG,
                        "the archive is larger than %s (limits.archive_bytes)",
                        size_format(limits->archive_bytes, largest));
    else if (!has_room(agent_of(request), upload, data.bytes))
        (void)tarball_disk_full(limits->free_bytes, &request->error);
    else if (!file_write(upload->file, data.data, data.bytes))
        (void)path_error(&request->error, UNSTORED);
    return true;
}

static enum error_code put_archive(struct serve_request *request)
{
    struct upload *upload = request->upload;
    const char *signature = serve_header(request, "X-Signature");
    struct offer offer = {0};
    if (strlen(signature) >= SIGNATURE_TEXT_BYTES)
        return error_set(&request->error, ERROR_INVALID, "this is no signature: %.80s", signature);
    if (read_manifest(upload->path, &offer, &request->error) != ERROR_OK ||
        file_digest(upload->path, offer.release.sha256, NULL, &request->error) != ERROR_OK)
        return request->error.code;
    memcpy(offer.release.signature, signature, strlen(signature) + 1);
    memcpy(offer.archive, upload->path, sizeof offer.archive);
    if (command_agent(request, &offer) != ERROR_OK)
        return request->error.code;
    upload->path[0] = '\0';
    return ERROR_OK;
}

static void end_archive(struct serve_request *request)
{
    struct upload *upload = request->upload;
    if (upload->file >= 0)
        close(upload->file);
    if (upload->path[0])
        (void)unlink(upload->path);
    free(upload);
}

/* --- life --- */

static const struct serve_route routes[] = {
    {"GET", "/v1/status", get_status, .status = 200},
    {"GET", "/v1/doctor", get_doctor, .status = 200},
    {"GET", "/v1/verify", get_verify, .status = 200},
    {"GET", "/v1/manifest", get_manifest, .status = 200},
    {"POST", "/v1/repair", post_repair, .status = 202},
    {"POST", "/v1/revert", post_revert, .status = 202},
    {"POST", "/v1/restart", post_restart, .status = 202},
    {"POST", "/v1/remove", post_remove, .status = 202},
    {"POST", "/v1/unlock", post_unlock, .status = 202},
    {"PUT", "/v1/archive", put_archive, .status = 202, .begin = begin_archive, .add = add_to_archive,
     .end = end_archive},
    {0},
};

enum error_code control_open(struct agent *agent, const struct control_relay *relay, struct control **out,
                             struct error *error)
{
    struct control *self = memory_zero(1, sizeof *self);
    const struct serve_options options = {
        .setting = "run_dir",
        .socket = self->path,
        .group = "autonomy",
        .tables = {{routes, self},
                   {flags_routes, agent_flags(agent)},
                   relay->relay ? (struct serve_table){control_relay_routes, relay->relay}
                                : (struct serve_table){control_no_relay_routes, &self->relay}},
        .admit = control_admit,
        .connections_max = CONTROL_CONNECTIONS_MAX,
        .silence_s = 60,
        .body_bytes_max = 65536,
        .waits = true};
    self->agent = agent;
    self->relay = *relay;
    path_join(self->path, agent_settings(agent)->run_dir, CONTROL_SOCKET);
    path_join(self->old_path, agent_settings(agent)->run_dir, CONTROL_SOCKET_OLD);
    path_join(self->incoming, agent_settings(agent)->state_dir, "incoming");
    if (disk_remove(self->incoming, error) != ERROR_OK || /* what a crash has left */
        disk_folder_make(self->incoming, error) != ERROR_OK ||
        serve_open(&options, &self->server, error) != ERROR_OK) {
        free(self);
        return error->code;
    }
    shared_adopt(agent_settings(agent)->run_dir, CONTROL_SOCKET, self->real_path);
    (void)unlink(self->old_path);
    (void)!symlink(CONTROL_SOCKET, self->old_path);
    *out = self;
    return ERROR_OK;
}

void control_close(struct control *self)
{
    if (!self)
        return;
    serve_close(self->server);
    (void)unlink(self->real_path);
    (void)unlink(self->old_path);
    free(self);
}

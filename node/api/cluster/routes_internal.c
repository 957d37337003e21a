/* Between nodes: the authority, addresses, and checkpoints of the state for a node that has fallen behind. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/crypto/authority.h"
#include "node/api/answers.h"
#include "node/api/cluster/scrub_report.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/range.h"
#include "node/http/router.h"
#include "node/http/status.h"

/* Fuzzed by: route */

struct offer_body {
    const char *authority;
};
static const struct field offer_fields[] = {
    {.name = "authority",
     .type = FIELD_TEXT,
     .offset = offsetof(struct offer_body, authority),
     .required = true,
     .max = 16384},
};
static const struct schema offer_schema = SCHEMA("offer", struct offer_body, offer_fields);

/* For a member that has missed the last one. */
static void internal_authority(struct request *request)
{
    const struct authority *authority = server_authority(request->server);
    struct bytes pem;
    if (authority == NULL) {
        problem_answer(request, 409, "conflict", "this node runs with `security: off`");
        return;
    }
    bytes_init(&pem, 0);
    authority_write(authority, &pem);
    answer_json(request, 200, json_pack("{s:s%}", "authority", pem.data, pem.length));
    bytes_forget(&pem);
}

/* For a member that finds no others where they were. */
static void internal_addresses(struct request *request)
{
    const struct consensus_status *status = &status_take(request)->consensus;
    json_t *members = json_array();
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].reached_at[0] != '\0')
            json_array_append_new(members,
                                  json_pack("{s:I, s:s}", "node_id", (json_int_t)status->members[i].node_id,
                                            "address", status->members[i].reached_at));
    answer_json(request, 200,
                json_pack("{s:s, s:I, s:o}", "cluster_id", status->cluster_id, "generation",
                          (json_int_t)status->generation, "members", members));
}

struct echo {
    const char *padding;
};
static const struct field echo_fields[] = {ROW(echo, padding, FIELD_TEXT, .required = true, .max = 16384)};
static const struct schema echo_schema = SCHEMA("echo", struct echo, echo_fields);

/* For node/membership/paths.c. It doesn't wait for the loop, so that it tests only the path. */
static void internal_echo(struct request *request)
{
    if (body_take(request, &echo_schema) != NULL)
        answer_json(request, 200, json_incref(request->json));
}

/* An operator chooses among disputed states by making one node the leader. A node that has just started may not know which that is. */
static void internal_checkpoint(struct request *request)
{
    struct error error = {0};
    bool is_ordered = false;
    if (query_bool(request, "despite_dispute", &is_ordered, &error) != ERROR_OK)
        problem_error(request, &error);
    else if (status_take(request)->scrub.own.kind == TROUBLE_DISPUTED &&
             !(is_ordered && status_take(request)->consensus.role == CONSENSUS_LEADER))
        problem_answer(request, 409, "conflict",
                       "this node's state is disputed, so an operator must choose the state to keep; see the "
                       "runbook damage.md");
    else
        request_checkpoint(request, flow_act_answer);
}

/* --- files, with ranges --- */

static void answer_file(struct request *request, int fd, uint64_t file_bytes)
{
    struct range range;
    bool partial = false;
    char text[80];
    const char *wanted = request_header(request, "Range");
    answer_header(request, "Accept-Ranges", "bytes");
    if (!range_read(wanted, file_bytes, &range, &partial)) {
        close(fd);
        snprintf(text, sizeof(text), "bytes */%" PRIu64, file_bytes);
        answer_header(request, "Content-Range", text);
        problem_answer(request, 416, "range_not_satisfiable", "the file has %" PRIu64 " bytes", file_bytes);
        return;
    }
    if (partial) {
        snprintf(text, sizeof(text), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, range.first, range.last,
                 file_bytes);
        answer_header(request, "Content-Range", text);
    }
    uint64_t bytes = file_bytes > 0 ? range.last - range.first + 1 : 0;
    answer_descriptor(request, partial ? 206 : 200, "application/octet-stream", fd, range.first, bytes);
}

static void internal_checkpoint_file(struct request *request)
{
    struct error error = {0};
    struct bytes path;
    struct stat about;
    bytes_init(&path, 0);
    enum error_code code =
        service_checkpoint_file(request->service, request_parameter(request, "checkpoint_id"),
                                request_parameter(request, "file"), &path, &error);
    char *name = arena_text(&request->arena, code == ERROR_OK ? (const char *)path.data : "", path.length);
    bytes_done(&path);
    if (code != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    int fd = open(name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        if (fd >= 0)
            close(fd);
        problem_answer(request, 404, "not_found", "file %s of checkpoint %s is gone",
                       request_parameter(request, "file"), request_parameter(request, "checkpoint_id"));
        return;
    }
    answer_file(request, fd, (uint64_t)about.st_size);
}

const struct route internal_routes[] = {
    LOCAL("/v1/internal/authority", internal_authority, .secret = true, .id = "get_authority",
          .about = "Between nodes: the authority that this one uses, for a node that missed it.",
          ANSWERS(&trust_shape)),
    ACT("POST", "/v1/internal/authority", flow_act, .act = SERVICE_OFFER, .secret = true,
        .id = "offer_authority", .about = "Between nodes: an authority that may be committed soon.",
        .body = &offer_schema, ANSWERS(&offered_shape),
        EXAMPLE("{\"authority\": \"-----BEGIN PRIVATE KEY-----\"}")),
    LOCAL("/v1/internal/addresses", internal_addresses, .id = "get_addresses",
          .about = "Between nodes: this node's addresses, and those it uses for other members.",
          ANSWERS(&addresses_shape)),
    ACT("POST", "/v1/internal/echo", internal_echo, .by_node = true, .id = "echo",
        .about = "Between nodes: returns its body, to check the path.", .body = &echo_schema,
        ANSWERS(&echo_schema), EXAMPLE("{\"padding\": \"x\"}")),
    ACT("POST", SCRUB_REPORT_PATH, flow_act, .act = SERVICE_SCRUB_REPORT, .by_node = true,
        .id = "exchange_scrub_reports",
        .about = "Between nodes: compares the hashes of their states, and tells of damage.",
        .body = &scrub_report_schema, ANSWERS(&scrub_report_schema),
        EXAMPLE("{\"node_id\": \"0123456789abcdef\"}")),
    ACT("POST", "/v1/internal/checkpoints", internal_checkpoint, .id = "make_checkpoint",
        .about = "Between nodes: a copy of the state for one that is far behind; `again`: an earlier one, if "
                 "it is still there.",
        .query = "again despite_dispute", ANSWERS(&checkpoint_shape), .location = ""),
    ACT("GET", "/v1/internal/checkpoints/{checkpoint_id}/files/{file}", internal_checkpoint_file,
        .id = "get_checkpoint_file", .about = "Between nodes: one file of a checkpoint; supports ranges.",
        .content = "application/octet-stream"),
    {0},
};

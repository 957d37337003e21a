/* Invitations: a new node trades one for the cluster's authority; an admin ends them all. */
#include <jansson.h>
#include <string.h>

#include "base/crypto/authority.h"
#include "base/hash.h"
#include "base/logger.h"
#include "base/schema/shape.h"
#include "fsm/access/invitation.h"
#include "fsm/result.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"

/* Fuzzed by: route */

struct trust_body {
    const char *invitation;
};
static const struct field trust_fields[] = {
    ROW(trust_body, invitation, FIELD_TEXT, .required = true, .max = AUTHORITY_PERMIT_BYTES),
};
static const struct schema trust_schema = SCHEMA("trust", struct trust_body, trust_fields);

static const struct field invitations_fields[] = {
    SHAPE_YES_NO("counted", .help = "an invitation serves only as many nodes as it says; from level 3 on"),
    SHAPE_SERIES,
};
static const struct schema invitations_shape = SHAPE("invitations", invitations_fields);

/* A node that has no state yet doesn't know its cluster's level. */
static bool is_uncounted(struct view *view)
{
    const struct store_meta *meta = reader_meta(view_reader(view));
    return meta->level < LEVEL_3 && meta->member_count > 0;
}

static enum error_code invitations_get(struct request *request, struct view *view, json_t **out,
                                       struct error *error)
{
    (void)request, (void)error;
    *out = json_pack("{s:b, s:I}", "counted", (int)!is_uncounted(view), "series",
                     (json_int_t)invitation_series(view_reader(view)));
    return ERROR_OK;
}

/* --- using one --- */

static void give_authority(struct request *request)
{
    const struct invitation_use *use = request->parsed;
    struct bytes pem;
    bytes_init(&pem, 0);
    authority_write(server_authority(request->server), &pem);
    log_info("http", "the authority was given to an invited node", "invited_by=%s", use->terms.inviter);
    answer_json(request, 200, json_pack("{s:s%}", "authority", pem.data, pem.length));
    bytes_forget(&pem);
}

static void refuse_invitation(struct request *request, const struct error *why)
{
    char quoted[2 * ERROR_MESSAGE_BYTES];
    log_warn("http", "an invitation was refused", "why=%s",
             logger_quote(why->message, quoted, sizeof quoted));
    problem_error(request, why);
}

static void answer_use(struct request *request)
{
    const struct outcome *outcome = &request->outcome;
    if (outcome->error != ERROR_OK)
        problem_answer(
            request, 503, "unavailable",
            "the cluster needs a leader to put the invitation's use on record; repeat this when it "
            "has one (%s)",
            outcome->message);
    else if (outcome->code == RESULT_OK || outcome->code == RESULT_LEVEL_NOT_REACHED)
        give_authority(request);
    else
        flow_change_answer(request);
}

static void propose_use(struct request *request, const struct invitation_use *use)
{
    struct error error = {0};
    if (command_encode(&invitation_use_command, "", "system", service_wall_ms(request->service), use,
                       &request->command, &error) == ERROR_OK)
        request_change(request, bytes_span(&request->command), answer_use);
    else
        problem_error(request, &error);
}

static struct span digest_of(struct request *request, const char *text)
{
    uint8_t *digest = arena_new(&request->arena, DIGEST_BYTES);
    hash_once(text, strlen(text), digest);
    return span_of(digest, DIGEST_BYTES);
}

static const struct invitation_use *read_use(struct request *request, const char *invitation,
                                             const char *holder)
{
    struct invitation_use *use = arena_new(&request->arena, sizeof *use);
    const char *key = request_header(request, INVITATION_KEY_HEADER);
    char random[33];
    random_id(random); /* an earlier release shows no key, and is another node each time */
    *use = (struct invitation_use){.digest = digest_of(request, invitation),
                                   .key = digest_of(request, key != NULL && key[0] ? key : random),
                                   .node = request->principal,
                                   .terms = invitation_terms_read(invitation, holder, &request->arena)};
    return use;
}

/* Whoever comes may ask, since a new node has nothing but its invitation. One that is spent doesn't reach the log. */
static void internal_trust(struct request *request)
{
    const struct authority *authority = server_authority(request->server);
    const struct trust_body *body = body_take(request, &trust_schema);
    char holder[AUTHORITY_PERMIT_BYTES];
    struct error error = {0};
    struct view *view = NULL;
    if (body == NULL)
        return;
    if (authority == NULL) {
        problem_answer(request, 409, "conflict",
                       "this cluster has no authority: its nodes run with `security: off`");
        return;
    }
    if (authority_admit(authority, PERMIT_JOIN, body->invitation, service_wall_ms(request->service) / 1000,
                        holder, &error) != ERROR_OK ||
        service_view(request->service, &view, &error) != ERROR_OK) {
        refuse_invitation(request, &error);
        return;
    }
    const struct invitation_use *use = request->parsed = read_use(request, body->invitation, holder);
    const bool uncounted = is_uncounted(view);
    const char *spent = invitation_spent(view_reader(view), use, &request->arena);
    service_view_close(request->service, view);
    if (spent != NULL) {
        (void)error_set(&error, ERROR_DENIED, "%s", spent);
        refuse_invitation(request, &error);
    } else if (uncounted) {
        give_authority(request);
    } else {
        propose_use(request, use);
    }
}

const struct route invitations_routes[] = {
    READ("/v1/invitations", invitations_get, NULL, .id = "get_invitations",
         .about = "What `autonomyd invite` needs to create an invitation.", ANSWERS(&invitations_shape)),
    CHANGE("DELETE", "/v1/invitations", &invitation_end_all_command, .query = "reason",
           .prepare = proof_check, .id = "end_invitations",
           .about = "Revokes all invitations created so far.",
           EXAMPLE("{\"reason\": \"one was pasted into a chat\"}")),
    ACT("POST", "/v1/internal/trust", internal_trust, .open = true, .secret = true, .id = "get_trust",
        .about = "For a new node: the cluster's authority, in exchange for an invitation (autonomyd invite).",
        .body = &trust_schema, ANSWERS(&trust_shape),
        EXAMPLE("{\"invitation\": \"join-1800000000-n1-0123456789abcdef\"}")),
    {0},
};

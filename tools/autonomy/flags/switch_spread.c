/* Takes a local activation to every member, because the nodes may be cut off from each other.
 *
 * Each is first asked for its status. So the activation never lands in another cluster, and doesn't wait at a frozen node, which
 * might read it after the reset. The request id makes all copies one activation. */
#include "tools/autonomy/flags/switch_spread.h"

#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/transfer.h"

#define STATUS_PATH "/v1/ha/status"

struct spreading {
    struct cli *cli;
    const struct spread_request *request;
    const json_t *status;
    struct transfer transfers[NODES_MAX + 1];
    const json_t *members[NODES_MAX + 1]; /* NULL: the URL that has answered, which is no member's */
    uint32_t count;
    bool has_stranger_obeyed;
};

static bool has_same(const json_t *one, const json_t *other, const char *name)
{
    return json_equal(json_object_get(one, name), json_object_get(other, name));
}

static void send_request(struct spreading *self, struct transfer *transfer, const char *url,
                         bool is_activation)
{
    *transfer = (struct transfer){.url = url,
                                  .method = is_activation ? "POST" : "GET",
                                  .path = is_activation ? self->request->path : STATUS_PATH,
                                  .body = is_activation ? self->request->body : NULL,
                                  .timeout_ms = self->request->timeout_ms};
    transfer_begin(transfer, self->cli->client);
}

/* The URL that has answered may be a load balancer's, and the only one that this machine reaches. */
static void ask_members(struct spreading *self, struct spread *out)
{
    const json_t *members = json_object_get(self->status, "members");
    const char *first = self->cli->client->answered_url;
    const json_t *first_member = NULL;
    for (size_t i = 0; i < json_array_size(members) && i < NODES_MAX; i++) {
        const json_t *member = json_array_get(members, i);
        const char *url = json_string_value(json_object_get(member, "url"));
        out->voters += member_is(self->cli, member, "role", "voter");
        if (text_given(url) && strcmp(url, first) == 0) {
            first_member = member;
        } else if (text_given(url)) {
            self->members[self->count] = member;
            send_request(self, &self->transfers[self->count++], url, false);
        }
    }
    out->missing = self->count;
    if (self->request->has_begun)
        return;
    out->missing += first_member != NULL;
    self->members[self->count] = first_member;
    send_request(self, &self->transfers[self->count++], first, true);
}

static void count_answer(struct spreading *self, const struct transfer *ended, struct spread *out)
{
    const json_t *member = self->members[ended - self->transfers];
    out->is_stored |= ended->answer.exit == CLI_DONE;
    out->is_unknown |= ended->kind >= ATTEMPT_CLOSED;
    if (ended->answer.exit != CLI_DONE && strcmp(ended->answer.code, CODE_NOT_STORED) != 0)
        return;
    self->has_stranger_obeyed |= member == NULL;
    if (member == NULL)
        return;
    out->missing--;
    out->obeying_voters += member_is(self->cli, member, "role", "voter");
    json_array_append_new(out->obeying, json_string(member_text(self->cli, member, "name")));
}

struct spread switch_spread(struct cli *cli, const struct spread_request *request)
{
    struct cluster_client *client = cli->client;
    const uint64_t began_ms = clock_monotonic_ms();
    struct spread out = {.obeying = json_array()};
    struct cluster_answer status;
    cluster_client_send_to(client, client->answered_url, "GET", STATUS_PATH, NULL, request->timeout_ms,
                           &status);
    struct spreading self = {.cli = cli, .request = request, .status = status.json};
    ask_members(&self, &out);
    for (struct transfer *ended;
         (ended = transfer_wait(client, self.transfers, self.count, began_ms, UINT64_MAX));) {
        transfer_end(ended);
        const bool is_ours = ended->body == NULL && has_same(ended->answer.json, status.json, "cluster_id");
        if (ended->body != NULL)
            count_answer(&self, ended, &out);
        cluster_answer_done(&ended->answer);
        if (is_ours)
            send_request(&self, ended, ended->url, true);
    }
    for (uint32_t i = 0; i < self.count; i++) { /* after an interrupt */
        if (self.transfers[i].curl != NULL)
            transfer_end(&self.transfers[i]);
        cluster_answer_done(&self.transfers[i].answer);
    }
    if (self.has_stranger_obeyed && json_array_size(out.obeying) == 0)
        json_array_append_new(out.obeying, json_sprintf("the node at %s", client->answered_url));
    out.missing += status.exit != CLI_DONE;
    cluster_answer_done(&status);
    return out;
}

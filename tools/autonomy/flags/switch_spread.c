/* Repeats `kill-switch activate --local` at the other members, because the node that took it may be cut off from them.
 *
 * Each is first asked for its status. So the activation never lands in another cluster, and doesn't wait at a frozen node, which
 * might read it after the reset. The request id makes all copies one activation. */
#include <jansson.h>
#include <string.h>

#include "base/clock.h"
#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/transfer.h"
#include "tools/autonomy/flags/reach.h"

#define STATUS_PATH "/v1/ha/status"
#define ASK_MAX_MS  3000u

static bool has_same(const json_t *one, const json_t *other, const char *name)
{
    return json_equal(json_object_get(one, name), json_object_get(other, name));
}

static uint32_t ask_members(struct cli *cli, const json_t *status, uint64_t timeout_ms,
                            struct transfer out[NODES_MAX])
{
    const json_t *members = json_object_get(status, "members");
    uint32_t count = 0;
    for (size_t i = 0; i < json_array_size(members) && count < NODES_MAX; i++) {
        const char *url = json_string_value(json_object_get(json_array_get(members, i), "url"));
        if (!text_given(url) || strcmp(url, cli->client->answered_url) == 0)
            continue;
        out[count] =
            (struct transfer){.url = url, .method = "GET", .path = STATUS_PATH, .timeout_ms = timeout_ms};
        transfer_begin(&out[count++], cli->client);
    }
    return count;
}

bool reach_spread_switch(struct cli *cli, const char *path, const char *body)
{
    struct cluster_client *client = cli->client;
    const uint64_t began_ms = clock_monotonic_ms(),
                   timeout_ms = client->timeout_ms < ASK_MAX_MS ? client->timeout_ms : ASK_MAX_MS;
    struct transfer transfers[NODES_MAX], *ended;
    struct cluster_answer status;
    cluster_client_send_to(client, client->answered_url, "GET", STATUS_PATH, NULL, timeout_ms, &status);
    const uint32_t count = ask_members(cli, status.json, timeout_ms, transfers);
    uint32_t obeying = 0;
    while ((ended = transfer_wait(client, transfers, count, began_ms, UINT64_MAX)) != NULL) {
        transfer_end(ended);
        const bool is_ours = ended->body == NULL && has_same(ended->answer.json, status.json, "cluster_id");
        obeying += ended->body != NULL &&
                   (ended->answer.exit == CLI_DONE || strcmp(ended->answer.code, CODE_NOT_STORED) == 0);
        cluster_answer_done(&ended->answer);
        if (!is_ours)
            continue;
        *ended = (struct transfer){
            .url = ended->url, .method = "POST", .path = path, .body = body, .timeout_ms = timeout_ms};
        transfer_begin(ended, client);
    }
    for (uint32_t i = 0; i < count; i++) { /* after an interrupt */
        if (transfers[i].curl != NULL)
            transfer_end(&transfers[i]);
        cluster_answer_done(&transfers[i].answer);
    }
    const bool has_reached_all = status.exit == CLI_DONE && obeying == count;
    cluster_answer_done(&status);
    return has_reached_all;
}

#include "tools/autonomy/flags/reach.h"

#include <jansson.h>
#include <string.h>

#include "tools/autonomy/cli/output.h"
#include "tools/autonomy/client/cluster_client.h"

#define ASK_MS          1000u /* for one node */
#define BALANCER_ROUNDS 4u    /* tries for each member */

/* Every switch lists the same hosts, and this one can't be deleted. */
#define HOSTS_PATH "/v1/kill-switches/DISABLE_NEW/reach"

/* The URL that was named, unless it is a member's own. */
static const char *balancer_url(struct cli *cli, const json_t *members)
{
    const char *named = cli_client(cli)->urls[0].url;
    json_t *member;
    size_t i;
    json_array_foreach(members, i, member)
    {
        const char *url = json_string_value(json_object_get(member, "url"));
        if (url != NULL && strcmp(url, named) == 0)
            return NULL;
    }
    return named;
}

/* A load balancer may be the only way to the members: it is asked until this one answers. @return NULL: it didn't */
static json_t *ask_balancer(struct cli *cli, const json_t *members, const json_t *member, const char *path)
{
    const char *url = balancer_url(cli, members);
    json_t *row = NULL;
    bool answers = url != NULL;
    for (size_t i = 0; answers && row == NULL && i < BALANCER_ROUNDS * json_array_size(members); i++) {
        struct cluster_answer answer;
        cluster_client_done(cli_client(cli)); /* a connection that is kept may always lead to the same node */
        cluster_client_send_to(cli_client(cli), url, "GET", path, NULL, ASK_MS, &answer);
        answers = answer.status != 0;
        if (answer.exit == CLI_DONE &&
            json_equal(json_object_get(answer.json, "node"), json_object_get(member, "name")))
            row = json_incref(answer.json);
        cluster_answer_done(&answer);
    }
    return row;
}

json_t *reach_ask_member(struct cli *cli, const json_t *members, const json_t *member, const char *path)
{
    struct cluster_answer answer;
    const char *url = json_string_value(json_object_get(member, "url"));
    cluster_client_send_to(cli_client(cli), url != NULL ? url : "", "GET", path, NULL, ASK_MS, &answer);
    json_t *row = answer.exit == CLI_DONE ? json_incref(answer.json)
                  : answer.status == 0    ? ask_balancer(cli, members, member, path)
                                          : NULL;
    if (row == NULL)
        row = json_pack("{s:s}", "problem", answer.message);
    json_object_set(row, "node", json_object_get(member, "name"));
    cluster_answer_done(&answer);
    return row;
}

const char *reach_explain_absence(struct cli *cli, const json_t *members, const char *host_id)
{
    const char *path = arena_printf(&cli->arena, HOSTS_PATH "?host=%s", cli_escape(cli, host_id));
    const char *text =
        arena_printf(&cli->arena, "no node that answers has heard from host %s lately", host_id);
    for (size_t i = 0; text != NULL && i < json_array_size(members); i++) {
        json_t *row = reach_ask_member(cli, members, json_array_get(members, i), path);
        if (json_integer_value(json_object_get(row, "hosts")) > 0)
            text = NULL;
        else if (json_object_get(row, "problem") != NULL)
            text = arena_printf(&cli->arena, "%s; %s can't tell: %s", text, member_text(cli, row, "node"),
                                member_text(cli, row, "problem"));
        json_decref(row);
    }
    return text;
}

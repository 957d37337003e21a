/* What other nodes answer to this one, and a note that it left for itself. The first byte chooses:
 *   'f' whether a cluster exists   'j' being let in   'a' what the leader made of a forwarded operation
 *   'm' the manifest of a checkpoint                  'q' the file of quorum losses
 *   'w' why this node is fenced                       'r' how it joins anew
 * A second byte, for the first three, chooses the HTTP status. The linker puts our own client and consensus
 * in between (--wrap): the answer comes from here, and what would be adopted is looked at. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/schema/schema.h"
#include "fuzz/fuzz.h"
#include "node/backup/files.h"
#include "node/client/client.h"
#include "node/membership/bootstrap_check.h"
#include "node/membership/join.h"
#include "node/membership/quorum.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"
#include "node/split_brain/fence.h"
#include "node/split_brain/rejoin.h"
#include "node/state/transfer.h"

#define CLUSTER "0123456789abcdef0123456789abcdef"

static struct client_request asked; /* the last one */
static unsigned asked_count;
static bool adopted;

enum error_code __wrap_client_send(struct client *self, const struct client_request *request,
                                   struct client_call **out, struct error *error);
enum error_code __wrap_client_send(struct client *self, const struct client_request *request,
                                   struct client_call **out, struct error *error)
{
    (void)self, (void)error;
    asked = *request;
    asked_count++;
    *out = (struct client_call *)&asked;
    return ERROR_OK;
}

void __wrap_client_cancel(struct client_call *call);
void __wrap_client_cancel(struct client_call *call)
{
    (void)call;
}

uint64_t __wrap_consensus_node_id(const struct consensus *self);
uint64_t __wrap_consensus_node_id(const struct consensus *self)
{
    (void)self;
    return 1;
}

enum error_code __wrap_consensus_adopt(struct consensus *self, const char *cluster_id, uint64_t generation,
                                       struct error *error);
enum error_code __wrap_consensus_adopt(struct consensus *self, const char *cluster_id, uint64_t generation,
                                       struct error *error)
{
    uint8_t id[(CLUSTER_ID_BYTES - 1) / 2];
    (void)self, (void)error;
    CHECK(hex_decode(cluster_id, id, sizeof id), "it would join cluster %s", cluster_id);
    CHECK(generation <= INT64_MAX, "it would join generation %llu", (unsigned long long)generation);
    adopted = true;
    return ERROR_OK;
}

static uint64_t clock_now(void *context)
{
    (void)context;
    return 100000;
}

static void answer(uint8_t status, struct span body)
{
    static const uint32_t statuses[] = {200, 201, 404, 409, 503, 504};
    const struct client_answer answer = {.status = statuses[status % 6], .body = body};
    CHECK(asked_count == 1, "%u questions", asked_count);
    asked.done(asked.context, &answer);
}

static void on_decided(void *context, bool elsewhere)
{
    *(unsigned *)context += elsewhere ? 1 : 100;
}

static void check_founding(struct service *service, uint8_t status, struct span body)
{
    unsigned decided = 0;
    struct bootstrap_check *founding = bootstrap_check_open(service, on_decided, &decided);
    CHECK(founding && bootstrap_check_asks(founding), "nobody was asked");
    answer(status, body);
    CHECK(decided == 0 || decided == 1 || decided == 100, "decided %u", decided);
    bootstrap_check_close(founding);
}

static void on_joined(void *context)
{
    *(bool *)context = true;
}

static void check_joining(struct service *service, uint8_t status, struct span body)
{
    bool joined = false;
    const char *urls[NODES_MAX];
    adopted = false;
    struct join *joining = join_open(service, on_joined, &joined);
    join_turn(joining);
    answer(status, body);
    CHECK(joined == adopted, "joined without a cluster");
    const unsigned count = join_peers(joining, urls, NODES_MAX);
    for (unsigned i = 0; i < count; i++)
        CHECK(urls[i][0] != '\0' && strlen(urls[i]) < ADDRESS_BYTES_MAX, "an impossible peer");
    join_close(joining);
}

static void on_act(void *context, const struct act_answer *answer)
{
    *(unsigned *)context += 1;
    CHECK(json_is_object(answer->json), "an answer that is no object");
}

static void check_act(struct service *service, uint8_t status, struct span body)
{
    static const struct operation_kind kinds[SERVICE_ACT_COUNT] = {
        {.method = "POST", .path = "/v1/ha/failover"}};
    unsigned answers = 0;
    service->operations = operations_open(&service->clock);
    operations_fill(service->operations, kinds);
    struct operation *operation = memory_zero(1, sizeof *operation);
    operation->service = service;
    operation->body = json_object();
    operation->waiter.deadline_ms = clock_now(NULL) + 1000;
    operation->done = on_act;
    operation->context = &answers;
    service->joined = true;
    operation_start(service, operation);
    answer(status, body);
    CHECK(answers <= 1 && (answers == 1) == (operations_count(service->operations) == 0), "answered %u times",
          answers);
    operations_sweep(service, true); /* what waits on is given up at the end */
    CHECK(answers == 1, "answered %u times", answers);
    operations_close(service->operations);
}

static void check_manifest(struct span text)
{
    struct error error = {0};
    json_t *json = NULL, *row;
    size_t i;
    if (json_parse(text, &json, &error) != ERROR_OK)
        return;
    const struct transfer_request request = {.cluster_id = CLUSTER, .generation = 1, .index_min = 10};
    const enum error_code code = transfer_manifest_check(&request, json, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
    } else {
        fuzz_reached("manifest taken");
        json_array_foreach(json_object_get(json, "files"), i, row)
        {
            const char *name = json_string_value(json_object_get(row, "name"));
            CHECK(name_valid(name) && !strchr(name, '/') && name[0] != '.', "%s becomes a file", name);
        }
    }
    json_decref(json);
}

/* A backup's manifest is as it was written, or it is damaged. */
static void check_backup(struct span content)
{
    char path[128];
    struct error error = {0};
    json_t *manifest = NULL;
    snprintf(path, sizeof path, "%s/manifest.json", fuzz_folder());
    FILE *file = fopen(path, "w");
    CHECK(file && fwrite(content.data, 1, content.bytes, file) == content.bytes && fclose(file) == 0, "%s",
          path);
    const enum error_code code = backup_read(fuzz_folder(), &manifest, &error);
    if (code != ERROR_OK)
        check_error(&error, code);
    else
        fuzz_reached("backup taken");
    json_decref(manifest);
}

static void check_quorum(struct service *service, struct span content)
{
    char path[128];
    struct error error = {0};
    snprintf(path, sizeof path, "%s/quorum", fuzz_folder());
    if (content.bytes > DISK_SMALL_BYTES_MAX)
        return;
    CHECK(disk_small_write(path, content, &error) == ERROR_OK, "%s", error.message);
    struct quorum *watch = quorum_open(service);
    quorum_look(watch);
    quorum_close(watch);
}

/* A note in a folder of its own, beside something to archive. */
static void write_note(const char *folder, const char *name, struct span content)
{
    char path[160];
    struct error error = {0};
    CHECK(disk_remove(folder, &error) == ERROR_OK, "%s", error.message);
    CHECK(disk_folder_make(folder, &error) == ERROR_OK, "%s", error.message);
    snprintf(path, sizeof path, "%s/%s", folder, name);
    CHECK(disk_small_write(path, content, &error) == ERROR_OK, "%s", error.message);
    snprintf(path, sizeof path, "%s/mark", folder);
    CHECK(disk_small_write(path, span_text("old"), &error) == ERROR_OK, "%s", error.message);
}

static void check_fence(struct span content)
{
    char folder[128], reason[ERROR_MESSAGE_BYTES];
    struct error error = {0};
    snprintf(folder, sizeof folder, "%s/fenced", fuzz_folder());
    if (content.bytes > DISK_SMALL_BYTES_MAX)
        return;
    write_note(folder, "fence", content);
    CHECK(fence_read(folder, reason, &error) == ERROR_OK, "%s", error.message);
    CHECK(reason[0] != '\0', "a record that can't be read opens the fence");
}

static void check_rejoin(struct span content)
{
    char folder[128], path[160];
    struct error error = {0};
    struct config config = {.data_dir = folder, .bootstrap = true};
    snprintf(folder, sizeof folder, "%s/rejoins", fuzz_folder());
    snprintf(path, sizeof path, "%s/mark", folder);
    if (content.bytes > DISK_SMALL_BYTES_MAX)
        return;
    write_note(folder, "rejoin", content);
    const enum error_code code = rejoin_prepare(&config, &error);
    if (code != ERROR_OK) {
        check_error(&error, code);
        CHECK(disk_exists(path) && config.bootstrap, "refused, and something was done");
    } else {
        CHECK(config.join_count > 0 && !config.bootstrap, "nobody to join");
    }
    for (uint32_t i = 0; i < config.join_count; i++)
        free(config.join[i]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t length)
{
    static struct service service;
    static struct config config;
    if (length < 2 || length > 65536)
        return 0;
    config = (struct config){.name = "n1",
                             .data_dir = (char *)(uintptr_t)fuzz_folder(),
                             .wire_advertise = "h:1",
                             .api_advertise_url = "http://h:2",
                             .join = {"http://h:3"},
                             .join_count = 1};
    memset(&service, 0, sizeof service);
    service.config = &config;
    service.clock = (struct clock){clock_now, clock_now, NULL};
    service.now.node_id = 1;
    service.now.leader_id = 2;
    service.members.count = 1;
    service.members.rows[0].node_id = 2;
    snprintf(service.members.rows[0].url, sizeof service.members.rows[0].url, "http://h:4");
    asked_count = 0;
    const struct span rest = span_of(data + 2, length - 2);
    if (data[0] == 'f')
        check_founding(&service, data[1], rest);
    else if (data[0] == 'j')
        check_joining(&service, data[1], rest);
    else if (data[0] == 'a')
        check_act(&service, data[1], rest);
    else if (data[0] == 'b')
        check_backup(rest);
    else if (data[0] == 'm')
        check_manifest(span_of(data + 1, length - 1));
    else if (data[0] == 'q')
        check_quorum(&service, span_of(data + 1, length - 1));
    else if (data[0] == 'w')
        check_fence(span_of(data + 1, length - 1));
    else if (data[0] == 'r')
        check_rejoin(span_of(data + 1, length - 1));
    return 0;
}

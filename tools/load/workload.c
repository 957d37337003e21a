#include "tools/load/workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "tools/load/fleet.h"
#include "tools/load/zookeeper.h"

#define BODY_BYTES_MAX (WORKLOAD_VALUE_BYTES_MAX * 2 + 1024)

static void frame(const struct workload *self, struct bytes *out, const char *method, const char *path,
                  const struct bytes *body)
{
    bytes_printf(out, "%s %s HTTP/1.1\r\nHost: bench\r\n", method, path);
    if (self->authorization[0] != '\0')
        bytes_printf(out, "Authorization: %s\r\n", self->authorization);
    else
        bytes_append_text(out, "X-Autonomy-Operator: bench@localhost\r\n");
    if (body != NULL) {
        bytes_printf(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n", body->length);
        bytes_append(out, body->data, body->length);
    } else {
        bytes_append_text(out, "\r\n");
    }
    CHECK(!out->overflow, "a request of %zu bytes", out->length);
}

/* Text of exactly `length` bytes that differs from one number to the next. */
static void value(char *text, uint32_t length, uint64_t number)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz012345";
    uint64_t mixed = number * 0x9e3779b97f4a7c15ull;
    for (uint32_t i = 0; i < length; i++) {
        text[i] = letters[mixed & 31u];
        mixed = (mixed >> 5) ^ (mixed << 59) ^ i;
    }
    text[length] = 0;
}

static void flag_define(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64];
    SCOPED_BYTES(body, BODY_BYTES_MAX);
    bytes_append_text(&body, "{\"type\":\"string\",\"default\":\"\",\"reason\":\"load\"}");
    snprintf(path, sizeof path, "/v1/flags/bench-%" PRIu64 "/definition", number % self->keys);
    frame(self, out, "PUT", path, &body);
}

static void flag_set(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64], text[WORKLOAD_VALUE_BYTES_MAX + 1];
    value(text, self->value_bytes, number);
    SCOPED_BYTES(body, BODY_BYTES_MAX);
    bytes_printf(&body, "{\"value\":\"%s\",\"reason\":\"load\"}", text);
    snprintf(path, sizeof path, "/v1/flags/bench-%" PRIu64, number % self->keys);
    frame(self, out, "PUT", path, &body);
}

static void plan_create(const struct workload *self, uint64_t number, struct bytes *out)
{
    SCOPED_BYTES(body, BODY_BYTES_MAX);
    bytes_printf(&body,
                 "{\"plan_id\":\"bench-%s-%" PRIu64
                 "\",\"artifact\":{\"name\":\"bench\",\"version\":\"1.0.%" PRIu64
                 "\"},\"stages\":[{\"stage_id\":\"all\",\"target\":{\"percent\":100}}],\"reason\":\"load\"}",
                 self->run, number, number);
    frame(self, out, "POST", "/v1/rollouts", &body);
}

/* For all hosts, in two steps: each plan of a run takes them to a version of its own. */
static void plan_publish(const struct workload *self, uint64_t number, struct bytes *out)
{
    SCOPED_BYTES(body, BODY_BYTES_MAX);
    bytes_printf(
        &body,
        "{\"plan_id\":\"bench-%s-%" PRIu64 "\",\"artifact\":{\"name\":\"bench\",\"version\":\"1.0.%" PRIu64
        "\"},\"stages\":[{\"stage_id\":\"some\",\"target\":{\"percent\":10}},{\"stage_id\":\"all\"}],"
        "\"reason\":\"load\"}",
        self->run, number, number);
    frame(self, out, "POST", "/v1/rollouts?publish=true", &body);
}

static void flag_read(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64];
    snprintf(path, sizeof path, "/v1/flags/bench-%" PRIu64, number % self->keys);
    frame(self, out, "GET", path, NULL);
}

static void flag_read_stale(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64];
    snprintf(path, sizeof path, "/v1/flags/bench-%" PRIu64 "?consistency=stale", number % self->keys);
    frame(self, out, "GET", path, NULL);
}

static void mixed(const struct workload *self, uint64_t number, struct bytes *out)
{
    uint64_t turn = number % 10;
    uint64_t key = number / 10; /* else each key would only ever see one kind */
    if (turn < 2)
        flag_set(self, key, out);
    else if (turn == 2)
        flag_read_stale(self, key, out);
    else
        flag_read(self, key, out);
}

static void fleet(const struct workload *self, uint64_t number, struct bytes *out)
{
    const enum fleet_turn turn = fleet_turn(self, number);
    if (turn == FLEET_PLAN)
        plan_publish(self, number, out);
    else if (turn == FLEET_CHANGE)
        flag_set(self, number, out);
    else
        fleet_request(self, number, out);
}

/* --- etcd: the protocol buffers of its KV service --- */

enum { KEY = 1, PUT_VALUE = 2, RANGE_SERIALIZABLE = 7, TXN_SUCCESS = 2, OPERATION_PUT = 2 }; /* fields */

static void append_field(struct bytes *out, uint8_t field, struct span content)
{
    uint8_t head[12] = {(uint8_t)(field << 3 | 2)}; /* 2: a length follows, seven bits at a time */
    size_t used = 1, length = content.bytes;
    for (; length > 127; length >>= 7)
        head[used++] = (uint8_t)(length | 128);
    head[used++] = (uint8_t)length;
    bytes_append(out, head, used);
    bytes_append(out, content.data, content.bytes);
}

static void append_flag_key(const struct workload *self, struct bytes *out, uint64_t number)
{
    char key[32];
    snprintf(key, sizeof key, "flag/bench-%" PRIu64, number % self->keys);
    append_field(out, KEY, span_text(key));
}

static void etcd_put(const struct workload *self, uint64_t number, struct bytes *out)
{
    char text[WORKLOAD_VALUE_BYTES_MAX + 1];
    value(text, self->value_bytes, number);
    append_flag_key(self, out, number);
    append_field(out, PUT_VALUE, span_text(text));
}

static void etcd_put_record(const struct workload *self, uint64_t number, struct bytes *out)
{
    char key[64], record[WORKLOAD_RECORD_BYTES + 1];
    snprintf(key, sizeof key, "audit/%s-%" PRIu64, self->run, number);
    value(record, WORKLOAD_RECORD_BYTES, number);
    append_field(out, KEY, span_text(key));
    append_field(out, PUT_VALUE, span_text(record));
}

static void etcd_txn(const struct workload *self, uint64_t number, struct bytes *out)
{
    SCOPED_BYTES(put, BODY_BYTES_MAX);
    SCOPED_BYTES(operation, BODY_BYTES_MAX);
    for (int i = 0; i < 2; i++) {
        bytes_clear(&put);
        bytes_clear(&operation);
        (i == 0 ? etcd_put : etcd_put_record)(self, number, &put);
        append_field(&operation, OPERATION_PUT, bytes_span(&put));
        append_field(out, TXN_SUCCESS, bytes_span(&operation));
    }
}

static void etcd_read(const struct workload *self, uint64_t number, struct bytes *out)
{
    (void)self;
    append_flag_key(self, out, number);
}

static void etcd_read_stale(const struct workload *self, uint64_t number, struct bytes *out)
{
    const uint8_t serializable[] = {RANGE_SERIALIZABLE << 3, true};
    etcd_read(self, number, out);
    bytes_append(out, serializable, sizeof serializable);
}

/* --- ZooKeeper --- */

/* A node can be created only once, so each run has its own. */
struct flag_znode {
    struct znode node;
    char path[64], text[WORKLOAD_VALUE_BYTES_MAX + 1];
};

static void znode_path(const struct workload *self, uint64_t number, char out[64])
{
    snprintf(out, 64, "/flag-%s-%" PRIu64, self->run, number % self->keys);
}

static const struct znode *znode_fill(const struct workload *self, uint64_t number, struct flag_znode *out)
{
    znode_path(self, number, out->path);
    value(out->text, self->value_bytes, number);
    out->node = (struct znode){out->path, out->text};
    return &out->node;
}

static void znode_create(const struct workload *self, uint64_t number, struct bytes *out)
{
    struct flag_znode flag;
    zookeeper_create(znode_fill(self, number, &flag), out);
}

static void znode_put(const struct workload *self, uint64_t number, struct bytes *out)
{
    struct flag_znode flag;
    zookeeper_set(znode_fill(self, number, &flag), out);
}

static void znode_txn(const struct workload *self, uint64_t number, struct bytes *out)
{
    struct flag_znode flag;
    char path[64], record[WORKLOAD_RECORD_BYTES + 1];
    snprintf(path, sizeof path, "/audit-%s-%" PRIu64, self->run, number);
    value(record, WORKLOAD_RECORD_BYTES, number);
    zookeeper_set_and_create(znode_fill(self, number, &flag), &(struct znode){path, record}, out);
}

static void znode_read(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64];
    znode_path(self, number, path);
    zookeeper_sync_and_get(path, out);
}

static void znode_read_stale(const struct workload *self, uint64_t number, struct bytes *out)
{
    char path[64];
    znode_path(self, number, path);
    zookeeper_get(path, out);
}

#define ETCD(method) .grpc_method = "/etcdserverpb.KV/" method, .grpc_prepare_method = "/etcdserverpb.KV/Put"
#define ZOOKEEPER    .prepare = {znode_create}, .greet = zookeeper_open_session, .feed = zookeeper_feed

static const struct workload workloads[] = {
    {.name = "flag-set",
     .help = "sets one of the flags",
     .prepare = {flag_define, flag_set},
     .request = flag_set},
    {.name = "plan-create", .help = "creates a plan of one stage, as a draft", .request = plan_create},
    {.name = "read",
     .help = "reads a flag, linearizable",
     .prepare = {flag_define, flag_set},
     .request = flag_read},
    {.name = "stale-read",
     .help = "reads a flag as the asked node has it",
     .prepare = {flag_define, flag_set},
     .request = flag_read_stale},
    {.name = "mixed",
     .help = "of ten requests two set a flag, one reads it stale, seven read it",
     .prepare = {flag_define, flag_set},
     .request = mixed},
    {.name = "fleet",
     .help = "hosts ask in turn what to run, and do it at once (--hosts N, --plan-every T)",
     .prepare = {flag_define},
     .request = fleet,
     .answer = fleet_answer},
    {.name = "etcd-txn",
     .help = "etcd: one transaction of two puts, the second of 300 bytes",
     .request = etcd_txn,
     ETCD("Txn")},
    {.name = "etcd-put", .help = "etcd: one put", .request = etcd_put, ETCD("Put")},
    {.name = "etcd-read",
     .help = "etcd: reads a key, linearizable",
     .prepare = {etcd_put},
     .request = etcd_read,
     ETCD("Range")},
    {.name = "etcd-stale-read",
     .help = "etcd: reads a key, serializable",
     .prepare = {etcd_put},
     .request = etcd_read_stale,
     ETCD("Range")},
    {.name = "zookeeper-txn",
     .help = "ZooKeeper: one multi, which sets a node and creates one of 300 bytes",
     .request = znode_txn,
     ZOOKEEPER},
    {.name = "zookeeper-put", .help = "ZooKeeper: sets a node", .request = znode_put, ZOOKEEPER},
    {.name = "zookeeper-read",
     .help = "ZooKeeper: sync, then reads a node; not linearizable, since sync asks no quorum",
     .request = znode_read,
     ZOOKEEPER},
    {.name = "zookeeper-stale-read",
     .help = "ZooKeeper: reads a node as the asked server has it",
     .request = znode_read_stale,
     ZOOKEEPER},
};

const struct workload *workload_at(uint32_t index)
{
    return index < sizeof workloads / sizeof workloads[0] ? &workloads[index] : NULL;
}

bool workload_find(const char *name, struct workload *out)
{
    const struct workload *row;
    for (uint32_t i = 0; (row = workload_at(i)) != NULL; i++) {
        if (strcmp(row->name, name) == 0) {
            *out = *row;
            out->feed = row->feed ? row->feed : response_feed;
            return true;
        }
    }
    return false;
}

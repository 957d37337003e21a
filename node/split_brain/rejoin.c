#include "node/split_brain/rejoin.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "base/net/refusal.h"
#include "base/schema/schema.h"
#include "node/membership/join.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Fuzzed by: answer */

#define PATH_BYTES 1200u
#define NAMES_MAX  256u        /* moved between two looks */
#define ARCHIVED   "archived-" /* begins the name of every archive */

static void path_in(const char *data_dir, const char *name, char out[PATH_BYTES])
{
    int length = snprintf(out, PATH_BYTES, "%s/%s", data_dir, name);
    CHECK(length > 0 && (unsigned)length < PATH_BYTES, "the configuration bounds data_dir");
}

/* --- the file --- */

static enum error_code plan_write(const char *data_dir, const json_t *plan, struct error *error)
{
    char path[PATH_BYTES];
    char *text = json_dumps(plan, JSON_COMPACT);
    CHECK(text != NULL, "it is made of checked texts");
    path_in(data_dir, "rejoin", path);
    enum error_code code = disk_small_write(path, span_text(text), error);
    free(text);
    return code;
}

/** The name becomes a folder, so nothing but a name is allowed. */
static bool plan_holds(const json_t *plan)
{
    const char *archive = json_string_value(json_object_get(plan, "archive"));
    return archive && name_valid(archive) && strncmp(archive, ARCHIVED, strlen(ARCHIVED)) == 0 &&
           json_string_value(json_array_get(json_object_get(plan, "urls"), 0));
}

/** @param plan  NULL when there is none */
static enum error_code plan_read(const char *data_dir, json_t **plan, struct error *error)
{
    char path[PATH_BYTES];
    struct bytes text;
    *plan = NULL;
    path_in(data_dir, "rejoin", path);
    bytes_init(&text, 0);
    enum error_code code = disk_small_read(path, &text, error);
    if (code == ERROR_OK)
        code = json_parse(bytes_span(&text), plan, error);
    bytes_done(&text);
    if (code == ERROR_NOT_FOUND)
        return ERROR_OK;
    if (code == ERROR_OK && !plan_holds(*plan)) {
        json_decref(*plan);
        *plan = NULL;
        code = error_set(error, ERROR_CORRUPT, "it names no archive, or nobody to join");
    }
    if (code != ERROR_OK)
        error_prefix(error, "%s says how this node joins anew, and can't be read", path);
    return code;
}

enum error_code rejoin_ask(const char *data_dir, const char *cluster_id, const char *const *urls,
                           uint32_t url_count, struct error *error)
{
    char archive[64];
    CHECK(url_count > 0 && url_count <= CONFIG_JOIN_MAX, "%u nodes to ask", url_count);
    snprintf(archive, sizeof archive, ARCHIVED "%llu", (unsigned long long)clock_utc_ms());
    json_t *plan = json_pack("{s:s, s:b, s:s*, s:[]}", "archive", archive, "archived", 0, "cluster_id",
                             cluster_id, "urls");
    for (uint32_t i = 0; i < url_count; i++)
        json_array_append_new(json_object_get(plan, "urls"), json_string(urls[i]));
    enum error_code code = plan_write(data_dir, plan, error);
    json_decref(plan);
    return code;
}

void rejoin_over(const char *data_dir)
{
    char path[PATH_BYTES];
    struct error error = {0};
    path_in(data_dir, "rejoin", path);
    if (disk_remove(path, &error) != ERROR_OK)
        log_warn("join", "can't remove the file", "path=%s error=\"%s\"", path, error.message);
}

/* --- archiving --- */

bool rejoin_replaces(const char *name)
{
    static const char *const names[] = {"log",         "mark",   "audit",    "quorum",  "fence",
                                        "checkpoints", "rejoin", "restored", "node.key"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return strncmp(name, "state.", 6) == 0;
}

struct names {
    uint32_t count;
    char names[NAMES_MAX][256];
};

static void add_name(void *context, const char *name)
{
    struct names *names = context;
    if (rejoin_replaces(name) && strcmp(name, "rejoin") != 0 && names->count < NAMES_MAX)
        snprintf(names->names[names->count++], sizeof names->names[0], "%s", name);
}

/** Moves everything that is the node's own. What an earlier attempt has moved is there already. */
static enum error_code archive(const char *data_dir, const char *name, struct error *error)
{
    char folder[PATH_BYTES], from[PATH_BYTES], to[PATH_BYTES];
    struct names *names = memory_zero(1, sizeof *names);
    path_in(data_dir, name, folder);
    enum error_code code = disk_folder_make(folder, error);
    do { /* all of it: a log that stayed would vote again */
        names->count = 0;
        if (code == ERROR_OK)
            code = disk_list(data_dir, add_name, names, error);
        for (uint32_t i = 0; code == ERROR_OK && i < names->count; i++) {
            path_in(data_dir, names->names[i], from);
            path_in(folder, names->names[i], to);
            code = disk_move(from, to, error);
        }
    } while (code == ERROR_OK && names->count == NAMES_MAX);
    free(names);
    if (code == ERROR_OK)
        log_warn("join", "the old data is archived; this node joins again, under a new id", "archive=%s",
                 folder);
    return code;
}

/** Only the nodes that were noted are asked: a configured one may be on the side that this node has to
 * leave. */
static void use_urls(struct config *config, const json_t *urls)
{
    size_t i;
    const json_t *url;
    for (uint32_t at = 0; at < config->join_count; at++)
        free(config->join[at]);
    config->join_count = 0;
    config->bootstrap = false;
    json_array_foreach(urls, i, url)
    {
        const char *text = json_string_value(url);
        if (text && config->join_count < CONFIG_JOIN_MAX)
            config->join[config->join_count++] = text_copy(text);
    }
    log_info("join", "asking the nodes that this one was told to ask, not those in `join:`",
             "first=%s nodes=%u if_they_moved=\"edit urls in %s/rejoin\"",
             config->join_count > 0 ? config->join[0] : "", (unsigned)config->join_count, config->data_dir);
}

static enum error_code archive_once(const char *data_dir, json_t *plan, struct error *error)
{
    char path[PATH_BYTES];
    struct disk_lock *lock = NULL;
    if (json_is_true(json_object_get(plan, "archived")))
        return ERROR_OK;
    path_in(data_dir, "lock", path);
    enum error_code code = disk_lock_take(path, &lock, error);
    if (code != ERROR_OK)
        return code;
    code = archive(data_dir, json_string_value(json_object_get(plan, "archive")), error);
    json_object_set_new(plan, "archived", json_true());
    if (code == ERROR_OK)
        code = plan_write(data_dir, plan, error);
    disk_lock_release(lock);
    return code;
}

enum error_code rejoin_prepare(struct config *config, struct error *error)
{
    json_t *plan = NULL;
    enum error_code code = plan_read(config->data_dir, &plan, error);
    if (code != ERROR_OK || !plan)
        return code;
    code = archive_once(config->data_dir, plan, error);
    if (code == ERROR_OK)
        use_urls(config, json_object_get(plan, "urls"));
    json_decref(plan);
    return code;
}

enum error_code rejoin_direct(const char *data_dir, struct join *join, struct error *error)
{
    json_t *plan = NULL;
    const enum error_code code = plan_read(data_dir, &plan, error);
    if (plan)
        join_return_to(join, json_string_value(json_object_get(plan, "cluster_id")));
    json_decref(plan);
    return code;
}

/* --- on a node that is told to --- */

void rejoin_run(struct operation *operation)
{
    struct service *self = operation->service;
    struct error error = {0};
    const char *urls[CONFIG_JOIN_MAX];
    const char *cluster_id = json_string_value(json_object_get(operation->body, "cluster_id"));
    uint32_t count = 0;
    size_t i;
    json_t *url;
    json_array_foreach(json_object_get(operation->body, "urls"), i, url)
    {
        if (json_string_value(url) && count < CONFIG_JOIN_MAX)
            urls[count++] = json_string_value(url);
    }
    if (!cluster_id || strcmp(cluster_id, self->now.cluster_id) != 0 ||
        (uint64_t)json_integer_value(json_object_get(operation->body, "node_id")) != self->now.node_id)
        operation_refuse(operation, 409, "conflict", "this is node %016" PRIx64 " of cluster %s",
                         self->now.node_id, self->now.cluster_id);
    else if (leads(self) && self->now.quorum &&
             (uint64_t)json_integer_value(json_object_get(operation->body, "generation")) <=
                 self->now.generation)
        operation_refuse(operation, 409, "member_leads", "%s leads a majority", self->config->name);
    else if (count == 0)
        operation_refuse(operation, 422, "invalid_field", "urls: nobody to join");
    else if (rejoin_ask(self->config->data_dir, cluster_id, urls, count, &error) != ERROR_OK) {
        operation_refuse(operation, refusal_status(REFUSAL_OPERATION, error.code), error_name(error.code),
                         "%s", error.message);
        if (error.code == ERROR_UNKNOWN) /* the start decides now, not a later one */
            self->ends.again(self->ends.context);
    } else {
        operation_answer(operation, 202, json_pack("{s:s}", "node_id", self->config->name));
        self->ends.again(self->ends.context);
    }
}

#include "node/membership/bootstrap_check.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "node/client/canvass.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

#define PAUSE_MS      200u   /* between two rounds */
#define TELL_FIRST_MS 3000u  /* nodes that are started together need no warning */
#define TELL_AGAIN_MS 60000u /* between two lines that say who is waited for */

enum reply {
    REPLY_NONE,       /* silence, or not a node's */
    REPLY_NO_CLUSTER, /* it belongs to none, and founds none */
    REPLY_GIVES_WAY,  /* it founds, too, and has a larger id: it will give way */
    REPLY_GOES_FIRST, /* it founds, too, and has a smaller id */
    REPLY_CLUSTER
};

struct question {
    struct bootstrap_check *founding;
    const char *url;
    enum reply reply;
    char why[ERROR_MESSAGE_BYTES]; /* of REPLY_NONE */
};

struct bootstrap_check {
    struct service *service;
    void (*decided)(void *context, bool elsewhere);
    void *context;
    char id[17];
    struct question questions[CONFIG_JOIN_MAX];
    struct canvass canvass;
    uint32_t count;
    bool over;
    uint64_t next_ms, tell_ms;
};

/* --- the answers --- */

static enum reply read_status(const struct question *question, const json_t *json)
{
    const char *own_id = question->founding->id;
    const char *cluster_id = json_string_value(json_object_get(json, "cluster_id"));
    const char *founding = json_string_value(json_object_get(json, "founding"));
    if (cluster_id && cluster_id[0]) {
        log_warn("join", "the data folder is empty, but a cluster exists: joining it in spite of `bootstrap`",
                 "cluster=%.40s url=%s data_dir=%s", cluster_id, question->url,
                 question->founding->service->config->data_dir);
        return REPLY_CLUSTER;
    }
    if (founding && strcmp(founding, BOOTSTRAP_CHECK_NOBODY) == 0) {
        log_warn("join", "another node is returning to a cluster: joining that in spite of `bootstrap`",
                 "url=%s data_dir=%s", question->url, question->founding->service->config->data_dir);
        return REPLY_CLUSTER;
    }
    if (!founding || strcmp(founding, own_id) == 0) /* this node's own address may stand in `join`, too */
        return json_object_get(json, "cluster_id") ? REPLY_NO_CLUSTER : REPLY_NONE;
    return strcmp(founding, own_id) < 0 ? REPLY_GOES_FIRST : REPLY_GIVES_WAY;
}

/* --- the decision --- */

static void decide(struct bootstrap_check *self, bool elsewhere)
{
    canvass_cancel(&self->canvass);
    self->over = true;
    self->service->founding = false;
    if (elsewhere) /* what somebody confirmed isn't so */
        bootstrap_check_over(self->service->config->data_dir);
    self->decided(self->context, elsewhere);
}

static void confirmation_path(const char *data_dir, char out[PATH_TEXT_BYTES])
{
    path_join(out, data_dir, "found");
}

/** Lists the nodes that keep this one from making a cluster; empty: none does. */
static void list_missing(const struct bootstrap_check *self, char *out, size_t out_bytes)
{
    size_t used = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < self->count && used < out_bytes; i++)
        if (self->questions[i].reply != REPLY_NO_CLUSTER)
            used += (size_t)snprintf(out + used, out_bytes - used, "%s%s", used > 0 ? ", " : "",
                                     self->questions[i].url);
}

static void tell(struct bootstrap_check *self, const char *missing)
{
    const uint64_t now = clock_now_ms(&self->service->clock);
    if (now < self->tell_ms)
        return;
    self->tell_ms = now + TELL_AGAIN_MS;
    for (uint32_t i = 0; i < self->count; i++) {
        char quoted[2 * ERROR_MESSAGE_BYTES];
        if (self->questions[i].reply == REPLY_NONE)
            log_warn("join", "no status from this node", "url=%s why=%s", self->questions[i].url,
                     logger_quote(self->questions[i].why, quoted, sizeof quoted));
    }
    log_warn("join", "waiting to create a cluster until these nodes have said that they belong to none",
             "waits_for=\"%s\" go_on=\"start them, or fix the errors above; if they are gone for good, or "
             "not there yet: autonomyd --found --config FILE\"",
             missing);
}

static void end_round(struct bootstrap_check *self)
{
    char missing[512];
    list_missing(self, missing, sizeof missing);
    const bool confirmed = bootstrap_check_confirmed(self->service->config->data_dir);
    if (missing[0] && !confirmed) {
        tell(self, missing);
        self->next_ms = clock_now_ms(&self->service->clock) + PAUSE_MS;
        return;
    }
    log_info("join", "creating a new cluster", "nodes=%u confirmed=%s", self->count,
             confirmed ? "yes" : "no");
    decide(self, false);
}

static void on_status(void *context, uint32_t place, const struct canvass_answer *answer)
{
    struct bootstrap_check *self = context;
    struct question *question = &self->questions[place];
    question->reply = answer->is_ok && answer->json ? read_status(question, answer->json) : REPLY_NONE;
    if (answer->http->error != ERROR_OK)
        (void)text_print(question->why, sizeof question->why, "%s", answer->why);
    else
        snprintf(question->why, sizeof question->why, "the answer (HTTP %u) isn't a node's status",
                 (unsigned)answer->http->status);
    if (question->reply == REPLY_GOES_FIRST)
        log_info("join", "another node creates the cluster: asking to join it", "url=%s", question->url);
    if (question->reply == REPLY_GOES_FIRST || question->reply == REPLY_CLUSTER)
        decide(self, true);
    else if (canvass_is_over(&self->canvass))
        end_round(self);
}

/* --- the questions --- */

static void ask(struct bootstrap_check *self, uint32_t place)
{
    struct question *question = &self->questions[place];
    struct error error = {0};
    const struct client_request request = {
        .base = question->url, .path = "/v1/ha/status", .timeout_ms = BOOTSTRAP_CHECK_ROUND_MS};
    question->reply = REPLY_NONE;
    if (canvass_ask(&self->canvass, self->service->client, place, &request, &error) == ERROR_OK)
        return;
    (void)text_print(question->why, sizeof question->why, "%s", error.message);
    log_warn("join", "can't ask this node", "url=%s error=\"%s\"", question->url, error.message);
}

void bootstrap_check_turn(struct bootstrap_check *self)
{
    if (!bootstrap_check_asks(self) || !canvass_is_over(&self->canvass) ||
        clock_now_ms(&self->service->clock) < self->next_ms)
        return;
    self->next_ms =
        clock_now_ms(&self->service->clock) + PAUSE_MS; /* for the case that nobody can be asked */
    for (uint32_t i = 0; i < self->count; i++)
        ask(self, i);
}

struct bootstrap_check *bootstrap_check_open(struct service *service,
                                             void (*decided)(void *context, bool elsewhere), void *context)
{
    if (service->config->join_count == 0)
        return NULL;
    struct bootstrap_check *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->decided = decided;
    self->context = context;
    canvass_init(&self->canvass, on_status, self);
    self->tell_ms = clock_now_ms(&service->clock) + TELL_FIRST_MS;
    self->count = service->config->join_count;
    for (uint32_t i = 0; i < self->count; i++)
        self->questions[i] = (struct question){.founding = self, .url = service->config->join[i]};
    snprintf(self->id, sizeof self->id, "%016" PRIx64, consensus_node_id(service->consensus));
    service->founding = true;
    bootstrap_check_turn(self);
    return self;
}

bool bootstrap_check_asks(const struct bootstrap_check *self)
{
    return self && !self->over;
}

void bootstrap_check_close(struct bootstrap_check *self)
{
    if (!self)
        return;
    canvass_cancel(&self->canvass);
    free(self);
}

bool bootstrap_check_confirmed(const char *data_dir)
{
    char path[PATH_TEXT_BYTES];
    confirmation_path(data_dir, path);
    return disk_exists(path);
}

void bootstrap_check_over(const char *data_dir)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    confirmation_path(data_dir, path);
    if (disk_remove(path, &error) != ERROR_OK)
        log_warn("join", "can't remove the confirmation, which would also count for an empty folder later",
                 "error=\"%s\"", error.message);
}

enum error_code bootstrap_check_confirm(const char *data_dir, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    confirmation_path(data_dir, path);
    if (access(data_dir, W_OK | X_OK) != 0 && errno == ENOENT)
        return error_set(error, ERROR_NOT_FOUND, "%s isn't there yet: start the node first, then confirm",
                         data_dir);
    if (access(data_dir, W_OK | X_OK) != 0 && errno == EACCES)
        return error_set(error, ERROR_DENIED, "can't write %s: %s", path, strerror(errno));
    return file_make(path, span_text(""), 0600, true, error);
}

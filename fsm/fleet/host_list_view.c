#include "fsm/fleet/host_list_view.h"

#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/schema/json_find.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/rollout/view/pending.h"

/* --- filters --- */

bool host_filter_labels_valid(const char *labels)
{
    for (const char *pair = labels; pair != NULL; pair = strchr(pair, ',') ? strchr(pair, ',') + 1 : NULL) {
        const char *sign = pair + strcspn(pair, ",=! ");
        /* strchr() also matches the NUL, so an empty value is invalid */
        if (sign == pair || *sign != '=' || strchr(",=~", sign[1]) != NULL)
            return false;
    }
    return true;
}

static bool has_labels(const json_t *host, const char *pairs)
{
    for (const char *at = pairs; *at != '\0'; at += *at == ',') {
        const size_t key_bytes = strcspn(at, "="), value_bytes = strcspn(at, ",") - key_bytes - 1;
        const json_t *value = json_object_getn(json_object_get(host, "labels"), at, key_bytes);
        at += key_bytes + 1;
        if (json_string_length(value) != value_bytes ||
            memcmp(json_string_value(value), at, value_bytes) != 0)
            return false;
        at += value_bytes;
    }
    return true;
}

static bool narrow_host(const struct host_filter *self, json_t *host)
{
    json_t *all = json_object_get(host, "artifacts");
    bool has_it = false;
    for (size_t i = json_array_size(all); i-- > 0;) {
        if (strcmp(json_member_text(json_array_get(all, i), "name"), self->artifact) == 0)
            has_it = true;
        else if (!self->troubled_only) /* the trouble may be with another artifact of the host */
            json_array_remove(all, i);
    }
    return has_it;
}

bool host_filter_apply(const struct host_filter *self, json_t *host, struct arena *arena)
{
    return (self->labels == NULL || has_labels(host, self->labels)) &&
           (self->artifact == NULL || narrow_host(self, host)) &&
           (self->text == NULL || json_contains(host, self->text, arena));
}

/* --- counts --- */

void host_counts_init(struct host_counts *self)
{
    *self = (struct host_counts){
        .artifacts = json_array(), .to_adopt = json_array(), .agents = json_array(), .rows = json_object()};
}

/* @return an empty object for a new key, which the caller fills and lists */
static json_t *find_row(struct host_counts *self, char kind, const char *name, const char *version)
{
    SCOPED_BYTES(key, 0);
    bytes_append(&key, &kind, 1);
    bytes_append(&key, name, strlen(name) + 1);
    bytes_append_text(&key, version);
    json_t *row = json_object_getn(self->rows, (const char *)key.data, key.length);
    if (row == NULL)
        json_object_setn_new_nocheck(self->rows, (const char *)key.data, key.length, row = json_object());
    return row;
}

static void count_in(json_t *row, const char *member)
{
    json_t *count = json_object_get(row, member);
    json_integer_set(count, json_integer_value(count) + 1);
}

static void count_artifact(struct host_counts *self, const json_t *artifact, bool is_silent)
{
    const char *name = json_member_text(artifact, "name"), *state = json_member_text(artifact, "state");
    const char *version = json_string_value(json_object_get(artifact, "version"));
    version = version == NULL ? "none" : version;
    json_t *row = find_row(self, 'a', name, version);
    if (json_object_size(row) == 0) {
        json_object_update_new(row, json_pack("{s:s, s:s, s:i, s:i, s:i, s:i}", "artifact", name, "version",
                                              version, "hosts", 0, "changing", 0, "failed", 0, "silent", 0));
        json_array_append(self->artifacts, row);
    }
    count_in(row, "hosts");
    if (is_silent)
        count_in(row, "silent");
    else if (strcmp(state, "changing") == 0 || strcmp(state, "pending") == 0)
        count_in(row, "changing");
    else if (strcmp(state, "failed") == 0)
        count_in(row, "failed");
}

static void count_unadopted(struct host_counts *self, const char *cluster_id)
{
    json_t *row = find_row(self, 'c', cluster_id, "");
    if (json_object_size(row) == 0) {
        json_object_update_new(row, json_pack("{s:s, s:i}", "cluster_id", cluster_id, "hosts", 0));
        json_array_append(self->to_adopt, row);
    }
    count_in(row, "hosts");
}

static void count_agent(struct host_counts *self, const char *version, bool is_silent)
{
    json_t *row = find_row(self, 'e', "", version);
    if (json_object_size(row) == 0) {
        size_t at = 0;
        while (at < json_array_size(self->agents) &&
               strverscmp(json_member_text(json_array_get(self->agents, at), "version"), version) > 0)
            at++;
        json_object_update_new(row,
                               json_pack("{s:s, s:i, s:i}", "version", version, "hosts", 0, "silent", 0));
        json_array_insert(self->agents, at, row);
    }
    count_in(row, "hosts");
    if (is_silent)
        count_in(row, "silent");
}

void host_counts_add(struct host_counts *self, const json_t *host)
{
    const json_t *artifacts = json_object_get(host, "artifacts");
    const char *agent = json_member_text(host, "agent_version"),
               *followed = json_member_text(host, "follows_cluster");
    const bool is_silent = text_given(json_member_text(host, "silent_since"));
    self->hosts++;
    count_agent(self, text_given(agent) ? agent : "unknown", is_silent);
    if (name_valid(followed)) /* the id goes into a command that people paste */
        count_unadopted(self, followed);
    for (size_t i = 0; i < json_array_size(artifacts); i++)
        count_artifact(self, json_array_get(artifacts, i), is_silent);
}

json_t *host_counts_take(struct host_counts *self, bool is_pending)
{
    json_decref(self->rows);
    return json_pack("{s:I, s:o, s:o, s:b, s:o}", "hosts", (json_int_t)self->hosts, "artifacts",
                     self->artifacts, "to_adopt", self->to_adopt, "pending", is_pending, "agents",
                     self->agents);
}

static const struct field artifact_fields[] = {
    SHAPE_TEXT("artifact"), SHAPE_TEXT("version", .help = "`none` for hosts without a healthy one"),
    SHAPE_COUNT("hosts"),   SHAPE_COUNT("changing"),
    SHAPE_COUNT("failed"),  SHAPE_COUNT("silent"),
};
static const struct schema artifact_shape = SHAPE("fleet version row", artifact_fields);

static const struct field unadopted_fields[] = {SHAPE_TEXT("cluster_id"), SHAPE_COUNT("hosts")};
static const struct schema unadopted_shape = SHAPE("fleet adoption row", unadopted_fields);

static const struct field agent_fields[] = {SHAPE_TEXT("version"), SHAPE_COUNT("hosts"),
                                            SHAPE_COUNT("silent")};
static const struct schema agent_shape = SHAPE("fleet agent row", agent_fields);

static const struct field counts_fields[] = {
    SHAPE_COUNT("hosts"),
    SHAPE_LIST("artifacts", artifact_shape),
    SHAPE_LIST("to_adopt", unadopted_shape, .help = "the other clusters that hosts follow"),
    SHAPE_YES_NO("pending", .help = PENDING_HELP),
    SHAPE_LIST("agents", agent_shape, .help = "newest first"),
    SHAPE_YES_NO("truncated",
                 .help = "counting stopped at 10,000 rows; count the pages of GET /v1/hosts instead"),
};
const struct schema host_counts_shape = SHAPE("fleet status", counts_fields);

#include "node/api/cluster/routes_cluster.h"

#include <stdio.h>
#include <string.h>

#include "fsm/view.h"
#include "node/http/status.h"

#define COPY_OF "copy-of-"

struct cluster_label cluster_shown(const struct service_status *node, const struct cluster_label *label)
{
    char name[NAME_BYTES_MAX + 1] = "";
    struct cluster_label shown = {.colour = LABEL_GREY};
    label_name(label, node->consensus.cluster_id, name);
    if (node->copy) {
        snprintf(shown.name, sizeof shown.name, COPY_OF "%.*s", (int)(sizeof shown.name - sizeof COPY_OF),
                 name);
    } else {
        shown = *label;
        memcpy(shown.name, name, sizeof name);
    }
    return shown;
}

#define CLUSTER(ROW)                                                                                         \
    ROW(TEXT, "name", json_string(shown.name), .help = "made of the cluster's id while none is set")         \
    ROW(WORD, "colour", json_string(label_colour_names[shown.colour]), label_colour_names)                   \
    ROW(TEXT, "url", status_text(shown.url), .help = "where the links in alerts lead", OR_NULL)
static const struct field cluster_fields[] = {CLUSTER(DESCRIBED)};
const struct schema cluster_shape = SHAPE("cluster label", cluster_fields);

static const struct field set_fields[] = {SHAPE_TEXT("name", .help = "null: none is set", OR_NULL),
                                          SHAPE_WORD("colour", label_colour_names),
                                          SHAPE_TEXT("url", OR_NULL)};
const struct schema cluster_set_shape = SHAPE("cluster label set", set_fields);

enum error_code cluster_view(struct request *request, struct view *view, json_t **out, struct error *error)
{
    struct service_status *node = arena_new(&request->arena, sizeof *node);
    const struct cluster_label label = label_read(view_reader(view));
    if (view_result(view, error) != ERROR_OK)
        return error->code;
    service_status(request->service, node);
    const struct cluster_label shown = cluster_shown(node, &label);
    json_t *json = *out = json_object();
    CLUSTER(SHOWN)
    return ERROR_OK;
}

#include "node/fleet/offers_fit.h"

#include <jansson.h>
#include <string.h>

#include "base/crypto/signature.h"
#include "node/fleet/report_fit.h"

bool offer_is_revert(const json_t *offer)
{
    return strcmp(json_string_value(json_object_get(offer, "action")), host_action_names[HOST_REVERT]) == 0;
}

void offers_drop_new(json_t *offers, size_t count_max)
{
    for (size_t i = json_array_size(offers); i-- > 0 && json_array_size(offers) > count_max;)
        if (!offer_is_revert(json_array_get(offers, i)))
            json_array_remove(offers, i);
}

static void cut_member(struct arena *arena, json_t *json, const char *name, size_t bytes_max)
{
    const char *text = json_string_value(json_object_get(json, name));
    report_cut_text(arena, &text, bytes_max);
    if (text != NULL)
        json_object_set_new(json, name, json_string(text));
}

void offers_keep_readable(json_t *offers, struct arena *arena)
{
    json_t *offer;
    size_t i;
    offers_drop_new(offers, AGENT_ARTIFACTS_MAX);
    while (json_array_size(offers) > AGENT_ARTIFACTS_MAX)
        json_array_remove(offers, json_array_size(offers) - 1);
    json_array_foreach(offers, i, offer)
    {
        cut_member(arena, offer, "url", AGENT_URL_BYTES_MAX);
        cut_member(arena, offer, "signature", SIGNATURE_TEXT_BYTES - 1);
    }
}

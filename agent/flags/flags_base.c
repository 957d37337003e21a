#include "agent/flags/flags_base.h"

#include <jansson.h>
#include <string.h>

#include "base/evaluation/flag_difference.h"

void flags_base_keep(struct flags_base *self, struct span text, const char *tag)
{
    flags_base_forget(self);
    bytes_append(&self->text, text.data, text.bytes);
    (void)text_print(self->tag, sizeof self->tag, "%s", tag);
}

void flags_base_forget(struct flags_base *self)
{
    bytes_done(&self->text);
    *self = (struct flags_base){0};
}

void flags_base_report(const struct flags_base *self, json_t *request)
{
    if (self->text.length == 0)
        return;
    json_object_set_new(request, "takes_differences", json_true());
    if (strcmp(self->tag, json_string_value(json_object_get(request, "flags"))) != 0)
        json_object_set_new(request, "flags_base", json_string(self->tag));
}

enum error_code flags_base_expand(struct flags_base *self, json_t *answer, struct error *error)
{
    const json_t *parts = json_object_get(answer, "flags_difference");
    const char *tag = json_string_value(json_object_get(answer, "flags_tag"));
    struct bytes text;
    if (parts == NULL)
        return ERROR_OK;
    if (self->text.length == 0)
        return error_set(error, ERROR_INVALID,
                         "the node sent a flag difference that this host didn't ask for");
    const bool fits =
        flag_difference_apply(bytes_span(&self->text), parts, tag, &text) &&
        json_object_set_new(answer, "flags", json_stringn((const char *)text.data, text.length)) == 0;
    bytes_done(&text);
    if (fits)
        return ERROR_OK;
    flags_base_forget(self);
    return error_set(error, ERROR_CONFLICT, "a flag difference doesn't fit this host's file");
}

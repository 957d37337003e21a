#include "base/httpd/budget.h"

void budget_init(struct budget *self, size_t bytes_max)
{
    *self = (struct budget){.half_bytes_max = bytes_max / 2};
    link_init(&self->light.holdings);
    link_init(&self->heavy.holdings);
}

static struct budget_half *choose_half(struct budget *self, size_t bytes)
{
    return bytes > BUDGET_LIGHT_BYTES_MAX ? &self->heavy : &self->light;
}

void budget_charge(struct budget *self, struct holding *holding, size_t bytes)
{
    struct budget_half *from = choose_half(self, holding->bytes), *to = choose_half(self, bytes);
    from->bytes -= holding->bytes;
    to->bytes += bytes;
    holding->bytes = bytes;
    if (bytes == 0 || from != to)
        link_remove(&holding->link);
    if (bytes > 0 && link_is_empty(&holding->link))
        link_append(&to->holdings, &holding->link);
}

struct holding *budget_find_excess(const struct budget *self)
{
    const struct budget_half *half = self->heavy.bytes > self->half_bytes_max ? &self->heavy : &self->light;
    return (self->heavy.bytes + self->light.bytes) / 2 > self->half_bytes_max
               ? (struct holding *)half->holdings.next
               : NULL;
}

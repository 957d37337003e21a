#include "base/kv/kv_rows.h"

#include <string.h>

int kv_key_compare(struct span a, struct span b)
{
    const size_t common = a.bytes < b.bytes ? a.bytes : b.bytes;
    const int order = common > 0 ? memcmp(a.data, b.data, common) : 0;
    return order != 0 ? order : (a.bytes > b.bytes) - (a.bytes < b.bytes);
}

bool kv_range_has(const struct kv_range *self, struct span key)
{
    return kv_key_compare(key, self->first) >= 0 &&
           (self->limit.bytes == 0 || kv_key_compare(key, self->limit) < 0);
}

/* @return whether the side has a row at hand */
static bool load_side(struct kv_merge_side *side)
{
    if (!side->is_loaded && !side->has_ended) {
        side->is_loaded = side->source->next(side->source, &side->row);
        side->has_ended = !side->is_loaded;
    }
    return side->is_loaded;
}

static bool next_merged(struct kv_rows *rows, struct kv_row *out)
{
    struct kv_merge *self = (struct kv_merge *)rows;
    do {
        const bool has_newer = load_side(&self->newer), has_older = load_side(&self->older);
        if (!has_newer && !has_older)
            return false;
        int order = has_newer ? -1 : 1; /* below 0: the newer side's row comes first */
        if (has_newer && has_older)
            order = self->backwards ? kv_key_compare(self->older.row.key, self->newer.row.key)
                                    : kv_key_compare(self->newer.row.key, self->older.row.key);
        *out = order <= 0 ? self->newer.row : self->older.row;
        self->newer.is_loaded &= order > 0;
        self->older.is_loaded &= order < 0;
    } while (out->is_deleted);
    return true;
}

struct kv_rows *kv_merge_init(struct kv_merge *self, struct kv_rows *newer, struct kv_rows *older,
                              bool backwards)
{
    *self = (struct kv_merge){
        .rows.next = next_merged, .newer.source = newer, .older.source = older, .backwards = backwards};
    return &self->rows;
}

/* A fake of the audit folder (node/audit/mirror.h). It only counts the records, and loses them in a
 * restart, unless the world keeps them. Kept records form one segment in memory, which the node can also
 * read as a file. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"
#include "node/audit/mirror.h"
#include "node/audit/segments.h"

struct mirror {
    uint64_t seq;
    struct bytes text;
    struct line {
        size_t end; /* the line's end, as an offset in `text` */
        uint8_t hash[DIGEST_BYTES];
    } *lines; /* one for each record, starting with record 1 */
};

static struct mirror kept[WORLD_NODES_MAX];

/* @return NULL: no records are kept at this path */
static struct mirror *find_kept(const char *path)
{
    const struct process *node =
        world.keeps_audit && strstr(path, "/audit") != NULL ? process_with(path) : NULL;
    return node != NULL ? &kept[node->number] : NULL;
}

enum error_code mirror_open(const char *folder, uint64_t, struct mirror **out, struct error *)
{
    *out = world.keeps_audit ? find_kept(folder) : memory_zero(1, sizeof **out);
    if ((*out)->lines == NULL)
        bytes_init(&(*out)->text, 0);
    return ERROR_OK;
}

static void keep_record(struct mirror *self, const struct audit_record *record)
{
    REQUIRE(self->seq == 0 ||
                span_equal(record->prev_hash, span_of(self->lines[self->seq - 1].hash, DIGEST_BYTES)),
            "audit", "a record doesn't continue the audit folder");
    schema_to_line(&audit_schema, record, &self->text);
    bytes_append_text(&self->text, "\n");
    self->lines = memory_resize(self->lines, record->seq * sizeof *self->lines);
    self->lines[self->seq].end = self->text.length;
    memcpy(self->lines[self->seq].hash, record->hash.data, DIGEST_BYTES);
}

enum error_code mirror_append(struct mirror *self, const struct audit_record *record, struct error *)
{
    REQUIRE(record->seq <= self->seq + 1, "audit", "the audit folder misses a record");
    if (record->seq > self->seq && world.keeps_audit)
        keep_record(self, record);
    self->seq += record->seq > self->seq;
    return ERROR_OK;
}

enum error_code mirror_flush(struct mirror *, struct error *)
{
    return ERROR_OK;
}

const char *mirror_folder(const struct mirror *)
{
    return "/nonexistent/audit";
}

uint64_t mirror_seq(const struct mirror *self)
{
    return self->seq;
}

void mirror_close(struct mirror *self)
{
    if (!world.keeps_audit)
        free(self);
}

void fake_audit_cut(const struct process *node, uint64_t records)
{
    struct mirror *self = &kept[node->number];
    self->seq -= records < self->seq ? records : self->seq;
    self->text.length = self->seq > 0 ? self->lines[self->seq - 1].end : 0;
}

WRAP(segments_list, enum error_code, const char *folder, uint64_t **out, size_t *count, struct error *error)
{
    const struct mirror *self = find_kept(folder);
    if (self == NULL || self->seq == 0)
        return REAL(segments_list)(folder, out, count, error);
    *out = memory_new(sizeof **out);
    **out = *count = 1;
    return ERROR_OK;
}

WRAP(fopen, FILE *, const char *restrict path, const char *restrict mode)
{
    const struct mirror *self = find_kept(path);
    return self != NULL ? fmemopen(self->text.data, self->text.length, "r") : REAL(fopen)(path, mode);
}

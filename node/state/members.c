#include "node/state/members.h"

#include <stdio.h>
#include <string.h>

#include "base/logger.h"
#include "fsm/view.h"
#include "node/state/state.h"

#define ROWS_MAX    (sizeof((struct members *)0)->rows / sizeof((struct members *)0)->rows[0])
#define ARENA_BYTES (16u << 20)

static void copy_text(char *out, size_t out_bytes, const char *text)
{
    snprintf(out, out_bytes, "%s", text ? text : "");
}

static void keep(struct members *self, const struct member_info *member)
{
    if (self->count == ROWS_MAX)
        return;
    struct member_row *row = &self->rows[self->count++];
    row->node_id = member->node_id;
    row->role = member->role;
    row->level = member->level;
    row->removed = member->removed;
    row->stays_standby = member->stays_standby;
    row->lost = member->lost;
    row->has_key = member->key.bytes == DIGEST_BYTES;
    memset(row->key, 0, sizeof row->key);
    if (row->has_key)
        memcpy(row->key, member->key.data, DIGEST_BYTES);
    copy_text(row->name, sizeof row->name, member->name);
    copy_text(row->url, sizeof row->url, member->url);
    copy_text(row->browser_url, sizeof row->browser_url, member->browser_url);
    copy_text(row->address, sizeof row->address, member->address);
    copy_text(row->version, sizeof row->version, member->version);
}

void members_read(struct members *self, struct state *state)
{
    struct view *view = state_view(state);
    struct member_info *members = NULL;
    struct error error = {0};
    uint32_t count = 0;
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct cluster_label label = label_read(view_reader(view));
    self->is_current = view_member_list(view, &arena, &members, &count, &error) == ERROR_OK;
    if (self->is_current) {
        self->label = label;
        self->count = 0;
        for (int removed = 0; removed <= 1; removed++)
            for (uint32_t i = 0; i < count; i++)
                if (members[i].removed == (removed == 1))
                    keep(self, &members[i]);
    } else {
        log_warn("status", "members can't be read", "error=\"%s\"", error.message);
    }
    self->index = view_index(view); /* the same state would say the same again */
    state_view_close(state, view);
}

void members_note_applied(struct members *self, uint64_t index, bool may_differ)
{
    self->is_current = self->is_current && !may_differ;
    if (self->is_current)
        self->index = index;
}

const struct member_row *members_find(const struct members *self, uint64_t node_id)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (self->rows[i].node_id == node_id)
            return &self->rows[i];
    return NULL;
}

const struct member_row *members_next(const struct members *self, const struct member_row *row)
{
    row = row ? row + 1 : self->rows;
    while (row < self->rows + self->count && row->removed)
        row++;
    return row < self->rows + self->count ? row : NULL;
}

const struct member_row *members_named(const struct members *self, const char *name)
{
    const struct member_row *row = NULL;
    while ((row = members_next(self, row)) && strcmp(row->name, name) != 0)
        continue;
    return row;
}

bool members_support(const struct members *self, uint32_t level)
{
    for (const struct member_row *row = NULL; (row = members_next(self, row));)
        if (row->level < level)
            return false;
    return true;
}

#include "node/retired/urls.h"

#include <inttypes.h>
#include <jansson.h>

#include "base/amount.h"
#include "base/disk/path.h"
#include "consensus/consensus.h"
#include "fsm/cluster/leadership.h"
#include "fsm/commands.h"

/* Not fuzzed. Input: the node's own log, read by the decoder of commands */

#define ARENA_BYTES (16u << 20)
#define KEY_BYTES   17u

static const char *name_key(uint64_t node_id, char out[KEY_BYTES])
{
    (void)text_print(out, KEY_BYTES, "%016" PRIx64, node_id);
    return out;
}

static enum error_code note_entry(void *context, const struct entry *entry, struct error *)
{
    struct logged_urls *self = context;
    char key[KEY_BYTES];
    struct command command;
    self->read_index = entry->index;
    SCOPED_ARENA(arena, ARENA_BYTES);
    if (entry->type == ENTRY_COMMAND && command_decode(entry->data, &arena, &command, NULL) == ERROR_OK &&
        command.type == &member_add_command) {
        const struct member_add *member = command.body;
        if (text_given(member->url))
            json_object_set_new(self->by_node, name_key(member->node_id, key), json_string(member->url));
    }
    return ERROR_OK;
}

void urls_read(struct logged_urls *self, const char *data_dir, uint64_t after_index)
{
    char log[PATH_TEXT_BYTES], state_folder[NAME_BYTES_MAX];
    if (self->by_node == NULL)
        self->by_node = json_object();
    path_join(log, data_dir, "log");
    (void)!consensus_look(log, state_folder, amount_max(self->read_index, after_index) + 1, note_entry, self,
                          &(struct error){0});
}

const char *urls_find(const struct logged_urls *self, uint64_t node_id)
{
    char key[KEY_BYTES];
    return json_string_value(json_object_get(self->by_node, name_key(node_id, key)));
}

void urls_done(struct logged_urls *self)
{
    json_decref(self->by_node);
    *self = (struct logged_urls){0};
}

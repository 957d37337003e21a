/* Previews of kill switches and flags. A switch is on or off; of its flags a sentence only says which value they get. */
#include <inttypes.h>
#include <string.h>

#include "fsm/environment.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/preview/preview_internal.h"
#include "fsm/rollout/commands/flag_release.h"

/* --- kill switches --- */

/* Not by their number where that would change with each new flag. */
static const char *flags_in_words(struct arena *arena, const struct kill_switch *self)
{
    if (self->all)
        return "every flag";
    if (text_given(self->prefix))
        return arena_printf(arena, "every flag that begins with \"%s\"", self->prefix);
    return arena_printf(arena, "the flag%s %s", self->flag_count == 1 ? "" : "s",
                        preview_list(arena, self->flags, self->flag_count, self->flag_count));
}

static void tell_switch(struct telling *self, const char *name)
{
    struct kill_switch before, after;
    struct preview *out = self->out;
    if (!kill_switch_read(self->before, name, self->arena, &before) ||
        !kill_switch_read(self->after, name, self->arena, &after))
        return;
    const char *flags = flags_in_words(self->arena, &after),
               *values = after.flag_count > 1 ? "values" : "value";
    const bool asks = self->command->type == &switch_ask_reset_command;
    if (before.active == after.active && !asks)
        return;
    out->way_back = WAY_BACK_OPEN;
    if (!before.active) {
        out->deed = arena_printf(self->arena, "Turn kill switch %s on", name);
        if (kill_switch_has_flags(&after))
            preview_say(self, "Programs get the safe %s of %s at once, for as long as kill switch %s is on.",
                        values, flags, name);
        preview_say(self, "A reset takes two people.");
    } else if (asks) {
        out->deed = arena_printf(self->arena, "Ask to reset kill switch %s", name);
        preview_say(self,
                    "Kill switch %s stays on until someone else approves the reset, within half an hour.",
                    name);
        if (kill_switch_has_flags(&after))
            preview_say(self, "Then it no longer holds %s at the safe %s.", flags, values);
    } else {
        const bool approves = self->command->type == &switch_approve_reset_command;
        out->deed =
            arena_printf(self->arena, "%s kill switch %s", approves ? "Approve the reset of" : "Reset", name);
        if (kill_switch_has_flags(&after))
            preview_say(self,
                        "Kill switch %s is on. From the reset on, it no longer holds %s at the safe %s.",
                        name, flags, values);
        if (approves)
            preview_say(self, "%s asked for it, and gave the root cause \"%s\".", after.reset_by,
                        after.root_cause);
        if (after.forced)
            preview_say(self, "The reset is forced: health checks are not looked at.");
    }
    if (after.artifact_count > 0)
        preview_say(self, "Releases of %s are frozen while it is on; rollbacks still pass.",
                    preview_list(self->arena, after.artifacts, after.artifact_count, after.artifact_count));
    out->title = arena_printf(self->arena, "%s?", out->deed);
}

void preview_tell_switch(struct telling *self)
{
    tell_switch(self, preview_field(self->command, "name"));
}

/* --- flags --- */

static void tell_undo(struct telling *self, const char *key)
{
    const char *values = flag_undo_foresee(self->before, key, self->arena).values;
    self->out->title = arena_printf(self->arena, "Undo the last change of %s?", key);
    self->out->deed = "Undo it";
    self->out->text = values != NULL ? values : "Nothing changes: there is no change left to undo.";
}

void preview_tell_flag(struct telling *self)
{
    const char *key = environment_name_in_body(self->before, preview_field(self->command, "key"),
                                               self->command->type->schema, self->command->body, self->arena);
    struct flag_evaluation before, after;
    struct preview *out = self->out;
    if (strcmp(key, FLAG_DISABLE_NEW) == 0) { /* setting it activates the switch of that name */
        tell_switch(self, key);
        return;
    }
    if (self->command->type == &flags_undo_command) {
        tell_undo(self, key);
        return;
    }
    if (!flag_evaluate(self->before, key, self->arena, &before) ||
        !flag_evaluate(self->after, key, self->arena, &after))
        return;
    const char *value = flag_value_say(self->arena, after.value);
    out->way_back = WAY_BACK_OPEN;
    const bool is_set = after.flag.value.bytes > 0 && !after.flag.follows;
    out->deed = arena_printf(self->arena, "%s flag %s", is_set ? "Set" : "Unset", key);
    out->title = is_set ? arena_printf(self->arena, "%s to %s?", out->deed,
                                       flag_value_say(self->arena, after.flag.value))
                        : arena_printf(self->arena, "%s?", out->deed);
    if (after.switch_name != NULL)
        preview_say(self, "Kill switch %s is on, so programs get %s until it is reset.", after.switch_name,
                    value);
    else if (span_equal(before.value, after.value))
        preview_say(self, "Its value stays %s.", value);
    else
        preview_say(self, "Its value changes from %s to %s at once.",
                    flag_value_say(self->arena, before.value), value);
    if (after.flag.definition.bytes > 0 && after.switch_name == NULL)
        preview_say(self, "While no value is set, its targeting rules may give some programs another one.");
    const struct environments all = environments_read(self->before, self->arena);
    if (all.count > 0 && environment_suffix(key) == NULL)
        preview_say(self, "This changes %s, and the environments that have no value of their own.",
                    all.names[PRODUCTION]);
}

/* One restart or change of settings for people: its sentence, and the step that follows. */
#include <jansson.h>
#include <string.h>

#include "base/output.h"
#include "fsm/attention/conditions.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan_target.h"

void settings_undo_put(const struct settings_undo *self, json_t *object)
{
    if (self->command == NULL)
        return;
    json_t *labels = json_object();
    for (size_t i = 0; i < self->label_count; i++)
        json_object_set_new(labels, self->labels[i].key, json_string(self->labels[i].value));
    json_object_set_new(object, "undo_settings",
                        json_pack("{s:s, s:o, s:I}", "artifact", self->artifact, "labels", labels, "revision",
                                  (json_int_t)self->revision));
}

static const char *name_restart(const struct restart *self, struct arena *arena)
{
    const struct restart_request *request = &self->request;
    const char *labels = plan_labels_join(request->labels, request->label_count, arena);
    return arena_printf(arena, "The %s of %s%s",
                        request->revision == NULL ? "restart"
                        : request->is_undo        ? "return to the earlier settings"
                                                  : "change of settings",
                        request->artifact,
                        request->host_id != NULL ? arena_printf(arena, " on %s", request->host_id)
                        : labels != NULL         ? arena_printf(arena, " for %s", labels)
                                                 : "");
}

static const char *say_progress(const struct restart *self, struct arena *arena)
{
    const char *hosts = words_count(self->restarted + self->failed.count, "host", arena);
    if (self->is_rolled_back)
        return "has failed, and was rolled back";
    return arena_printf(arena,
                        self->phase == RESTART_RUNNING     ? "is on its way, after %s"
                        : self->phase == RESTART_COMPLETED ? "has reached %s"
                                                           : "has stopped after %s",
                        hosts);
}

/* @return the id of the plan that was rolled back; NULL: this restart doesn't follow a rollback */
static const char *find_rolled_back(const struct restart *self, struct arena *arena)
{
    const size_t head = strlen(RETURN_REASON_HEAD);
    const char *reason = self->request.reason;
    return self->is_automatic && reason != NULL && strncmp(reason, RETURN_REASON_HEAD, head) == 0
               ? arena_text(arena, reason + head, strcspn(reason + head, " "))
               : NULL;
}

void attention_describe_restart(struct view *view, json_t *shown)
{
    const struct reader reader = view_reader(view);
    const struct suspicion which = {.restart = json_string_value(json_object_get(shown, "artifact")),
                                    .restart_id = json_string_value(json_object_get(shown, "restart_id"))};
    struct restart restart;
    SCOPED_ARENA(arena, SETTINGS_ARENA_BYTES);
    if (restart_read_suspect(reader, &which, &arena, &restart)) {
        const struct settings_undo undo = settings_find_undo(view, &which, &arena);
        const char *why = words_sentence(output_remove(restart.why_stopped, &arena), &arena);
        json_object_update_new(shown,
                               json_pack("{s:s, s:s, s:s, s:b}", "subject", name_restart(&restart, &arena),
                                         "text", say_progress(&restart, &arena), "detail",
                                         why != NULL ? why : "", "can_resume", restart_can_resume(&restart)));
        json_object_update_new(shown, json_pack("{s:s*}", "follows", find_rolled_back(&restart, &arena)));
        settings_undo_put(&undo, shown);
        if (restart.is_rolled_back) {
            const struct settings_scope scope = settings_read_scope_of(reader, &restart.request, &arena);
            json_object_set_new(shown, "remedies",
                                json_pack("[s]", settings_spell_correction(&scope, "", &arena)));
        }
    }
}

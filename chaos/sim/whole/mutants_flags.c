/* Plants the bugs of flags that mutants.c lists, and counts the files that nodes build. */
#include "base/evaluation/flag_difference.h"
#include "base/semver.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/fleet.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/flags/staging.h"
#include "fsm/rollout/hosts/hosts.h"
#include "node/flags/evaluator.h"
#include "node/flags/flag_text.h"
#include "node/flags/host_flags.h"

WRAP(flag_text_all, struct flag_text *, struct json_t *flags, const struct flag_snapshot *snapshot)
{
    fleet.files_built++;
    struct flag_text *file = REAL(flag_text_all)(flags, snapshot);
    fleet.file_tags = fleet.file_tags != NULL ? fleet.file_tags : json_object();
    json_object_set_new(fleet.file_tags, file->tag, json_true());
    return file;
}

WRAP(flag_difference_apply, bool, struct span base, const struct json_t *parts, const char *tag,
     struct bytes *out)
{
    return REAL(flag_difference_apply)(base, parts, tag, out) || mutant_is("difference-trusted");
}

WRAP(flags_base_expand, enum error_code, struct flags_base *self, struct json_t *answer, struct error *error)
{
    static struct flags_base copy;
    const char *tag = member_text(answer, "flags_tag");
    EACH_HOST (host)
        if (&host->flags.base == self && tag[0] != '\0' && mutant_is("tag-taken-early"))
            (void)text_print(host->flags.tag, sizeof host->flags.tag, "%s", tag);
    if (!mutant_is("misfit-repeated") || self->text.length == 0)
        return REAL(flags_base_expand)(self, answer, error);
    flags_base_keep(&copy, bytes_span(&self->text), self->tag);
    return REAL(flags_base_expand)(&copy, answer, error);
}

WRAP(flags_base_report, void, const struct flags_base *self, struct json_t *request)
{
    REAL(flags_base_report)(self, request);
    if (mutant_is("base-unnamed"))
        json_object_del(request, "flags_base");
}

WRAP(plan_flags_admits, bool, const struct plan *plan, const struct host *host)
{
    return mutant_is("all-canaries") || REAL(plan_flags_admits)(plan, host);
}

WRAP(staging_begin, void, struct apply *apply, const struct staged_change *change,
     const struct staged_flags *flags)
{
    REAL(staging_begin)(apply, change, flags);
    if (mutant_is("stored-early"))
        staging_complete(apply, change->plan_id, "system", NULL);
}

WRAP(evaluator_file, enum error_code, struct evaluator *self, struct view *view, uint32_t environment,
     struct flag_text **out, struct error *error)
{
    static struct flag_text *last;
    if (mutant_is("environments-mixed") && environment == PRODUCTION)
        environment = 1;
    if (!mutant_is("file-lags"))
        return REAL(evaluator_file)(self, view, environment, out, error);
    if ((last == NULL || world_chance(20)) &&
        REAL(evaluator_file)(self, view, environment, &last, error) != ERROR_OK)
        return error->code;
    flag_text_hold(*out = last);
    return ERROR_OK;
}

WRAP(staging_note_switch, void, struct apply *apply, const struct kill_switch *activated)
{
    if (!mutant_is("switch-survived"))
        REAL(staging_note_switch)(apply, activated);
}

WRAP(staging_supersede, void, struct apply *apply, const char *key, const char *by)
{
    if (!mutant_is("fix-overwritten"))
        REAL(staging_supersede)(apply, key, by);
}

WRAP(semver_meets, bool, const char *version, const char *need)
{
    return mutant_is("needs-ignored") || REAL(semver_meets)(version, need);
}

WRAP(host_flags_compile, struct flag_snapshot *, struct view *view, const struct flag_snapshot *all,
     uint32_t environment, const char *host_id, const char *key)
{
    return mutant_is("host-ignored") ? NULL : REAL(host_flags_compile)(view, all, environment, host_id, key);
}

WRAP(plan_flags_sweep_host, void, struct apply *apply, struct plan *plan, const char *host_id)
{
    if (!mutant_is("seats-stay"))
        REAL(plan_flags_sweep_host)(apply, plan, host_id);
}

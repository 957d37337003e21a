#include "node/backup/secrets.h"

#include "base/crypto/authority_folder.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/kv/kv_purge.h"
#include "fsm/access/issuer.h"
#include "fsm/attention/conditions.h"
#include "fsm/sealed.h"
#include "fsm/trail/alert.h"
#include "fsm/view_unsealer.h"
#include "node/backup/files.h"
#include "node/config.h"
#include "node/requests/internal.h"
#include "node/security/identity.h"

#define MERGED_BYTES_MAX (512ull << 20) /* the first two levels of a store, and a few tables below them */

enum error_code backup_checkpoint(struct service *service, const char *folder, struct error *error)
{
    static const char kinds[] = {ISSUER_KEY_KIND, ALERT_TARGET_KEY_KIND, '\0'};
    struct state_hold *hold = state_hold(service->state);
    struct view *view = view_open(state_held(hold));
    const bool is_sealed =
        config_is_secure(service->config) && reader_meta(view_reader(view))->level >= LEVEL_8;
    view_close(view);
    const enum error_code code = fsm_checkpoint(state_held(hold), folder, error);
    state_release(service->state, hold);
    if (code != ERROR_OK || !is_sealed)
        return code;
    const uint64_t bytes = disk_folder_bytes(folder);
    if (backup_space(folder, bytes < MERGED_BYTES_MAX ? bytes : MERGED_BYTES_MAX, 0, error) != ERROR_OK)
        return error->code;
    return kv_purge(folder, kinds, error);
}

static void add_line(void *context, const struct finding *finding)
{
    bytes_printf(
        context,
        "\n%s can't be decrypted with this authority.key, so %s; autonomy status says how to add it again",
        finding->subject,
        finding->condition == TARGET_IS_UNREADABLE ? "it gets no alerts" : "its logins fail");
}

/* @param has_issuers  the restored cluster gets its issuers from this store */
static void name_unreadable(const char *store, struct unsealer unsealer, bool has_issuers, struct bytes *out)
{
    struct error error = {0};
    struct fsm *fsm = NULL;
    if (fsm_open_read(store, &fsm, &error) != ERROR_OK) {
        bytes_printf(out,
                     "\nCheck autonomy status for alert targets and issuers that can't be decrypted (%s)",
                     error.message);
        return;
    }
    struct view *view = view_open(fsm);
    view_set_unsealer(view, unsealer);
    cluster_find_unreadable_targets(view, add_line, out);
    if (has_issuers)
        cluster_find_unreadable_issuers(view, add_line, out);
    view_close(view);
    fsm_close(fsm);
}

/* A restore keeps the older keys of the current state. @param context  a view of the current state */
static const char *open_as_today(const void *context, struct span older_keys, const char *binding,
                                 struct span sealed, struct arena *arena)
{
    struct view *today = (struct view *)(uintptr_t)context;
    const struct unsealer own = view_unsealer(today);
    const char *value = sealed_open(today, binding, sealed, arena);
    return value != NULL || own.open == NULL ? value
                                             : own.open(own.context, older_keys, binding, sealed, arena);
}

void backup_name_unreadable(struct service *service, const char *backup, struct bytes *out)
{
    char store[PATH_TEXT_BYTES];
    struct view *today = state_view(service->state);
    path_join(store, backup, BACKUP_STATE);
    name_unreadable(store, (struct unsealer){open_as_today, today}, false, out);
    cluster_find_unreadable_issuers(today, add_line, out);
    state_view_close(service->state, today);
}

void backup_name_unreadable_offline(const struct config *config, const char *store, struct bytes *out)
{
    struct authority *authority = NULL;
    struct error ignored = {0};
    if (config_is_secure(config) &&
        authority_load(config->tls_dir, &authority, &ignored) == ERROR_NOT_FOUND &&
        config->tls_authority_key != NULL)
        (void)!authority_load_file(config->tls_authority_key, &authority, &ignored);
    struct authority_office office = {authority};
    name_unreadable(store, (struct unsealer){identity_unseal, &office}, true, out);
    authority_retire(&office);
}

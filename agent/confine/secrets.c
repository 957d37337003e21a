#include "agent/confine/secrets.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/process/exit_code.h"

/* Not in state_dir: root writes through the link, so only root may decide where it leads. */
#define TOKEN_FOLDER    "/var/lib/edged-token"
#define SETTINGS_MEMORY (4u * 1024u * 1024u)

void secrets_each(const struct edge_settings *settings, void (*visit)(void *context, const char *path),
                  void *context)
{
    if (settings->token_file)
        visit(context, settings->token_file);
    for (size_t i = 0; i < settings->relay.peer_count; i++) {
        const struct relay_peer *peer = &settings->relay.peers[i];
        const char *const paths[] = {peer->token_file, peer->password_file, peer->query_file,
                                     peer->headers_file};
        for (size_t j = 0; j < sizeof paths / sizeof paths[0]; j++)
            if (paths[j])
                visit(context, paths[j]);
    }
}

bool secret_can_be_hidden(const char *path)
{
    char real[PATH_MAX];
    return strncmp(realpath(path, real) ? real : path, "/etc/", 5) != 0;
}

static enum error_code move_token(const char *path, struct bytes *text, struct error *error)
{
    char moved[PATH_TEXT_BYTES], fresh[PATH_TEXT_BYTES];
    struct stat status;
    if (secret_can_be_hidden(path) || lstat(path, &status) != 0 || !S_ISREG(status.st_mode) ||
        status.st_uid == 0)
        return ERROR_OK;
    (void)text_print(moved, sizeof moved, TOKEN_FOLDER "/%016" PRIx64, span_hash(span_text(path)));
    (void)text_print(fresh, sizeof fresh, "%s.link", path);
    if (file_read(path, text, error) != ERROR_OK || disk_folder_make(TOKEN_FOLDER, error) != ERROR_OK ||
        file_make(moved, bytes_span(text), 0600, true, error) != ERROR_OK)
        return error->code;
    (void)unlink(fresh);
    if (chmod(TOKEN_FOLDER, 0755) != 0 || chown(moved, status.st_uid, status.st_gid) != 0 ||
        symlink(moved, fresh) != 0)
        return path_error(error, path);
    return rename(fresh, path) == 0 ? disk_sync_parent(path, error) : path_error(error, path);
}

int secrets_hide_token(const char *config)
{
    struct edge_settings settings;
    struct error error = {0}, invalid = {0}; /* the agent reports a fault in its settings */
    SCOPED_ARENA(arena, SETTINGS_MEMORY);
    SCOPED_BYTES(text, 0);
    if (edge_settings_load(config, &arena, &settings, &invalid) == ERROR_OK &&
        (settings.confine || !settings.has_confine) && settings.token_file &&
        move_token(settings.token_file, &text, &error) != ERROR_OK)
        fprintf(stderr, "edged: the token can't be moved out of /etc: %s\n", error.message);
    return error.code == ERROR_OK ? EXIT_CLEAN : EXIT_ENVIRONMENT;
}

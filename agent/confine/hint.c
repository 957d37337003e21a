#include "agent/confine/hint.h"

#include <string.h>
#include <sys/prctl.h>

#include "base/bytes.h"

static bool contains(const char *output, size_t length, const char *words)
{
    return memmem(output, length, words, strlen(words)) != NULL;
}

/* The packaged service forbids new privileges too, whatever edged.yaml says. */
bool hint_blames_sudo(const char *output, size_t length)
{
    return (contains(output, length, "\"no new privileges\" flag") ||
            contains(output, length, "effective uid is not 0")) &&
           prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == 0;
}

void hint_read_output(struct hint *self, struct keeper_log *log, const char *output, size_t length)
{
    static const char line[] = "edged: " HINT_SUDO "\n";
    self->saw_sudo |= hint_blames_sudo(output, length);
    /* The first letter is left out, so that both P and p match. */
    self->saw_refusal |=
        contains(output, length, "ermission denied") || contains(output, length, "peration not permitted");
    if (!self->saw_sudo || self->is_logged ||
        log->in_line) /* a secret that is cut in two couldn't be masked */
        return;
    self->is_logged = true;
    keeper_log_write(log, line, sizeof line - 1);
}

void hint_add_to_reason(const struct hint *self, char *reason, size_t bytes)
{
    const size_t used = strlen(reason);
    if (self->saw_sudo || self->saw_refusal)
        (void)text_print(reason + used, bytes - used, " (%s)",
                         self->saw_sudo ? HINT_SUDO : "it is confined; see confinement.md");
}

#include "tools/autonomy/cli/hidden_line.h"

#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "tools/autonomy/cli/progress.h"

enum cli_exit hidden_line_read(struct cli *cli, FILE *file, const char *what, char *out, size_t bytes)
{
    struct termios before, silent;
    const bool is_typed = file == stdin && isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &before) == 0;
    if (is_typed) {
        interrupt_catch(); /* the terminal has to show again what is typed */
        silent = before;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
        fprintf(cli->err, "%s: ", what);
    }
    const bool has_line = fgets(out, (int)bytes, file) != NULL;
    out[has_line ? strcspn(out, "\r\n") : 0] = '\0';
    if (!is_typed)
        return CLI_DONE;
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    fputc('\n', cli->err);
    return interrupt_release() ? CLI_INTERRUPTED : CLI_DONE;
}

#include "base/process/reaper.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

#define EXIT_BY_SIGNAL 128

static volatile sig_atomic_t has_reaper;

bool reaper_passed_on(const siginfo_t *about)
{
    return has_reaper && about->si_code == SI_USER && about->si_pid == 1;
}

static void reap_children(pid_t program)
{
    int how = 0;
    for (pid_t ended; (ended = waitpid(-1, &how, WNOHANG)) > 0;)
        if (ended == program)
            _exit(WIFEXITED(how) ? WEXITSTATUS(how) : EXIT_BY_SIGNAL + WTERMSIG(how));
}

void reaper_start(void)
{
    sigset_t all, before;
    siginfo_t about;
    if (getpid() != 1)
        return;
    (void)fflush(NULL);
    (void)signal(SIGCHLD, SIG_DFL); /* if it came ignored, the program's end would go unnoticed */
    sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    const pid_t program = fork();
    CHECK(program >= 0, "there is no room for a second process");
    if (program == 0) {
        has_reaper = true;
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        return;
    }
    for (;;) {
        const int number = sigwaitinfo(&all, &about);
        if (number == SIGCHLD)
            reap_children(program);
        else if (number > 0 &&
                 !(number == SIGINT && about.si_code == SI_KERNEL)) /* Ctrl-C has reached both */
            (void)kill(program, number);
    }
}

#include "agent/launch/launched.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/amount.h"
#include "base/archive/agent_copy.h"
#include "base/clock.h"

/* Not fuzzed. Input: what the launcher has sent */

static int launcher = -1;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of `latest` */
static struct launch_news latest;
static uint64_t next_beat_ms;
static bool reports_finished_switch;
static atomic_bool has_contact;

void launched_init(const char *config)
{
    const char *text = getenv(LAUNCH_VARIABLE);
    uint64_t number;
    if (text != NULL && parse_u64(text, INT_MAX, &number) && fcntl((int)number, F_SETFD, FD_CLOEXEC) == 0)
        launcher = (int)number;
    (void)unsetenv(LAUNCH_VARIABLE);
    if (launched_is_on())
        (void)setenv(KEEPER_CONFIG_VARIABLE, config, 1);
}

bool launched_is_on(void)
{
    return launcher >= 0;
}

bool launched_owns(const char *name)
{
    return launched_is_on() && text_same(name, AGENT_COPY_NAME);
}

struct launch_news launched_news(void)
{
    struct launch_news news;
    pthread_mutex_lock(&lock);
    while (launched_is_on() && recv(launcher, &news, sizeof news, MSG_DONTWAIT) == sizeof news)
        latest = news;
    news = latest;
    pthread_mutex_unlock(&lock);
    return news;
}

static void send_word(char word)
{
    (void)send(launcher, &word, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

uint64_t launched_beat(uint64_t wanted_ms)
{
    if (!launched_is_on())
        return wanted_ms;
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= next_beat_ms) {
        send_word(LAUNCH_HEARTBEAT);
        next_beat_ms = now_ms + LAUNCH_HEARTBEAT_MS;
    }
    return amount_min(wanted_ms, next_beat_ms - now_ms);
}

void launched_note_report(const struct unit_report *report)
{
    if (launched_owns(report->name))
        reports_finished_switch =
            !report->is_switching && text_same(report->now.sha256, launched_news().running);
}

void launched_note_answer(void)
{
    has_contact = true;
    if (reports_finished_switch)
        send_word(LAUNCH_ACCEPTED);
}

bool launched_has_contact(void)
{
    return has_contact;
}

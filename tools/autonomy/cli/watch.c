#include "tools/autonomy/cli/watch.h"

#include <jansson.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "tools/autonomy/cli/screen.h"
#include "tools/autonomy/client/cluster_client.h"

#define INTERVAL_MIN_MS 200u
#define INTERVAL_MAX_MS 60000u /* a server waits no longer */
#define LOOK_UP_MS      100u

/* --- what is a change --- */

/* When somebody looked, at which index, and lags in milliseconds: they move while nothing happens. */
static bool only_time(const char *key)
{
    static const char *const keys[] = {"queried_at", "detected_at", "index", "max_write_lag_ms",
                                       "max_replay_lag_ms"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        if (strcmp(keys[i], key) == 0)
            return true;
    return false;
}

static void strip(json_t *json)
{
    const char *key;
    void *next;
    json_t *value;
    size_t i;
    json_array_foreach(json, i, value) strip(value);
    json_object_foreach_safe(json, next, key, value)
    {
        if (only_time(key))
            json_object_del(json, key);
        else
            strip(value);
    }
}

void watch_answer(struct cli *cli, const struct json_t *answer, uint64_t index)
{
    struct watch *self = cli->watch;
    json_t *bare = json_deep_copy(answer);
    strip(bare);
    char *dump = json_dumps(bare, JSON_COMPACT | JSON_ENCODE_ANY);
    CHECK(dump, "a JSON value that can't be written");
    SCOPED_BYTES(text, 0);
    bytes_append(&text, self->digest, sizeof self->digest);
    bytes_append_text(&text, dump);
    hash_once(text.data, text.length, self->digest);
    free(dump);
    json_decref(bare);
    self->answers++;
    if (self->answers == 1)
        self->index = index;
}

/* --- asking --- */

/* A node's own view is answered at once: there is nothing to wait for. */
static bool can_wait(const char *path)
{
    return strncmp(path, "/v1/ha/", 7) != 0 && strncmp(path, "/v1/health", 10) != 0;
}

const char *watch_path(struct cli *cli, const char *path)
{
    struct watch *self = cli->watch;
    struct cluster_client *client = cli->client;
    bool first = !self->asked;
    self->asked = true;
    client->watches = true;
    if (first)
        self->waits = can_wait(path);
    client->timeout_ms = self->timeout_ms;
    if (!first || !self->waits || self->index == 0)
        return path;
    /* Each node's share of the time holds the whole wait. */
    client->timeout_ms = self->timeout_ms + self->interval_ms * client->url_count;
    return arena_printf(&cli->arena, "%s%cindex=%llu&wait=%llums", path, strchr(path, '?') ? '&' : '?',
                        (unsigned long long)self->index, (unsigned long long)self->interval_ms);
}

/* --- one look --- */

struct look {
    enum cli_exit exit;
    char *out, *err; /* owned */
};

static void look_done(struct look *self)
{
    free(self->out);
    free(self->err);
    *self = (struct look){0};
}

static FILE *open_memory(char **text, size_t *length)
{
    FILE *memory = open_memstream(text, length);
    CHECK(memory, "out of memory");
    return memory;
}

enum cli_exit watch_look(struct cli *cli, enum cli_exit (*look)(struct cli *cli))
{
    const struct arena outer = cli->arena;
    arena_init(&cli->arena, CLI_MEMORY_MAX);
    cli->watch->asked = false;
    const enum cli_exit exit = look(cli);
    arena_done(&cli->arena);
    cli->arena = outer;
    return exit;
}

/* Runs the command once, and keeps what it prints. */
static void take_look(struct cli *cli, struct look *look)
{
    FILE *out = cli->out, *err = cli->err;
    size_t out_bytes, err_bytes;
    *look = (struct look){0};
    cli->columns = screen_columns(out);
    cli->out = open_memory(&look->out, &out_bytes);
    cli->err = open_memory(&look->err, &err_bytes);
    cli->hinted = false;
    cli->pending = false;
    cli->watch->answers = 0;
    cli->watch->over = false;
    memset(cli->watch->digest, 0, sizeof cli->watch->digest);
    look->exit = watch_look(cli, cli->command->run);
    CHECK(fclose(cli->out) == 0 && fclose(cli->err) == 0, "out of memory");
    cli->out = out;
    cli->err = err;
    if (cli->watch->answers == 0) /* a folder was read: what it says is what is printed */
        hash_once(look->out, strlen(look->out), cli->watch->digest);
}

/* A server that waits says itself when to look again. */
static uint64_t pause_ms(const struct watch *self, enum cli_exit exit)
{
    return exit == CLI_DONE && self->waits && self->index > 0 ? WATCH_PAUSE_MS : self->interval_ms;
}

/* What detection found is an answer, too. */
static bool is_answer(enum cli_exit exit)
{
    return exit == CLI_DONE || exit == CLI_POSSIBLE || exit == CLI_DETECTED;
}

/* --- in a pipe --- */

static enum cli_exit print_changes(struct cli *cli)
{
    uint8_t before[DIGEST_BYTES];
    for (uint64_t printed = 0;;) {
        struct look look;
        take_look(cli, &look);
        bool changed = printed == 0 || memcmp(before, cli->watch->digest, sizeof before) != 0;
        if (changed || !is_answer(look.exit)) {
            fprintf(cli->out, "%s%s", printed > 0 && !cli->watch->lines && *look.out ? "\n" : "", look.out);
            fputs(look.err, cli->err);
            fflush(cli->out);
            printed++;
        }
        enum cli_exit exit = look.exit;
        memcpy(before, cli->watch->digest, sizeof before);
        look_done(&look);
        if (!is_answer(exit) || cli->watch->over || (ferror(cli->out) || reader_left(cli->out)))
            return exit;
        clock_sleep(pause_ms(cli->watch, exit));
    }
}

/* --- on a terminal --- */

struct show {
    struct cli *cli;
    struct screen screen;
    bool quit;
    struct bytes drawn; /* what stands on the screen, with a NUL */
};

static bool look_up(struct show *self, uint32_t wait_ms)
{
    enum screen_event event = screen_look(&self->screen, wait_ms);
    self->quit = self->quit || event == SCREEN_QUIT;
    if (event == SCREEN_REDRAW && self->drawn.data)
        screen_draw(&self->screen, (const char *)self->drawn.data);
    return !self->quit;
}

static bool look_while_asking(struct cluster_client *client, const char *url, uint64_t waited_ms)
{
    (void)url, (void)waited_ms;
    return look_up(client->look_context, 0);
}

static const char *time_of_day(char out[TIME_TEXT_BYTES])
{
    const time_t now = (time_t)(clock_utc_ms() / 1000);
    struct tm local;
    CHECK(localtime_r(&now, &local) && strftime(out, TIME_TEXT_BYTES, "%H:%M:%S", &local) > 0,
          "the clock is out of range");
    return out;
}

/* The last good look, and above it what went wrong since. */
static void draw(struct show *self, const struct look *good, const char *good_at, const struct look *now)
{
    const char *red = self->cli->colour ? "\033[31m" : "", *plain = self->cli->colour ? "\033[0m" : "";
    char time[TIME_TEXT_BYTES];
    bytes_clear(&self->drawn);
    bytes_printf(&self->drawn, "autonomy %s  %s\n", self->cli->spelling, time_of_day(time));
    if (!is_answer(now->exit)) {
        for (const char *line = now->err; *line;
             line += strcspn(line, "\n") + (line[strcspn(line, "\n")] == '\n'))
            bytes_printf(&self->drawn, "%s%.*s%s\n", red, (int)strcspn(line, "\n"), line, plain);
        bytes_printf(&self->drawn, "as of %s:\n", good_at);
    }
    bytes_printf(&self->drawn, "\n%s%s", good->out, good->err);
    bytes_append(&self->drawn, "", 1);
    screen_draw(&self->screen, (const char *)self->drawn.data);
}

static void wait_for_next(struct show *self, uint64_t wait_ms)
{
    uint64_t until_ms = clock_monotonic_ms() + wait_ms;
    for (uint64_t now = clock_monotonic_ms(); now < until_ms && !self->quit; now = clock_monotonic_ms())
        (void)look_up(self, until_ms - now < LOOK_UP_MS ? (uint32_t)(until_ms - now) : LOOK_UP_MS);
}

/* @param good  the first look; let go of here */
static enum cli_exit draw_looks(struct show *self, struct look *good)
{
    struct cli *cli = self->cli;
    enum cli_exit exit = good->exit;
    char good_at[TIME_TEXT_BYTES];
    (void)time_of_day(good_at);
    draw(self, good, good_at, good);
    while (!cli->watch->over) {
        struct look look;
        wait_for_next(self, pause_ms(cli->watch, exit));
        if (self->quit)
            return exit;
        take_look(cli, &look);
        if (self->quit) {
            look_done(&look);
            return exit;
        }
        exit = look.exit;
        if (!is_answer(exit)) {
            draw(self, good, good_at, &look);
            look_done(&look);
            continue;
        }
        look_done(good);
        *good = look;
        (void)time_of_day(good_at);
        draw(self, good, good_at, good);
    }
    return exit;
}

static enum cli_exit watch_screen(struct cli *cli)
{
    struct show *self = arena_new(&cli->arena, sizeof *self);
    struct look first;
    self->cli = cli;
    take_look(cli, &first);
    if (!is_answer(first.exit)) {
        enum cli_exit exit = first.exit;
        fputs(first.err, cli->err);
        look_done(&first);
        return exit;
    }
    bytes_init(&self->drawn, 0);
    screen_open(&self->screen, cli->out);
    if (cli->client) {
        cli->client->look = look_while_asking;
        cli->client->look_context = self;
        cli->client->wake_fd = self->screen.in;
    }
    enum cli_exit exit = draw_looks(self, &first);
    screen_close(&self->screen);
    if (cli->watch->over)
        fputs(first.out, cli->out); /* how it ended stays on the terminal */
    look_done(&first);
    bytes_done(&self->drawn);
    if (self->screen.ended_by && self->screen.ended_by != SIGINT)
        return (enum cli_exit)(128 + self->screen.ended_by);
    return exit;
}

enum cli_exit watch_run(struct cli *cli)
{
    bool on_screen = screen_able(cli->out);
    struct watch watch = {.interval_ms = cli_duration_ms(cli, "watch"),
                          .timeout_ms = cli_duration_ms(cli, "timeout"),
                          .lines = cli->json && !on_screen};
    if (watch.interval_ms < INTERVAL_MIN_MS || watch.interval_ms > INTERVAL_MAX_MS)
        return cli_fail(cli, CLI_USAGE, "--watch takes 200ms to 60s, not %s", cli_value(cli, "watch"));
    /* The client outlives the looks. A folder needs none. */
    if (!cli_typed(cli, "audit-dir") && !cli_client(cli))
        return CLI_USAGE;
    cli->watch = &watch;
    enum cli_exit exit = on_screen ? watch_screen(cli) : print_changes(cli);
    cli->watch = NULL;
    return exit;
}

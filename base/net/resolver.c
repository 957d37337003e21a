#include "base/net/resolver.h"

#include <arpa/inet.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/limits.h"

/* Not fuzzed. Input: names and addresses, which the C library reads; test_resolver.c has odd lines */

struct name {
    char host[ADDRESS_BYTES_MAX];  /* empty: this place is free */
    struct resolver_answer answer; /* the last good one; count 0: there was none */
    uint64_t asked_ms;             /* when somebody last asked */
    uint64_t began_ms;             /* the look-up under way, or the last one */
    uint64_t ended_ms;             /* the last one; 0: none has */
    int failure;                   /* what the last one said: 0 or EAI_... */
    bool doubted;                  /* since the last one began */
    bool busy;                     /* a thread looks it up: this place can't be given away */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards what follows */
static struct name names[RESOLVER_NAMES_MAX];
static uint32_t busy_count;

static pthread_mutex_t file_lock =
    PTHREAD_MUTEX_INITIALIZER; /* taken before the other one; guards the file */
static _Atomic bool file_is_current = true;
static char file_path[PATH_MAX]; /* empty: nothing is kept */

void resolver_text(const struct sockaddr_storage *address, char out[RESOLVER_TEXT_BYTES])
{
    const void *bytes = address->ss_family == AF_INET6
                            ? (const void *)&((const struct sockaddr_in6 *)address)->sin6_addr
                            : (const void *)&((const struct sockaddr_in *)address)->sin_addr;
    CHECK(inet_ntop(address->ss_family, bytes, out, RESOLVER_TEXT_BYTES) != NULL, "an address has no text");
}

/** Each address once. */
static void add_address(struct resolver_answer *answer, const void *address, size_t bytes)
{
    struct sockaddr_storage whole = {0};
    memcpy(&whole, address, bytes);
    for (uint32_t i = 0; i < answer->count; i++)
        if (memcmp(&answer->addresses[i], &whole, sizeof whole) == 0)
            return;
    answer->addresses[answer->count++] = whole;
}

/** getaddrinfo() as a plain answer. */
static int look_up(const char *host, int flags, struct resolver_answer *out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *found = NULL;
    const int failure = getaddrinfo(host, NULL, &hints, &found);
    *out = (struct resolver_answer){0};
    if (failure != 0)
        return failure;
    for (const struct addrinfo *at = found; at && out->count < RESOLVER_ADDRESSES_MAX; at = at->ai_next)
        if (at->ai_family == AF_INET || at->ai_family == AF_INET6)
            add_address(out, at->ai_addr, at->ai_addrlen);
    freeaddrinfo(found);
    return out->count > 0 ? 0 : EAI_NONAME;
}

/** The name's place in the table, or the one that can be spared best. @return NULL when all are being looked
 * up */
static struct name *place_of(const char *host)
{
    struct name *spare = NULL;
    for (uint32_t i = 0; i < RESOLVER_NAMES_MAX; i++) {
        struct name *name = &names[i];
        if (strcmp(name->host, host) == 0) {
            name->asked_ms = clock_monotonic_ms();
            return name;
        }
        if (!name->busy && (!spare || name->asked_ms < spare->asked_ms))
            spare = name;
    }
    if (spare) {
        *spare = (struct name){.asked_ms = clock_monotonic_ms()};
        snprintf(spare->host, sizeof spare->host, "%s", host);
    }
    return spare;
}

/* --- the file: a line a name, "n1.example.net 192.0.2.1 2001:db8::1"
 * -------------------------------------------------------------------------------------------------------- */

static void write_line(struct bytes *out, const struct name *name)
{
    bytes_append_text(out, name->host);
    for (uint32_t i = 0; i < name->answer.count; i++) {
        char text[RESOLVER_TEXT_BYTES];
        resolver_text(&name->answer.addresses[i], text);
        bytes_printf(out, " %s", text);
    }
    bytes_append_text(out, "\n");
}

static void write_file(void)
{
    SCOPED_BYTES(content, DISK_SMALL_BYTES_MAX);
    pthread_mutex_lock(&file_lock);
    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < RESOLVER_NAMES_MAX; i++) {
        SCOPED_BYTES(line, DISK_SMALL_BYTES_MAX);
        if (names[i].answer.count > 0)
            write_line(&line, &names[i]);
        if (content.length + line.length <= DISK_SMALL_BYTES_MAX)
            bytes_append(&content, line.data, line.length);
    }
    pthread_mutex_unlock(&lock);
    if (file_path[0] != '\0')
        file_is_current = disk_small_write(file_path, bytes_span(&content), NULL) == ERROR_OK;
    pthread_mutex_unlock(&file_lock);
}

static void read_line(char *line)
{
    char *rest = NULL;
    const char *host = strtok_r(line, " ", &rest);
    struct name *name = host && strlen(host) < ADDRESS_BYTES_MAX ? place_of(host) : NULL;
    for (const char *text;
         name && name->answer.count < RESOLVER_ADDRESSES_MAX && (text = strtok_r(NULL, " ", &rest));) {
        struct resolver_answer one;
        if (look_up(text, AI_NUMERICHOST, &one) == 0)
            add_address(&name->answer, &one.addresses[0], sizeof one.addresses[0]);
    }
}

void resolver_keep(const char *path)
{
    char *rest = NULL;
    SCOPED_BYTES(content, DISK_SMALL_BYTES_MAX + 1);
    pthread_mutex_lock(&file_lock);
    snprintf(file_path, sizeof file_path, "%s", path);
    if (disk_small_read(path, &content, NULL) == ERROR_OK) {
        bytes_append(&content, "", 1);
        pthread_mutex_lock(&lock);
        for (char *line = strtok_r((char *)content.data, "\n", &rest); line;
             line = strtok_r(NULL, "\n", &rest))
            read_line(line);
        pthread_mutex_unlock(&lock);
    }
    pthread_mutex_unlock(&file_lock);
}

/* --- looking up
 * ----------------------------------------------------------------------------------------------------------
 */

/** In whatever order: name servers like to change it. */
static bool same_addresses(const struct resolver_answer *a, const struct resolver_answer *b)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < a->count; i++)
        for (uint32_t k = 0; k < b->count; k++)
            found += memcmp(&a->addresses[i], &b->addresses[k], sizeof a->addresses[i]) == 0;
    return found == a->count && a->count == b->count;
}

static void *run(void *context)
{
    struct name *name = context; /* ours while it is busy; nobody else writes its host */
    struct resolver_answer answer;
    bool news = false;
    (void)pthread_setname_np(pthread_self(), "resolver");
    const int failure = look_up(name->host, 0, &answer);
    pthread_mutex_lock(&lock);
    if (failure == 0) {
        news = !same_addresses(&answer, &name->answer);
        name->answer = answer;
    }
    name->failure = failure;
    name->ended_ms = clock_monotonic_ms();
    name->busy = false;
    busy_count--;
    pthread_mutex_unlock(&lock);
    if (news || !file_is_current) /* a disk that was full may have room by now */
        write_file();
    return NULL;
}

/** When no thread can be had, the next caller tries again. */
static void begin(struct name *name, uint64_t now)
{
    pthread_t thread;
    if (name->busy || busy_count == RESOLVER_LOOKUPS_MAX)
        return;
    name->busy = true;
    name->doubted = false;
    name->began_ms = now;
    busy_count++;
    if (pthread_create(&thread, NULL, run, name) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    name->busy = false;
    busy_count--;
}

static enum error_code say_failure(const char *host, int failure, struct error *error)
{
    const bool no_such_name = failure == EAI_NONAME || failure == EAI_NODATA;
    return error_set(error, no_such_name ? ERROR_NOT_FOUND : ERROR_UNAVAILABLE, "can't resolve \"%s\": %s",
                     host, gai_strerror(failure));
}

/** What the table says now; starts a look-up when one is due. */
static enum error_code judge(struct name *name, uint64_t now, struct error *error)
{
    const bool known = name->answer.count > 0, ended = name->ended_ms > 0,
               failed = ended && name->failure != 0;
    const uint64_t kept_ms = failed          ? RESOLVER_RETRY_MS
                             : name->doubted ? RESOLVER_DOUBT_MS
                                             : RESOLVER_FRESH_MS;
    if (!name->busy && ended && now - name->ended_ms < kept_ms)
        return known ? ERROR_OK : say_failure(name->host, name->failure, error);
    begin(name, now);
    if (known && (failed || !name->busy || now - name->began_ms >= RESOLVER_PATIENCE_MS))
        return ERROR_OK;
    return error_set(error, ERROR_BUSY, "\"%s\" is being looked up", name->host);
}

enum error_code resolver_find(const char *host, struct resolver_answer *out, struct error *error)
{
    struct resolver_answer answer;
    if (host[0] == '\0' || strlen(host) >= ADDRESS_BYTES_MAX)
        return error_set(error, ERROR_NOT_FOUND, "\"%.80s\" isn't a host name", host);
    if (look_up(host, AI_NUMERICHOST, &answer) == 0) {
        *out = answer;
        return ERROR_OK;
    }
    pthread_mutex_lock(&lock);
    struct name *name = place_of(host);
    enum error_code code =
        name ? judge(name, clock_monotonic_ms(), error)
             : error_set(error, ERROR_BUSY, "too many other names (%u) are being looked up", busy_count);
    if (code == ERROR_OK)
        *out = name->answer;
    pthread_mutex_unlock(&lock);
    return code;
}

void resolver_doubt(const char *host)
{
    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < RESOLVER_NAMES_MAX; i++)
        if (strcmp(names[i].host, host) == 0)
            names[i].doubted = true;
    pthread_mutex_unlock(&lock);
}

#include "node/http/admission.h"

#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/link.h"
#include "base/logger.h"
#include "base/net/network.h"
#include "fsm/access/roles.h"
#include "node/http/metrics.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/seldom.h"

#define BUCKETS          1024u
#define CROWDED_PERCENT  80u /* of the hosts' share */
#define RELIEVED_PERCENT 75u /* lower, so that the warning doesn't flap */

#define TICKET_OF(link, member)                                                                              \
    ((struct admission_ticket *)(void *)((char *)(link)-offsetof(struct admission_ticket, member)))

enum standing { STANDING_SERVED, STANDING_SURPLUS, STANDING_CLOSED, STANDING_COUNT };
enum use { USE_OTHER, USE_HOST, USE_STREAM };

struct admitted {
    struct admitted *next; /* in its bucket */
    struct in6_addr address;
    uint32_t connections[STANDING_COUNT];
    struct link streams;
    uint32_t stream_count;
    bool is_proxy;
};

/* The connections of one listener. */
struct pool {
    uint32_t connections, of_hosts; /* the latter includes second streams */
    struct link streams;            /* the one that has waited longest is first */
    bool is_crowded;
};

struct admission_ticket {
    struct admitted *address;
    struct pool *pool;
    struct link in_address, in_pool; /* while it is a second stream */
    struct request
        *request; /* of a second stream; NULL: it is idle. Only the connection's thread writes it */
    _Atomic enum standing standing; /* written under the lock, like `use` */
    _Atomic enum use use;
    int socket;
};

struct admission {
    uint32_t connections_max, of_hosts_max, per_address_max;
    struct network *proxies;
    uint32_t proxy_count;
    struct seldom address_lines, host_lines;
    _Atomic uint64_t refused_total, hosts_refused_total, yielded_total;
    pthread_mutex_t lock; /* guards what follows, and the tickets */
    struct admitted *buckets[BUCKETS];
    struct pool pools[ADMISSION_LISTENERS];
};

struct admission *admission_new(uint32_t connections_max, uint32_t per_address_max,
                                const char *const *proxies)
{
    struct admission *self = memory_zero(1, sizeof *self);
    self->connections_max = connections_max;
    self->of_hosts_max = connections_max * 7 / 8;
    self->per_address_max = per_address_max;
    for (uint32_t i = 0; i < ADMISSION_LISTENERS; i++)
        link_init(&self->pools[i].streams);
    uint32_t count = 0;
    while (proxies != NULL && proxies[count] != NULL)
        count++;
    self->proxy_count = count;
    self->proxies = memory_zero(count + 1, sizeof *self->proxies);
    for (uint32_t i = 0; i < count; i++)
        CHECK(network_parse(proxies[i], &self->proxies[i]), "the configuration has checked %s", proxies[i]);
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

void admission_free(struct admission *self)
{
    if (self == NULL)
        return;
    pthread_mutex_destroy(&self->lock);
    free(self->proxies);
    free(self);
}

/* --- under the lock --- */

/** The link that points at this address, or the empty one at the end of its bucket. */
static struct admitted **find_link(struct admission *self, const struct in6_addr *address)
{
    uint32_t hash = 0;
    for (size_t i = 0; i < sizeof address->s6_addr; i++)
        hash = (hash * 31 + address->s6_addr[i]) % BUCKETS;
    struct admitted **link = &self->buckets[hash];
    while (*link != NULL && memcmp(&(*link)->address, address, sizeof *address) != 0)
        link = &(*link)->next;
    return link;
}

static struct admitted *meet_address(struct admission *self, const struct in6_addr *address)
{
    struct admitted **link = find_link(self, address);
    if (*link != NULL)
        return *link;
    struct admitted *fresh = *link = memory_zero(1, sizeof *fresh);
    fresh->address = *address;
    link_init(&fresh->streams);
    for (uint32_t i = 0; i < self->proxy_count; i++)
        fresh->is_proxy |= network_has(&self->proxies[i], address);
    return fresh;
}

static bool address_has_room(const struct admission *self, const struct admitted *address)
{
    return address->is_proxy || address->connections[STANDING_SERVED] < self->per_address_max;
}

static void set_standing(struct admission_ticket *ticket, enum standing standing)
{
    ticket->address->connections[ticket->standing]--;
    ticket->address->connections[standing]++;
    ticket->standing = standing;
}

static void set_use(const struct admission *self, struct admission_ticket *ticket, enum use use)
{
    struct pool *pool = ticket->pool;
    pool->of_hosts -= ticket->use != USE_OTHER;
    pool->of_hosts += use != USE_OTHER;
    pool->is_crowded =
        pool->of_hosts * 100 >= self->of_hosts_max * (pool->is_crowded ? RELIEVED_PERCENT : CROWDED_PERCENT);
    ticket->address->stream_count -= ticket->use == USE_STREAM;
    ticket->use = use;
    link_remove(&ticket->in_pool);
    link_remove(&ticket->in_address);
    if (use != USE_STREAM)
        return;
    ticket->address->stream_count++;
    link_append(&pool->streams, &ticket->in_pool);
    link_append(&ticket->address->streams, &ticket->in_address);
}

static void evict_stream(struct admission *self, struct admission_ticket *ticket)
{
    set_use(self, ticket, USE_OTHER);
    set_standing(ticket, STANDING_CLOSED);
    self->yielded_total++;
    if (ticket->socket != HTTPD_SHARED_SOCKET)
        shutdown(ticket->socket, SHUT_RDWR);
    if (ticket->request != NULL) /* a paused connection doesn't notice that */
        ticket->request->route->yield(ticket->request);
}

static bool evict_from_pool(struct admission *self, struct pool *pool)
{
    if (link_is_empty(&pool->streams))
        return false;
    evict_stream(self, TICKET_OF(pool->streams.next, in_pool));
    return true;
}

static bool find_room(struct admission *self, const struct admission_ticket *ticket, enum use use)
{
    struct pool *pool = ticket->pool;
    if (ticket->standing != STANDING_SERVED)
        return false;
    if (use == USE_OTHER || ticket->use != USE_OTHER)
        return true;
    if (use == USE_STREAM) /* in the last place, it would only be evicted again */
        return pool->of_hosts < self->of_hosts_max && pool->connections < self->connections_max;
    return pool->of_hosts < self->of_hosts_max || evict_from_pool(self, pool);
}

/* --- connections --- */

static void note_refusal(struct admission *self, const struct in6_addr *address)
{
    char text[INET6_ADDRSTRLEN];
    uint32_t left_out;
    self->refused_total++;
    if (!seldom_allows(&self->address_lines, clock_monotonic_ms(), &left_out))
        return;
    network_address_text(address, text);
    log_warn("http", "an address has too many connections; if it is a proxy, list it in api.proxies",
             "address=%s connections_per_address=%u others=%u", text, self->per_address_max, left_out);
}

struct admission_ticket *admission_enter(struct admission *self, uint32_t listener, int socket,
                                         const struct sockaddr *client)
{
    const struct in6_addr from = network_address_of(client);
    struct admission_ticket *ticket = memory_zero(1, sizeof *ticket);
    ticket->socket = socket;
    ticket->pool = &self->pools[listener];
    link_init(&ticket->in_pool);
    link_init(&ticket->in_address);
    pthread_mutex_lock(&self->lock);
    struct admitted *address = ticket->address = meet_address(self, &from);
    if (!address_has_room(self, address))
        ticket->standing =
            address->connections[STANDING_SURPLUS] < ADMISSION_REFUSED_MAX + address->stream_count
                ? STANDING_SURPLUS
                : STANDING_CLOSED;
    address->connections[ticket->standing]++;
    ticket->pool->connections++;
    pthread_mutex_unlock(&self->lock);
    if (ticket->standing != STANDING_CLOSED)
        return ticket;
    note_refusal(self, &from);
    if (socket == HTTPD_SHARED_SOCKET) {
        admission_leave(self, ticket);
        return NULL;
    }
    shutdown(socket, SHUT_RDWR);
    return ticket;
}

void admission_leave(struct admission *self, struct admission_ticket *ticket)
{
    uint32_t *connections = ticket->address->connections;
    pthread_mutex_lock(&self->lock);
    set_use(self, ticket, USE_OTHER);
    ticket->pool->connections--;
    connections[ticket->standing]--;
    if (connections[STANDING_SERVED] + connections[STANDING_SURPLUS] + connections[STANDING_CLOSED] == 0) {
        *find_link(self, &ticket->address->address) = ticket->address->next;
        free(ticket->address);
    }
    pthread_mutex_unlock(&self->lock);
    free(ticket);
}

bool admission_make_room(struct admission *self, uint32_t listener)
{
    pthread_mutex_lock(&self->lock);
    const bool evicted = evict_from_pool(self, &self->pools[listener]);
    pthread_mutex_unlock(&self->lock);
    return evicted;
}

/* --- requests --- */

static enum use find_use(const struct admission_ticket *ticket, struct request *request)
{
    if (request->route->yield != NULL) /* an eviction must not shut down the socket of other requests */
        return request->http->is_multiplexed && ticket->socket != HTTPD_SHARED_SOCKET ? USE_HOST : USE_STREAM;
    return request->route->for_hosts || request->is_agent || principal_is_host(request->prover) ? USE_HOST
                                                                                                : USE_OTHER;
}

void admission_check_address(struct admission *self, struct admission_ticket *ticket, struct request *request)
{
    struct admitted *address = ticket->address;
    if (ticket->standing != STANDING_SURPLUS)
        return;
    const bool may_evict = !request->answer.ready && find_use(ticket, request) != USE_STREAM;
    pthread_mutex_lock(&self->lock);
    if (may_evict && !address_has_room(self, address) && address->stream_count > 0)
        evict_stream(self, TICKET_OF(address->streams.next, in_address));
    if (address_has_room(self, address))
        set_standing(ticket, STANDING_SERVED);
    pthread_mutex_unlock(&self->lock);
    if (ticket->standing == STANDING_SERVED)
        return;
    note_refusal(self, &address->address);
    answer_header(request, "Connection", "close");
    if (!request->answer.ready)
        problem_answer(request, 429, "busy",
                       "your address has %u connections to this node, which is the limit "
                       "(api.connections_per_address); reuse them, or list a proxy in api.proxies",
                       self->per_address_max);
}

static void note_refused_host(struct admission *self)
{
    uint32_t left_out;
    self->hosts_refused_total++;
    if (seldom_allows(&self->host_lines, clock_monotonic_ms(), &left_out))
        log_warn("http", "no connection is left for a host; raise api.connections", "for_hosts=%u others=%u",
                 self->of_hosts_max, left_out);
}

bool admission_begin_request(struct admission *self, struct admission_ticket *ticket, struct request *request)
{
    const enum use use = find_use(ticket, request);
    if (use != USE_STREAM && use == ticket->use && ticket->standing == STANDING_SERVED)
        return true;
    pthread_mutex_lock(&self->lock);
    const bool has_room = find_room(self, ticket, use);
    if (has_room) {
        set_use(self, ticket, use);
        ticket->request = use == USE_STREAM ? request : NULL;
    }
    pthread_mutex_unlock(&self->lock);
    if (has_room)
        return true;
    if (ticket->standing == STANDING_SERVED)
        note_refused_host(self);
    answer_header(request, "Connection", "close");
    problem_answer(request, 503, "busy",
                   "this node has no connection left for hosts (api.connections); use another node");
    return false;
}

void admission_end_request(struct admission *self, struct admission_ticket *ticket)
{
    if (ticket->request == NULL)
        return;
    pthread_mutex_lock(&self->lock);
    ticket->request = NULL;
    pthread_mutex_unlock(&self->lock);
}

/* --- figures --- */

bool admission_is_crowded(struct admission *self)
{
    bool is_crowded = false;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < ADMISSION_LISTENERS; i++)
        is_crowded |= self->pools[i].is_crowded;
    pthread_mutex_unlock(&self->lock);
    return is_crowded;
}

void admission_count(struct admission *self, struct metrics_http *out)
{
    out->refused = self->refused_total;
    out->hosts_refused = self->hosts_refused_total;
    out->streams_yielded = self->yielded_total;
    out->of_hosts_max = self->of_hosts_max;
    out->of_hosts = 0;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < ADMISSION_LISTENERS; i++)
        if (self->pools[i].of_hosts > out->of_hosts)
            out->of_hosts = self->pools[i].of_hosts;
    pthread_mutex_unlock(&self->lock);
}

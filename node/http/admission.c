#include "node/http/admission.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/net/network.h"
#include "node/http/seldom.h"

#define BUCKETS 1024u

struct admitted {
    struct admitted *next; /* in its bucket */
    struct in6_addr address;
    uint32_t connections[ADMISSION_VERDICTS];
};

struct admission {
    uint32_t connections_max;
    struct network *proxies;
    uint32_t proxy_count;
    pthread_mutex_t lock; /* the buckets */
    struct admitted *buckets[BUCKETS];
    _Atomic uint64_t refused_total;
    struct seldom lines;
};

struct admission *admission_new(uint32_t connections_max, const char *const *proxies)
{
    struct admission *self = memory_zero(1, sizeof *self);
    self->connections_max = connections_max;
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

static void note_refusal(struct admission *self, const struct in6_addr *address)
{
    char text[INET6_ADDRSTRLEN];
    uint32_t left_out;
    atomic_fetch_add(&self->refused_total, 1);
    if (!seldom_allows(&self->lines, clock_monotonic_ms(), &left_out))
        return;
    network_address_text(address, text);
    log_warn("http", "an address has too many connections; if it is a proxy, list it in api.proxies",
             "address=%s connections_per_address=%u others=%u", text, self->connections_max, left_out);
}

struct admission_ticket admission_enter(struct admission *self, const struct sockaddr *client)
{
    const struct in6_addr address = network_address_of(client);
    for (uint32_t i = 0; i < self->proxy_count; i++)
        if (network_has(&self->proxies[i], &address))
            return (struct admission_ticket){.verdict = ADMISSION_SERVE};
    pthread_mutex_lock(&self->lock);
    struct admitted **link = find_link(self, &address);
    if (*link == NULL) {
        *link = memory_zero(1, sizeof **link);
        (*link)->address = address;
    }
    struct admission_ticket ticket = {.address = *link, .verdict = ADMISSION_CLOSE};
    if (ticket.address->connections[ADMISSION_SERVE] < self->connections_max)
        ticket.verdict = ADMISSION_SERVE;
    else if (ticket.address->connections[ADMISSION_REFUSE] < ADMISSION_REFUSED_MAX)
        ticket.verdict = ADMISSION_REFUSE;
    ticket.address->connections[ticket.verdict]++;
    pthread_mutex_unlock(&self->lock);
    if (ticket.verdict != ADMISSION_SERVE)
        note_refusal(self, &address);
    return ticket;
}

void admission_leave(struct admission *self, struct admission_ticket ticket)
{
    if (ticket.address == NULL)
        return;
    uint32_t *connections = ticket.address->connections;
    pthread_mutex_lock(&self->lock);
    CHECK(connections[ticket.verdict] > 0, "a connection leaves twice");
    connections[ticket.verdict]--;
    if (connections[ADMISSION_SERVE] + connections[ADMISSION_REFUSE] + connections[ADMISSION_CLOSE] == 0) {
        *find_link(self, &ticket.address->address) = ticket.address->next;
        free(ticket.address);
    }
    pthread_mutex_unlock(&self->lock);
}

uint64_t admission_refused_total(const struct admission *self)
{
    return atomic_load(&self->refused_total);
}

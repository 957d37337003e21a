#include "agent/sync/node_list.h"

#include <string.h>

#include "base/hash.h"

#define URL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:/[]%"

bool node_url_is_encrypted(const char *url)
{
    return strncmp(url, "https://", 8) == 0;
}

static size_t spread_place(const struct node_list *self, size_t place, size_t count)
{
    return (self->name_hash / 2 + (self->name_hash % 2 == 0 ? place : count - place)) % count;
}

void node_list_init(struct node_list *self, const struct edge_settings *settings)
{
    uint8_t digest[DIGEST_BYTES];
    hash_once(settings->name, strlen(settings->name), digest);
    *self = (struct node_list){.count = settings->url_count,
                               .listed_count = settings->url_count,
                               .name_hash = digest[0] * 256u + digest[1],
                               .is_listed_only = settings->listed_urls_only};
    for (size_t i = 0; i < self->count; i++) {
        self->listed[i] = settings->urls[spread_place(self, i, self->count)];
        self->is_encrypted |= node_url_is_encrypted(self->listed[i]);
    }
}

const char *node_list_url(const struct node_list *self, size_t place)
{
    return place < self->listed_count ? self->listed[place] : self->learned[place - self->listed_count];
}

size_t node_list_find(const struct node_list *self, const char *url)
{
    size_t place = 0;
    while (place < self->count && strcmp(node_list_url(self, place), url) != 0)
        place++;
    return place;
}

static bool may_learn(const struct node_list *self, const char *url)
{
    return !self->is_listed_only && strlen(url) < ADDRESS_BYTES_MAX &&
           url[strspn(url, URL_CHARACTERS)] == '\0' &&
           (self->is_encrypted ? node_url_is_encrypted(url) : strncmp(url, "http://", 7) == 0);
}

void node_list_learn(struct node_list *self, const char *const *members, size_t count)
{
    self->count = self->listed_count;
    self->member_count = count < NODES_MAX ? count : NODES_MAX;
    memset(self->is_member, 0, sizeof self->is_member);
    for (size_t i = 0; i < self->member_count; i++) {
        const char *url = members[spread_place(self, i, self->member_count)];
        const size_t place = node_list_find(self, url);
        if (place == self->count && may_learn(self, url))
            memcpy(self->learned[self->count++ - self->listed_count], url, strlen(url) + 1);
        self->is_member[place] = true;
    }
}

#include "node/trust.h"

#include <stdio.h>
#include <string.h>

#include "base/crypto/tls.h"
#include "node/membership/join.h"
#include "node/node_internal.h"
#include "node/security/identity.h"

#define PLAIN "http://"

/** Does somebody run with `security: off`, and has to be understood until he is turned over, too? */
static bool speaks_plain(const struct members *members)
{
    for (const struct member_row *row = NULL; (row = members_next(members, row));)
        if (strncmp(row->url, PLAIN, strlen(PLAIN)) == 0)
            return true;
    return false;
}

void trust_peers(struct node *self)
{
    const char *urls[NODES_MAX];
    const unsigned count = join_peers(self->join, urls, NODES_MAX);
    for (unsigned i = 0; i < count && self->identity; i++)
        if (strncmp(urls[i], PLAIN, strlen(PLAIN)) == 0)
            tls_allow_plain(identity_tls(self->identity), true);
}

void trust_follow(struct node *self)
{
    const struct members *members = &self->service.members;
    struct tls_member known[TLS_MEMBERS_MAX];
    uint32_t count = 0;
    if (!self->identity || members->index == self->trusted_index)
        return;
    self->trusted_index = members->index;
    memset(known, 0, sizeof known); /* what isn't used is compared, too */
    for (uint32_t i = 0; i < members->count && count < TLS_MEMBERS_MAX; i++) {
        const struct member_row *row = &members->rows[i];
        if (!row->has_key || row->lost) /* who is lost is believed for as long as the authority holds */
            continue;
        memcpy(known[count].key, row->key, DIGEST_BYTES);
        snprintf(known[count].name, sizeof known[count].name, "%s", row->name);
        known[count++].removed = row->removed;
    }
    tls_set_members(identity_tls(self->identity), known, count);
    tls_allow_plain(identity_tls(self->identity), speaks_plain(members));
}

#include "base/net/network.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/bytes.h"

/* Not fuzzed. Input: addresses in the configuration; test_network.c has odd ones */

#define V4_OFFSET 12u /* of an IPv4 address in its IPv6 form */

static struct in6_addr map_v4(struct in_addr v4)
{
    struct in6_addr out = {.s6_addr = {[10] = 0xFF, [11] = 0xFF}};
    memcpy(out.s6_addr + V4_OFFSET, &v4, sizeof v4);
    return out;
}

bool network_parse(const char *text, struct network *out)
{
    char host[INET6_ADDRSTRLEN] = "";
    const size_t length = strcspn(text, "/");
    struct in_addr v4;
    struct in6_addr address;
    if (length >= sizeof host)
        return false;
    memcpy(host, text, length);
    const bool is_v4 = inet_pton(AF_INET, host, &v4) == 1;
    if (is_v4)
        address = map_v4(v4);
    else if (inet_pton(AF_INET6, host, &address) != 1)
        return false;
    const uint32_t width = is_v4 ? 32 : 128;
    uint64_t bits = width;
    if (text[length] == '/' && !parse_u64(text + length + 1, width, &bits))
        return false;
    *out = (struct network){.address = address, .bits = 128 - width + (uint32_t)bits};
    return true;
}

bool network_has(const struct network *self, const struct in6_addr *address)
{
    const uint32_t whole = self->bits / 8, rest = self->bits % 8;
    return memcmp(self->address.s6_addr, address->s6_addr, whole) == 0 &&
           (rest == 0 || (self->address.s6_addr[whole] ^ address->s6_addr[whole]) >> (8 - rest) == 0);
}

struct in6_addr network_address_of(const struct sockaddr *socket)
{
    if (socket->sa_family == AF_INET6)
        return ((const struct sockaddr_in6 *)(const void *)socket)->sin6_addr;
    return map_v4(((const struct sockaddr_in *)(const void *)socket)->sin_addr);
}

void network_address_text(const struct in6_addr *address, char out[INET6_ADDRSTRLEN])
{
    const bool is_v4 = IN6_IS_ADDR_V4MAPPED(address);
    (void)inet_ntop(is_v4 ? AF_INET : AF_INET6, address->s6_addr + (is_v4 ? V4_OFFSET : 0), out,
                    INET6_ADDRSTRLEN);
}

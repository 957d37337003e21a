#include "node/config_text.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/net/address.h"
#include "node/config.h"

/* Fuzzed by: config */

bool parse_bool(const char *text, uint64_t *out)
{
    static const char *const yes[] = {"true", "yes", "on"}, *const no[] = {"false", "no", "off"};
    for (size_t i = 0; i < 3; i++) {
        if (strcasecmp(text, yes[i]) == 0)
            *out = 1;
        if (strcasecmp(text, no[i]) == 0)
            *out = 0;
        if (strcasecmp(text, yes[i]) == 0 || strcasecmp(text, no[i]) == 0)
            return true;
    }
    return false;
}

bool address_split(const char *address, char *host, uint64_t *port)
{
    const char *colon = strrchr(address, ':');
    if (!colon || colon == address || strlen(address) >= ADDRESS_BYTES_MAX)
        return false;
    size_t length = (size_t)(colon - address);
    const char *start = address;
    if (address[0] == '[') {
        if (address[length - 1] != ']')
            return false;
        start++;
        length -= 2;
    } else if (memchr(address, ':', length)) {
        return false; /* a bare IPv6 address: ambiguous */
    }
    if (length == 0 || strpbrk(address, " \t/@"))
        return false;
    memcpy(host, start, length);
    host[length] = 0;
    return parse_u64(colon + 1, 65535, port) && *port > 0;
}

bool address_is_loopback(const char *address)
{
    char host[ADDRESS_BYTES_MAX];
    uint64_t port = 0;
    struct in_addr v4;
    if (!address_split(address, host, &port))
        return false;
    if (strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0)
        return true;
    return inet_pton(AF_INET, host, &v4) == 1 && (ntohl(v4.s_addr) >> 24) == 127;
}

bool address_is_any(const char *address)
{
    char host[ADDRESS_BYTES_MAX];
    uint64_t port = 0;
    return address_split(address, host, &port) && (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0);
}

bool host_valid(const char *text)
{
    static const char of_names[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    char host[ADDRESS_BYTES_MAX];
    struct in6_addr v6;
    address_host(text, host);
    if (text[0] == '[')
        return strlen(text) == strlen(host) + 2 && inet_pton(AF_INET6, host, &v6) == 1;
    return host[0] != '\0' && host[0] != '.' && text[strspn(text, of_names)] == '\0';
}

bool url_valid(const char *url)
{
    size_t length = strlen(url);
    size_t scheme = strncmp(url, "http://", 7) == 0 ? 7 : strncmp(url, "https://", 8) == 0 ? 8 : length;
    if (length <= scheme || length >= ADDRESS_BYTES_MAX)
        return false;
    return !strpbrk(url, " \t\"<>\\");
}

bool level_valid(const char *text)
{
    return strcmp(text, "error") == 0 || strcmp(text, "warn") == 0 || strcmp(text, "info") == 0 ||
           strcmp(text, "debug") == 0;
}

void url_drop_last_slashes(char *url)
{
    for (size_t length = url ? strlen(url) : 0; length > 8 && url[length - 1] == '/';)
        url[--length] = 0;
}

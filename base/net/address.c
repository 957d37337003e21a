#include "base/net/address.h"

#include <stdbool.h>
#include <string.h>

void address_host(const char *text, char out[ADDRESS_BYTES_MAX])
{
    const char *scheme = strstr(text, "://"), *begin = scheme ? scheme + 3 : text;
    const char *login_end = scheme ? memrchr(begin, '@', strcspn(begin, "/?#")) : NULL;
    begin = login_end ? login_end + 1 : begin;
    const bool is_bracketed = begin[0] == '[';
    begin += is_bracketed;
    const size_t length = strcspn(begin, is_bracketed ? "]" : ":/");
    out[0] = '\0';
    if (length < ADDRESS_BYTES_MAX && (!is_bracketed || begin[length] == ']'))
        strncat(out, begin, length);
}

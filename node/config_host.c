#include "node/config_host.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/config_text.h"

static void read_host_name(char out[ADDRESS_BYTES_MAX])
{
    memset(out, 0, ADDRESS_BYTES_MAX);
    (void)!gethostname(out, ADDRESS_BYTES_MAX - 1);
}

void config_host_name(char out[ADDRESS_BYTES_MAX])
{
    read_host_name(out);
    out[strcspn(out, ".")] = '\0';
}

/** As `hostname -f`. The short name doesn't stand in when the look-up fails: the node would announce another address
 * than at its last start. */
static enum error_code find_full_name(char out[ADDRESS_BYTES_MAX], struct error *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_CANONNAME};
    struct addrinfo *found = NULL;
    read_host_name(out);
    if (strchr(out, '.'))
        return ERROR_OK;
    const int failure = getaddrinfo(out, NULL, &hints, &found);
    if (failure != 0)
        return error_set(error, ERROR_INVALID, "this host's name, %.64s, isn't found (%s)", out,
                         gai_strerror(failure));
    if (found->ai_canonname)
        snprintf(out, ADDRESS_BYTES_MAX, "%s", found->ai_canonname);
    freeaddrinfo(found);
    return ERROR_OK;
}

enum error_code config_host_address(char out[ADDRESS_BYTES_MAX], struct error *error)
{
    const char *given = getenv("AUTONOMY_HOST");
    if (given && given[0]) {
        const bool bare_v6 =
            strchr(given, ':') && given[0] != '['; /* as an orchestrator gives a pod's address */
        snprintf(out, ADDRESS_BYTES_MAX, "%s%s%s", bare_v6 ? "[" : "", given, bare_v6 ? "]" : "");
        return host_valid(out)
                   ? ERROR_OK
                   : error_set(error, ERROR_INVALID,
                               "AUTONOMY_HOST, \"%.80s\", is not a host without scheme and port", given);
    }
    if (find_full_name(out, error) != ERROR_OK)
        return error->code;
    if (!host_valid(out) || strcmp(out, "localhost") == 0 || strncmp(out, "localhost.", 10) == 0)
        return error_set(error, ERROR_INVALID, "this host calls itself \"%.80s\"", out);
    return ERROR_OK;
}

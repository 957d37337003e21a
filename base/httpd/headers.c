/* Apart from the server, because the simulator replaces that and keeps this. */
#include <string.h>
#include <strings.h>

#include "base/httpd/httpd.h"

/* Fuzzed by: httpd */

const char *httpd_header(const struct httpd_request *request, const char *name)
{
    const char *all = request->headers.data;
    for (size_t at = 0; at < request->headers.bytes;) {
        const size_t value = at + strlen(all + at) + 1;
        if (strcasecmp(all + at, name) == 0)
            return all + value;
        at = value + strlen(all + value) + 1;
    }
    return NULL;
}

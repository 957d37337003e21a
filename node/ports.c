#include "node/ports.h"

#include "base/net/listen.h"

/** What else may be wrong with an address is for its listener to say. */
static enum error_code take(const char *setting, const char *address, struct listen_sockets *out,
                            struct error *error)
{
    struct error reason = {0};
    if (listen_open(address, out, &reason) == ERROR_LOCKED)
        return error_set(error, ERROR_LOCKED, "%s: %s is in use by another process", setting, address);
    return ERROR_OK;
}

enum error_code ports_check(const struct config *config, struct error *error)
{
    struct listen_sockets api = {0}, wire = {0}, own = {0};
    enum error_code code = take("api.listen", config->api_listen, &api, error);
    if (code == ERROR_OK)
        code = take("wire.listen", config->wire_listen, &wire, error);
    if (code == ERROR_OK && config->tls_listen)
        code = take("tls.listen", config->tls_listen, &own, error);
    listen_close(&own);
    listen_close(&api);
    listen_close(&wire);
    return code;
}

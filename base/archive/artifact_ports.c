#include "base/archive/artifact_ports.h"

#include <string.h>

#include "base/bytes.h"

/* Fuzzed by: edge */

#define OWN_PORT "${" ARTIFACT_PORT_VARIABLE "}"

static bool has_fixed_port(const char *address)
{
    return address != NULL && strstr(address, OWN_PORT) == NULL;
}

static bool lacks_port(const char *const *command, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(command[i], ARTIFACT_PORT_VARIABLE) != NULL)
            return false;
    return count > 0;
}

static const char *find_fault(const struct artifact *self)
{
    const struct artifact_worker *worker = &self->worker;
    if (worker->port_count == 0)
        return worker->keep_warm != NULL ? "worker.keep_warm needs worker.ports" : NULL;
    if (worker->port_count != ARTIFACT_SIDES || strcmp(worker->ports[0], worker->ports[1]) == 0)
        return "worker.ports takes two different ports, such as [8001, 8002]";
    if (worker->probe.kind == PROBE_NONE)
        return "worker.ports needs a probe, which tells when the new worker may get users";
    if (self->undrain_count == 0)
        return "worker.ports needs an `undrain` hook, which sends the users to " OWN_PORT;
    if (worker->listen_count > 0)
        return "worker.ports and worker.listen exclude each other; keep `ports` if the host has a proxy";
    if (self->apply_count > 0)
        return "worker.ports can't go with `apply`, since a restore needs every worker stopped";
    if (has_fixed_port(worker->probe.http) || has_fixed_port(worker->probe.tcp))
        return "with worker.ports, the probe's address needs " OWN_PORT
               ", or the old worker would answer for the new one";
    if (lacks_port(worker->probe.command, worker->probe.command_count) ||
        lacks_port(self->compare, self->compare_count))
        return "with worker.ports, `compare` and a probe's command need " OWN_PORT
               " in an argument, or the old worker would answer for the new one";
    return has_fixed_port(worker->metrics.url) ? "with worker.ports, worker.metrics.url needs " OWN_PORT
                                                 ", or the old worker would answer for the new one"
                                               : NULL;
}

enum error_code artifact_ports_check(const struct artifact *self, struct error *error)
{
    const char *fault = find_fault(self);
    return fault != NULL ? error_set(error, ERROR_INVALID, ARTIFACT_FILE ": %s", fault) : ERROR_OK;
}

enum error_code artifact_ports_parse(struct artifact_worker *worker, struct error *error)
{
    for (size_t i = 0; i < worker->port_count; i++) {
        uint64_t port = 0;
        if (strstr(worker->ports[i], "${") == NULL &&
            (!parse_u64(worker->ports[i], UINT16_MAX, &port) || port == 0))
            return error_set(error, ERROR_INVALID,
                             ARTIFACT_FILE ": worker.ports: \"%.80s\" isn't a port, such as 8001",
                             worker->ports[i]);
        worker->port_numbers[i] = (uint16_t)port;
    }
    return worker->port_numbers[0] != 0 && worker->port_numbers[0] == worker->port_numbers[1]
               ? error_set(error, ERROR_INVALID, ARTIFACT_FILE ": worker.ports: both are %u on this host",
                           worker->port_numbers[0])
               : ERROR_OK;
}

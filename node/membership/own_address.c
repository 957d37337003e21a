#include "node/membership/own_address.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: its own file, which disk_small_read() checks */

/** @return false: the file is missing, or can't be read */
static bool read_address(const struct config *config, char out[ADDRESS_BYTES_MAX])
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, config->data_dir, OWN_ADDRESS_FILE);
    SCOPED_BYTES(text, 0);
    const bool is_read = disk_small_read(path, &text, &error) == ERROR_OK && text.length > 0;
    if (is_read)
        snprintf(out, ADDRESS_BYTES_MAX, "%.*s", (int)text.length, (const char *)text.data);
    return is_read;
}

static bool is_configured(const struct config *config, const char *address)
{
    return strcasecmp(address, config->wire_advertise) == 0;
}

static bool is_confirmed(const struct config *config)
{
    char address[ADDRESS_BYTES_MAX];
    return read_address(config, address) && is_configured(config, address);
}

enum error_code own_address_confirm(const struct config *config, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, config->data_dir, OWN_ADDRESS_FILE);
    return is_confirmed(config) ? ERROR_OK : disk_small_write(path, span_text(config->wire_advertise), error);
}

/* A full disk must not keep a node from starting. */
void own_address_note(const struct config *config)
{
    struct error error = {0};
    if (own_address_confirm(config, &error) != ERROR_OK)
        log_warn("node", "can't store this node's address", "error=\"%s\"", error.message);
}

enum error_code own_address_check(struct service *service, struct error *error)
{
    const struct config *config = service->config;
    struct consensus_member members[NODES_MAX];
    char stored[ADDRESS_BYTES_MAX];
    const char *former = config->wire_advertise;
    uint32_t count = 0, voters = 0;
    bool votes = false;
    if (consensus_last_members(service->consensus, members, &count, error) != ERROR_OK)
        return error->code;
    status_refresh(service);
    for (const struct consensus_member *member = members; member < members + count; member++) {
        voters += member->role == MEMBER_VOTER;
        if (member->node_id == service->now.node_id) {
            votes = member->role == MEMBER_VOTER;
            former = member->address;
        }
    }
    const struct member_row *record = members_find(&service->members, service->now.node_id);
    if (read_address(config, stored))
        former = stored;
    else if (record != NULL && record->address[0] != '\0')
        former = record->address;
    if (is_configured(config, former) || (votes && voters == 1)) {
        own_address_note(config);
        return ERROR_OK;
    }
    consensus_keep_apart(service->consensus);
    status_refresh(service);
    log_error("node", "waiting for a confirmation", "was=%s is=%s go_on=\"%s\"", former,
              config->wire_advertise, absence(service));
    return ERROR_OK;
}

void own_address_turn(struct service *service)
{
    if (!service->now.is_apart || service->stopping || !is_confirmed(service->config))
        return;
    log_info("node", "the move is confirmed", "wire=%s", service->config->wire_advertise);
    service->ends.again(service->ends.context);
}

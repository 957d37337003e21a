/* Activates a kill switch at every member that this machine reaches, without a quorum. */
#pragma once

#include "tools/autonomy/cli/cli.h"

struct spread_request {
    const char *path, *body;
    uint64_t timeout_ms; /* of each request */
    bool has_begun;      /* the node that answered last has taken it already, and is left out */
};

struct spread {
    struct json_t *obeying; /* a new array of names */
    uint32_t obeying_voters, voters;
    uint32_t missing; /* members that haven't confirmed it */
    bool is_stored;   /* by one of them */
    bool is_unknown;  /* one of them may have taken it without answering */
};

/** The client must have had an answer from a node. */
struct spread switch_spread(struct cli *cli, const struct spread_request *request);

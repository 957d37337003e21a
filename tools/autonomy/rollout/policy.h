/* What other commands say about policies. */
#pragma once

struct cli;

/** Warns if the cluster has roles, but no responder. An older node doesn't tell. */
void policy_warn_of_responders(struct cli *cli);

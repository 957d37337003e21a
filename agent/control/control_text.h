/* What the agent says of itself to people on its host, as JSON.
 *
 * Threads: any. */
#pragma once

#include "agent/agent.h"

struct control_relay;
struct json_t;

/** {name, agent_version, control_plane, renewal_failure, artifacts: [...]}: a new reference. */
struct json_t *control_status(struct agent *agent);
/** How the files of the version in use differ from what was unpacked, and the links to them from elsewhere:
 * {name, version, folder, data, unlocked_until, repairing, differences: [{path, kind, fault}]}.
 * @param report  of an artifact with a version in use; @param out  a new reference
 * @return ERROR_CONFLICT: nobody knows what was unpacked */
enum error_code control_verify(struct agent *agent, const struct unit_report *report, struct json_t **out,
                               struct error *error) MUST_USE;
/** {name, version, files: [{path, sha256}]}: what was unpacked. Likewise. */
enum error_code control_manifest(struct agent *agent, const struct unit_report *report, struct json_t **out,
                                 struct error *error) MUST_USE;
/** {healthy, checks: [{name, ok, detail, mend}]}: `mend` is a command or a setting. A new reference. */
struct json_t *control_doctor(struct agent *agent, const struct control_relay *relay);

/* Bounds that more than one folder needs, each with its unit and its reason. What one module bounds stands
 * there. */
#pragma once

#define COMMAND_BYTES_MAX    (64u * 1024u)   /* one command as it stands in the log */
#define GROUP_BYTES_MAX      (1024u * 1024u) /* what one loop turn submits: one sync, one WriteBatch */
#define GROUP_COMMANDS_MAX   1024u
#define FRAME_BYTES_MAX      (2u * 1024u * 1024u) /* one frame on the wire: a group with its framing fits */
#define NODES_MAX            15u                  /* members of a cluster, standbys and spares included */
#define ADDRESS_BYTES_MAX    256u                 /* "host:port", with its NUL */
#define TIMEOUT_MAX_MS       60000u               /* the longest that a client may ask a node to wait */
#define NAME_BYTES_MAX       128u                 /* ids, keys, names: [A-Za-z0-9][A-Za-z0-9._-]{0,127} */
#define REASON_BYTES_MAX     1024u                /* a sentence of a person */
#define REQUEST_ID_BYTES_MAX 128u
#define PRINCIPAL_ANONYMOUS  "anonymous" /* a client that gave no name */
#define PRINCIPAL_BYTES_MAX  256u
/* Who acts with `autonomyd admin-token`: "admin-token@n1", with the node that made it. */
#define PRINCIPAL_ROOT       "admin-token@"
/* An agent: "host:edge-17". It speaks for this host only. */
#define PRINCIPAL_HOST       "host:"
#define CLUSTER_ID_BYTES     33u /* 32 hex digits and a NUL */
#define DIGEST_BYTES         32u /* SHA-256 */

/* What agents take, and nodes send no more. */
#define AGENT_READERS_MAX    8u               /* workers that an artifact of files may name */
#define AGENT_ARTIFACTS_MAX  64u              /* of a host; offers in one answer, too */
#define AGENT_URL_BYTES_MAX  2047u            /* of an offer */
#define AGENT_RETRYING       "still trying: " /* begins a report's detail that is about the offer under way */
#define UPLOADED_URL         "cluster://"     /* and its digest: the URL of an archive that the nodes store */
#define UPLOADED_CHUNK_BYTES (512u * 1024u)   /* of it, at most, in one request */
/** In place of a version: the artifact is uninstalled. No archive's version has a blank. */
#define HOST_NO_VERSION      "no version"
#define STAGED_CHANGES_MAX   8u /* flag changes that are under way at a time */
#define STAGED_NAME                                                                                          \
    "staged-flags." /* begins the name under which plans and hosts have one of them, in the place of an artifact */
#define STAGED_PLAN_ID "flags-"                /* begins the id of its plan */
#define STAGED_READ    "a program has read it" /* a host's `detail` about one */

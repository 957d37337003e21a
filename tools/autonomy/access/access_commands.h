/* The rows of `autonomy rbac`, `login` and `logout` in the table of commands (commands.c). */
#pragma once

#include "tools/autonomy/cli/cli.h"

extern const struct flag with_limits[], with_issuer[], with_sign_on[];
enum cli_exit run_issuer_add(struct cli *cli);
enum cli_exit run_issuer_list(struct cli *cli);
enum cli_exit run_issuer_remove(struct cli *cli);

/* clang-format off */
#define ACCESS_COMMANDS \
    {.path = "rbac assign", \
     .summary = "Give someone a role", \
     .run = run_rbac_assign, \
     .sets = {with_role, with_limits, with_server_write, with_output_text}, \
     .positional = "WHO", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "The very first role must be admin. From then on, a name without a role may do nothing. " \
               "Needs a cluster with security on. WHO may be a group or a job of an issuer, such as " \
               "okta:sre, and may then end with *. Assigning a role again replaces its limits.", \
     .example = "autonomy rbac assign bob@example.com --role operator --reason \"on call from Monday\""}, \
    {.path = "rbac unassign", \
     .summary = "Remove a role", \
     .run = run_rbac_unassign, \
     .sets = {with_role, with_server_write, with_output_text}, \
     .positional = "WHO", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "Takes effect on each node as soon as the node has applied it. The last admin can't be " \
               "removed.", \
     .example = "autonomy rbac unassign bob@example.com --role operator --reason \"moved to another team\""}, \
    {.path = "rbac list", \
     .summary = "Who has which roles", \
     .run = run_rbac_list, \
     .sets = {with_server_read, with_watched, with_output_text}, \
     .example = "autonomy rbac list"}, \
    {.path = "rbac whoami", \
     .summary = "Who you are to the cluster, and what you may do", \
     .run = run_rbac_whoami, \
     .sets = {with_server_read, with_output_text}, \
     .example = "autonomy rbac whoami"}, \
    {.path = "rbac check", \
     .summary = "May I do this? Exit code 4 if not", \
     .run = run_rbac_check, \
     .sets = {with_server_read, with_output_text}, \
     .positional = "PERMISSION", \
     .positional_min = 1, \
     .positional_max = 1, \
     .example = "autonomy rbac check rollout:recover"}, \
    {.path = "rbac break-glass", \
     .summary = "Take the operator role temporarily, in an emergency", \
     .run = run_rbac_break_glass, \
     .sets = {with_break_glass, with_server_write, with_output_text}, \
     .needs_operator = true, \
     .detail = \
         "For responders, or for any person until an admin has named a responder. The reason must be at " \
         "least 20 characters long. Everything you do meanwhile is marked in the trail, and autonomy ha " \
         "status shows the break-glass until someone else has acknowledged it.", \
     .example = "autonomy rbac break-glass --reason \"checkout is down, nobody on call answers\""}, \
    {.path = "rbac acknowledge", \
     .summary = "Confirm that you reviewed someone's break-glass", \
     .run = run_rbac_acknowledge, \
     .sets = {with_reason, with_server_write, with_output_text}, \
     .positional = "WHO", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "Ends it if it is still active.", \
     .example = "autonomy rbac acknowledge bob@example.com --reason \"it was right\""}, \
    {.path = "rbac renew-authority", \
     .summary = "Replace the cluster's certificate authority", \
     .run = run_rbac_renew_authority, \
     .sets = {with_reason_must, with_server_write_long, with_confirmed, with_output_text}, \
     .needs_operator = true, \
     .detail = \
         "Use this if someone may have a copy of authority.key. The cluster keeps serving, tokens and " \
         "certificates stay valid, and clients that trust the old authority also trust the new one. " \
         "Invitations and tokens from autonomyd admin-token stop working.", \
     .example = "autonomy rbac renew-authority --reason \"the disk of n3 was stolen\""}, \
    {.path = "rbac token issue", \
     .summary = "Give someone a token or a certificate", \
     .run = run_credential_issue, \
     .sets = {with_credential, with_server_once, with_output_text}, \
     .positional = "WHO", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = \
         "The token is shown once; the cluster keeps only its digest. Anyone who holds it can act as WHO.", \
     .example = "autonomy rbac token issue ci@example.com --for 30d --reason \"deploys from CI\""}, \
    {.path = "rbac token list", \
     .summary = "Tokens and certificates, with owners", \
     .run = run_credential_list, \
     .sets = {with_server_read, with_watched, with_output_text}, \
     .example = "autonomy rbac token list"}, \
    {.path = "rbac token revoke", \
     .summary = "Revoke one by its id, or all that someone has", \
     .run = run_credential_revoke, \
     .sets = {with_credential_revoke, with_server_write, with_output_text}, \
     .positional = "ID|WHO", \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = \
         "Takes effect on each node as soon as the node has applied it, even for open connections. " \
         "Anyone may revoke their own. With --issued-before and no name, all older ones are revoked, " \
         "except those of hosts and the token you are using.", \
     .example = "autonomy rbac token revoke bob@example.com --reason \"lost laptop\""}, \
    {.path = "rbac issuer add", \
     .summary = "Let people or jobs log in with an issuer's JWTs", \
     .run = run_issuer_add, \
     .sets = {with_issuer, with_server_write, with_output_text}, \
     .positional = "NAME", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "Its groups and jobs are then named NAME:..., and get roles with rbac assign. Adding it " \
               "again replaces it; its sessions end unless only --keys or --session change.", \
     .example = "autonomy rbac issuer add okta --url https://example.okta.com --client-id 0oa1b2 --domain example.com " \
                "--reason \"single sign-on\""}, \
    {.path = "rbac issuer list", \
     .summary = "Issuers that people and jobs can use", \
     .run = run_issuer_list, \
     .sets = {with_server_read, with_output_text}, \
     .example = "autonomy rbac issuer list"}, \
    {.path = "rbac issuer remove", \
     .summary = "Remove an issuer, and end its sessions", \
     .run = run_issuer_remove, \
     .sets = {with_reason_must, with_server_write, with_confirmed, with_output_text}, \
     .positional = "NAME", \
     .positional_min = 1, \
     .positional_max = 1, \
     .needs_operator = true, \
     .detail = "The roles of its groups stay, and apply again to a new issuer of that name.", \
     .example = "autonomy rbac issuer remove okta --reason \"moved to another provider\""}, \
    {.path = "login", \
     .summary = "Log in to a cluster", \
     .run = run_login, \
     .sets = {with_sign_on, with_login}, \
     .positional = "URL", \
     .positional_max = 1, \
     .detail = \
         "Saves the token and the cluster's authority for all later commands. The output of autonomyd " \
         "admin-token has everything you need; with --operator you then get your own token, and the " \
         "first person to do so becomes admin. With --sso you sign in with your company's issuer, and " \
         "with --jwt-file or AUTONOMY_JWT a job presents its JWT; both get a session that ends within " \
         "hours.", \
     .example = "autonomy login https://n1.example.net:7101"}, \
    {.path = "logout", \
     .summary = "Revoke and forget your token or session", \
     .run = run_logout, \
     .sets = {with_server_write}, \
     .example = "autonomy logout"}
/* clang-format on */

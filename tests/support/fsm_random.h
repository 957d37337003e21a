/* Random commands of every type, good ones and ones that the state refuses, from one seed: the same seed
 * gives the same log on every machine. Few names and few request ids, so that commands meet each other's
 * effects. */
#pragma once

#include "support/fsm_draws.h"
#include "support/fsm_random_scopes.h"
#include "support/fsm_random_sealing.h"

FIXTURE_FN void random_plan(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    snprintf(
        json, bytes,
        "{\"plan_id\": \"p%u\", \"artifact\": {\"name\": \"app\", \"version\": \"2.%u\"%s}, \"stages\": ["
        "{\"stage_id\": \"s0\", \"target\": %s, \"gates\": %s}, {\"stage_id\": \"s1\", \"gates\": %s}, "
        "{\"stage_id\": \"s2\"}], \"publish\": %s, \"reason\": \"r%u\"%s%s}",
        (a.d[3] % 12), (a.d[4] % 9), (a.d[5] % 4) ? ", \"previous_version\": \"1.0\"" : "",
        PICK(a.d[0], "{\"percent\": 30}", "{\"nodes\": [\"e0\", \"e1\", \"e2\"]}",
             "{\"labels\": {\"site\": \"lab\"}}"),
        PICK(a.d[1], "[]", "[{\"kind\": \"manual\"}]", "[{\"kind\": \"time_soak\", \"seconds\": 600}]",
             "[{\"kind\": \"success_ratio\", \"min_percent\": 50}, {\"kind\": \"time_soak\", "
             "\"seconds\": 5}]"),
        PICK(a.d[2], "[]", "[{\"kind\": \"manual\"}, {\"kind\": \"health\"}]",
             "[{\"kind\": \"time_soak\", \"seconds\": 60}]"),
        (a.d[6] % 4) ? "true" : "false", (a.d[7] % 100),
        (a.d[8] % 5) ? "" : ", \"start_at\": \"2026-01-01T12:00:00Z\"",
        a.d[9] % 3 == 0 ? ", \"monitor\": {\"preset\": \"staging\"}" : "");
    add_members(PICK(a.d[7], "", "", "\"one_per\": \"site\""), json, bytes);
}

FIXTURE_FN const char *random_rollout(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    const unsigned plan = random_below(r, 12), stage = random_below(r, 4);
    switch (random_below(r, 13)) {
    case 0:
    case 12:
        random_plan(r, json, bytes);
        return "rollout.create";
    case 1:
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"stage_id\": \"s%u\", \"reason\": \"bad\"}", plan,
                 stage);
        return "rollout.halt";
    case 2:
        snprintf(json, bytes,
                 "{\"plan_id\": \"p%u\", \"strategy\": \"%s\", \"reason\": \"bad\", \"pace\": \"%s\"}", plan,
                 PICK(a.d[0], "retry", "retry", "rollback", "skip_failed"),
                 PICK(a.d[1], "immediate", "staged"));
        add_members(PICK(a.d[2], "", "", "\"despite_down\": true", "\"despite_one_per\": true",
                         "\"with_plans\": [\"p1\", \"p2\"]"),
                    json, bytes);
        if (a.d[3] % 4 == 0)
            add_members("\"final\": true", json, bytes);
        return "rollout.recover";
    case 3:
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"stage_id\": \"s%u\"}", plan, stage);
        return "rollout.gate.approve";
    case 4:
        if (a.d[9] % 2 == 0) {
            snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"stage_id\": \"s0\", \"end\": %u}", plan,
                     a.d[1] % 1000000);
            return "rollout.share";
        }
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"stage_id\": \"s%u\"}", plan, stage);
        return "rollout.evaluate";
    case 5:
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"reason\": \"r\"}", plan);
        if (a.d[9] % 16 == 11)
            return "rollout.delete";
        return PICK(a.d[0], "rollout.publish", "rollout.pause", "rollout.resume", "rollout.cancel");
    case 6:
        snprintf(json, bytes, "{\"target\": \"%s\", \"resource\": \"p%u%s\", \"reason\": \"bad\"}",
                 PICK(a.d[0], "rollout_plan", "rollout_stage", "ha_leader_resign", "relay_deadletter"), plan,
                 PICK(a.d[1], "", "/s0", "/s1"));
        return "rollback.execute";
    default:
        snprintf(json, bytes,
                 "{\"plan_id\": \"p%u\", \"node_id\": \"e%u\", \"state\": \"%s\", \"version\": \"2\", "
                 "\"labels\": {\"site\": \"%s\"}}",
                 plan, (a.d[2] % 12),
                 PICK(a.d[0], "offered", "activated", "activated", "failed", "reverted", "revert_failed"),
                 PICK(a.d[1], "lab", "shop"));
        return "rollout.node";
    }
}

/* Who may do what, and with what he proves it. @return NULL: something else this time */
FIXTURE_FN const char *random_access(const struct draws a, char *json, size_t bytes)
{
    switch (a.d[4] % 12) {
    case 1:
        snprintf(
            json, bytes,
            "{\"principal\": \"bob\", \"permission\": \"read\", \"action\": \"look\", \"unrecorded\": %u}",
            a.d[1] % 3);
        return "access.denied";
    case 2:
        snprintf(
            json, bytes,
            "{\"principal\": \"%s\", \"kind\": \"%s\", \"digest\": \"%064x\", \"valid_s\": %u, \"reason\": "
            "\"r\"}",
            PICK(a.d[1], "alice", "bob", "carol", "admin-token@n1"), PICK(a.d[2], "token", "certificate"),
            a.d[3] % 4, 60 + a.d[0] % 5000);
        return "credential.add";
    case 3:
        snprintf(json, bytes, "{\"credential\": \"%s\", \"reason\": \"r\"}",
                 PICK(a.d[1], "alice", "bob", "0000000000000000"));
        return "credential.revoke";
    case 4:
        snprintf(json, bytes, "{\"reason\": \"nobody else answers at night\", \"valid_s\": %u}",
                 60 + a.d[0] % 5000);
        return "break_glass.begin";
    case 5:
        snprintf(json, bytes, "{\"principal\": \"%s\"}", PICK(a.d[1], "alice", "bob", "carol"));
        return "break_glass.acknowledge";
    case 6:
        snprintf(json, bytes, "{\"pin\": \"%064x\", \"reason\": \"r\"}", a.d[1] % 4);
        return "authority.renew";
    default:
        return NULL;
    }
}

FIXTURE_FN const char *random_invitation(const struct draws *a, char *json, size_t bytes)
{
    if (a->d[0] % 3 == 0) {
        snprintf(json, bytes, "{\"reason\": \"r\"}");
        return "invitation.end_all";
    }
    snprintf(json, bytes,
             "{\"digest\": \"%064x\", \"key\": \"%064x\", \"node\": \"n2\", \"inviter\": \"n1\", "
             "\"nodes_max\": 2, "
             "\"until_s\": %s}",
             a->d[1] % 2, a->d[2] % 4, PICK(a->d[3], "1", "4102444800", "4102444800"));
    return "invitation.use";
}

FIXTURE_FN const char *random_host_invitation(const struct draws *a, char *json, size_t bytes)
{
    if (a->d[0] % 5 == 0) {
        snprintf(json, bytes, "{\"invitation_id\": \"%016x\", \"reason\": \"r\"}", 0u);
        return "invitation.revoke";
    }
    if (a->d[0] % 5 <= 2) {
        snprintf(json, bytes,
                 "{\"digest\": \"%064x\", \"names\": \"*\", \"forget_after_ms\": 1000, "
                 "\"valid_s\": 86400, \"reason\": \"r\"}",
                 0u);
        return "invitation.add";
    }
    snprintf(json, bytes, "{\"invitation\": \"%064x\", \"token\": \"%016x%048x\", \"host_id\": \"h%u\"}", 0u,
             a->d[1] % 16, 0u, a->d[2] % 8);
    return "host.join";
}

/* Incidents about the plans, switches and hosts of the other commands. */
FIXTURE_FN const char *random_incident(const struct draws *a, char *json, size_t bytes)
{
    const uint32_t id = 1 + a->d[1] % 6;
    switch (a->d[0] % 5) {
    case 0:
        snprintf(json, bytes, "{\"title\": \"t\", \"attach\": [\"switch/DISABLE_NEW\"]}");
        return "incident.open";
    case 1:
        snprintf(json, bytes, "{\"incident_id\": \"%u\", \"text\": \"t\"}", id);
        return "incident.note";
    case 2:
        snprintf(json, bytes, "{\"incident_id\": \"%u\", \"attach\": [\"%s%u\"]}", id,
                 PICK(a->d[2], "plan/p", "plan/p", "switch/k", "host/e", "fix="), a->d[3] % 6);
        return "incident.attach";
    case 3:
        snprintf(json, bytes, "{\"incident_id\": \"%u\"%s}", id, PICK(a->d[2], "", ", \"reason\": \"r\""));
        return "incident.close";
    default:
        snprintf(json, bytes, "{\"name\": \"DISABLE_NEW\", \"behind\": %u}", a->d[2] % 2);
        return "incident.reach";
    }
}

/* Issuers, sessions, limits, and the tokens of hosts. */
FIXTURE_FN const char *random_identity(const struct draws *a, const struct fixture_log *log, char *json,
                                       size_t bytes)
{
    switch (a->d[0] % 8) {
    case 0:
    case 1:
        snprintf(json, bytes,
                 "{\"name\": \"ci\", \"url\": \"https://ci\", \"audience\": \"%s\", \"jobs\": true, "
                 "\"reason\": \"r\"}",
                 PICK(a->d[1], "a", "b"));
        return "issuer.set";
    case 2:
        snprintf(json, bytes, "{\"name\": \"ci\", \"reason\": \"r\"}");
        return "issuer.remove";
    case 3:
        snprintf(json, bytes,
                 "{\"issuer\": \"ci\", \"version\": %u, \"subject\": \"job\", \"digest\": \"%064x\"}",
                 1 + a->d[1] % log->count, a->d[2] % 6);
        return "session.begin";
    case 4:
    case 5:
        snprintf(json, bytes, "{\"digest\": \"%064x\"}", a->d[1] % 6);
        return a->d[0] % 8 == 4 ? "credential.renew" : "credential.use";
    case 6:
        snprintf(json, bytes,
                 "{\"principal\": \"%s\", \"role\": \"operator\", \"only\": [\"%s\"], \"reason\": \"r\"}",
                 PICK(a->d[1], "bob", "ci:*"), PICK(a->d[2], "rollout:app", "flag:f*"));
        return "role.assign";
    default:
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"reason\": \"r\"}", a->d[1] % 6);
        return "rollout.halt_by_alert";
    }
}

/* People's accounts, and the keys of their issuer. */
FIXTURE_FN const char *random_account(const struct draws *a, const struct fixture_log *log, char *json,
                                      size_t bytes)
{
    switch (a->d[6] % 4) {
    case 0:
        snprintf(json, bytes,
                 "{\"name\": \"idp\", \"url\": \"https://idp\", \"audience\": \"a\", \"domain\": \"a\", "
                 "\"more_domains\": [\"b\"], \"reason\": \"r\"}");
        return "issuer.set";
    case 1:
        snprintf(json, bytes, "{\"principal\": \"kim@%s\", \"account\": \"%u\", \"reason\": \"r\"}",
                 PICK(a->d[1], "a", "b", "c"), a->d[2] % 3);
        return "account.rebind";
    case 2:
        snprintf(json, bytes, "{\"name\": \"idp\"}");
        return "issuer.check";
    default:
        snprintf(json, bytes, "{\"issuer\": \"idp\", \"version\": %u, \"node_id\": 1, \"key_count\": %u}",
                 1 + a->d[1] % log->count, a->d[2] % 2);
        return "issuer.report";
    }
}

/* Restarts, and hosts whose agents can do them. */
FIXTURE_FN const char *random_restart(const struct draws *a, char *json, size_t bytes)
{
    if (a->d[1] % 3 != 0) {
        snprintf(json, bytes, "{\"artifact\": \"%s\", \"reason\": \"r\"}",
                 PICK(a->d[2], "app", "app", "own"));
        if (a->d[3] % 3 == 0)
            add_members(PICK(a->d[4], "", "\"despite_one_per\": true"), json, bytes);
        return PICK(a->d[3], "fleet.restart", "fleet.restart.stop", "fleet.restart.resume");
    }
    snprintf(json, bytes,
             "{\"hosts\": [{\"host_id\": \"e%u\", \"agent_version\": \"0.3.0\", \"artifacts\": [{\"name\": "
             "\"app\", "
             "\"version\": \"2.1\", \"waiting_id\": \"1.1\", \"waits\": \"busy\", "
             "\"restart\": {\"restart_id\": \"1.1\", \"outcome\": \"failed\"}}]}]}",
             a->d[2] % 12);
    return "host.report";
}

/* A host in trouble, as agents describe it. */
FIXTURE_FN const char *random_facts(const struct draws *a, char *json, size_t bytes)
{
    snprintf(
        json, bytes,
        "{\"hosts\": [{\"host_id\": \"e%u\", \"agent_version\": \"0.5.0\", \"labels\": {\"site\": \"lab\"}, "
        "\"%s\": true, \"artifacts\": [{\"name\": \"app\", \"facts\": {\"installed\": \"2.%u\", "
        "\"health\": \"%s\", \"activity\": \"%s\", %s}}]}]}",
        a->d[1] % 12, PICK(a->d[2], "lacks_second", "flags_unwritten"), a->d[3] % 9,
        PICK(a->d[4], "unhealthy", "crashing"), PICK(a->d[5], "idle", "switching", "returning"),
        a->d[7] % 4 == 0 ? PICK(a->d[6], "\"failing\": 1", "\"failing\": 2")
                         : PICK(a->d[6], "\"borrowed_hook_failed\": true", "\"owes_undrain\": true",
                                "\"wants_retry\": true"));
    return "host.report";
}

/* It is mostly removed, because a required one refuses most plans. */
FIXTURE_FN const char *random_policy(const struct draws *a, char *json, size_t bytes)
{
    const bool sets = a->d[1] % 3 == 0;
    snprintf(json, bytes, "{\"pattern\": \"w*\", \"reason\": \"r\"%s}",
             !sets ? ""
                   : PICK(a->d[2], ", \"required\": true", ", \"after\": {\"site\": \"lab\"}",
                          ", \"guard\": {\"max_parallel\": 2}"));
    return sets ? "policy.set" : "policy.remove";
}

FIXTURE_FN const char *random_maintenance(const struct draws *a, char *json, size_t bytes)
{
    if (a->d[2] % 2 == 0) {
        snprintf(json, bytes, "{\"host_id\": \"e%u\", \"reason\": \"r\"}", a->d[1] % 3);
        return PICK(a->d[3], "host.drain", "host.undrain");
    }
    snprintf(json, bytes,
             "{\"hosts\": [{\"host_id\": \"e%u\", \"agent_version\": \"0.6.0\", \"drain\": \"%s\"}]}",
             a->d[1] % 3, PICK(a->d[3], "none", "finished", "failing"));
    return "host.report";
}

FIXTURE_FN const char *random_pin(const struct draws *a, char *json, size_t bytes)
{
    snprintf(json, bytes, "{\"host_id\": \"e%u\", \"artifact\": \"web\", \"reason\": \"r\"}", a->d[1] % 12);
    return PICK(a->d[2], "host.pin", "host.unpin");
}

FIXTURE_FN const char *random_run_or_stop(const struct draws *a, char *json, size_t bytes)
{
    const char *type = PICK(a->d[3], "host.stop", "host.start", "host.run", "host.cancel_run");
    snprintf(json, bytes, "{\"host_id\": \"e%u\", \"artifact\": \"web\", \"reason\": \"r\"%s}", a->d[1] % 3,
             strcmp(type, "host.run") == 0 ? ", \"command\": \"flush\"" : "");
    return type;
}

/* What hosts say: versions that plans roll out, offers that they may have heard of, or never. */
FIXTURE_FN const char *random_host(struct fsm_random *r, const struct fixture_log *log, char *json,
                                   size_t bytes)
{
    const struct draws a = random_draws(r);
    if (a.d[0] % 16 == 0) {
        snprintf(json, bytes, "{\"host_id\": \"e%u\", \"reason\": \"r\"}", a.d[1] % 12);
        return "host.remove";
    }
    if (a.d[0] % 32 == 31)
        return random_pin(&a, json, bytes);
    if (r->level >= LEVEL_8 && a.d[0] % 8 == 5)
        return random_run_or_stop(&a, json, bytes);
    if (a.d[0] % 16 == 11)
        return random_maintenance(&a, json, bytes);
    if (a.d[0] % 16 == 14)
        return random_policy(&a, json, bytes);
    if (a.d[0] % 32 == 17) { /* a host that is ahead */
        snprintf(
            json, bytes,
            "{\"hosts\": [{\"host_id\": \"e%u\", \"followed\": \"c%u\", \"artifacts\": [{\"name\": \"web\", "
            "\"version\": \"1.%u\"}], \"memory\": {\"switches\": {\"stop\": \"cart\"}}}]}",
            a.d[1] % 12, a.d[2] % 3, a.d[3] % 9);
        return "host.report";
    }
    if (a.d[0] % 16 == 1) {
        snprintf(json, bytes, "{\"cluster_id\": \"c%u\", \"reason\": \"r\"}", a.d[1] % 3);
        return "fleet.adopt";
    }
    if (a.d[0] % 64 == 34) {
        snprintf(json, bytes, "{\"keep_seconds\": %u, \"reason\": \"r\"}", a.d[1] % 3 * 60);
        return "retention.set";
    }
    if (a.d[0] % 64 == 2) {
        snprintf(json, bytes, "{\"listened_ms\": %u}", a.d[1] % 60 * 1000);
        return "host.forget";
    }
    if (a.d[0] % 16 == 2) {
        snprintf(json, bytes, "{\"hosts\": [\"e%u\", \"e%u\"]}", a.d[1] % 12, a.d[2] % 12);
        return "host.silent";
    }
    if (a.d[0] % 16 == 3) {
        snprintf(json, bytes,
                 "{\"target\": \"relay_deadletter\", \"resource\": \"e%u/%08x/hub\", \"strategy\": \"%s\", "
                 "\"reason\": \"r\"}",
                 a.d[1] % 12, a.d[2] % 3, PICK(a.d[3], "retry", "force", "purge"));
        return "rollback.execute";
    }
    if (a.d[9] % 10 == 1)
        return random_account(&a, log, json, bytes);
    if (a.d[9] % 5 == 0)
        return random_identity(&(struct draws){{a.d[6], a.d[1], a.d[2]}}, log, json, bytes);
    if (a.d[0] % 16 >= 12)
        return random_restart(&a, json, bytes);
    if (a.d[0] % 16 == 5)
        return random_facts(&a, json, bytes);
    if (a.d[0] % 16 == 4) {
        snprintf(json, bytes,
                 "{\"hosts\": [{\"host_id\": \"e%u\", \"relay\": {\"deadletters\": 1, \"letters\": "
                 "[{\"segment_id\": "
                 "\"%08x\", \"peer_id\": \"hub\"}], \"ends\": [{\"order_id\": \"%u.1\"}]}}]}",
                 a.d[1] % 12, a.d[2] % 3, a.d[3] % 500);
        return "host.report";
    }
    snprintf(
        json, bytes,
        "{\"hosts\": [{\"host_id\": \"e%u\", \"labels\": {\"site\": \"%s\"}, \"artifacts\": [%s{\"name\": "
        "\"app\", \"version\": \"%s%u\", \"offer_id\": \"%u\", \"failed\": %s}]}, {\"host_id\": \"e%u\"}]}",
        a.d[1] % 12, PICK(a.d[2], "lab", "shop"),
        PICK(a.d[3], "", "{\"name\": \"own\", \"version\": \"1\"}, "), PICK(a.d[4], "2.", "2.", "1."),
        a.d[5] % 9, log->count - a.d[6] % (log->count < 40 ? log->count + 1 : 40),
        PICK(a.d[7], "false", "false", "true"), a.d[8] % 12);
    return "host.report";
}

/* What the leader makes of what hosts count. */
FIXTURE_FN const char *random_monitor(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    const uint32_t plan = a.d[0] % 3 ? r->watched_plan : a.d[1] % 12, errors = a.d[5] % 3 * 30;
    if (a.d[2] % 8 == 0) {
        snprintf(json, bytes, "{\"plan_id\": \"p%u\", \"reason\": \"r\"}", plan);
        return PICK(a.d[3], "monitor.stop", "monitor.acknowledge", "monitor.acknowledge");
    }
    if (a.d[2] % 16 == 15) {
        snprintf(json, bytes,
                 "{\"plan_id\": \"p%u\", \"failing\": %u, \"hosts\": 3, \"errors\": %u, \"requests\": 100}",
                 plan, a.d[3] % 3, errors);
        return "monitor.regression";
    }
    if (a.d[2] % 8 < 3) {
        r->watched_plan = a.d[1] % 12;
        snprintf(json, bytes,
                 "{\"plan_id\": \"p%u\", \"stage_id\": \"s%u\", \"settings\": {\"watch_ms\": %u}}",
                 r->watched_plan, a.d[3] % 3, (a.d[4] % 3 + 1) * 100000u);
        return "monitor.start";
    }
    snprintf(json, bytes,
             "{\"plan_id\": \"p%u\", \"watch\": %u, \"number\": %u, \"sums\": {\"hosts\": 3, \"errors\": %u, "
             "\"requests\": 100, \"probe_failures\": %u, \"worst\": [\"e1: slow\"]}}",
             plan, a.d[6] % 2 + 1, a.d[3] % 5 + 1, errors, a.d[4] % 4 == 0 ? 2u : 0u);
    return "monitor.check";
}

/* Who is told of alerts, and how far each is. */
FIXTURE_FN const char *random_alert(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    if (r->level >= LEVEL_8 && a.d[7] % 4 == 0)
        return random_sealing(a.d[2], r->alert_target, r->alert_number, json, bytes);
    if (a.d[1] % 16 == 7) {
        snprintf(json, bytes,
                 "{\"outages\": [{\"artifact\": \"web\", \"text\": \"It is down\", \"hosts\": %u}]}",
                 a.d[4] % 3);
        return "attention.report";
    }
    if (a.d[1] % 8 == 7) {
        snprintf(
            json, bytes,
            "{\"items\": [{\"id\": \"%s\", \"condition\": %s, \"text\": \"It is away\", \"hosts\": %u}]}",
            PICK(a.d[2], "node/n1", "hosts/silent"), PICK(a.d[3], "\"silent\"", "null"), a.d[4] % 3);
        return "attention.report";
    }
    switch (a.d[1] % 8) {
    case 0:
    case 1:
        snprintf(json, bytes, "{\"name\": \"t%u\", \"reason\": \"r\"}", a.d[2] % 3);
        return PICK(a.d[1], "alert.target.remove", "alert.rule.remove");
    case 2:
        snprintf(json, bytes,
                 "{\"name\": \"t%u\", \"match\": {\"a\": \"b\"}, \"artifact\": \"%s\", \"reason\": \"r\"}",
                 a.d[2] % 3, PICK(a.d[3], "app", "{labels.a}", "{a}"));
        return "alert.rule.set";
    case 3:
    case 4:
        snprintf(json, bytes, "{\"name\": \"t%u\", \"url\": \"%s\", \"topics\": [%s], \"reason\": \"r\"}",
                 a.d[2] % 3, PICK(a.d[3], "http://h/a", "https://h", "https://u:p@h"),
                 PICK(a.d[4], "", "\"quorum\"", "\"kill-switch\", \"delivery\"", "\"weather\""));
        r->alert_target = a.d[2] % 3;
        return "alert.target.set";
    default:
        snprintf(json, bytes,
                 "{\"targets\": [{\"name\": \"t%u\", \"number\": %u, \"delivered\": %u, \"refused\": %u, "
                 "\"gone\": %s, "
                 "\"detail\": \"it answered 400\"}]}",
                 r->alert_target, r->alert_number | (r->alert_number == 0), a.d[4] % 2000,
                 a.d[5] % 3 ? 0 : a.d[4] % 2000, PICK(a.d[6], "false", "false", "true"));
        return "alert.progress";
    }
}

FIXTURE_FN const char *random_removal(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    const char *access = random_access(a, json, bytes);
    if (access)
        return access;
    if (a.d[4] % 8 == 0) {
        snprintf(json, bytes, "{\"principal\": \"%s\", \"role\": \"%s\", \"reason\": \"r\"}",
                 PICK(a.d[1], "alice", "bob", "carol"),
                 PICK(a.d[2], "admin", "admin", "admin", "operator", "viewer"));
        return PICK(a.d[3], "role.assign", "role.unassign");
    }
    if (a.d[0] % 4 == 0) {
        snprintf(json, bytes, "{\"name\": \"%s\", \"reason\": \"r\"}",
                 PICK(a.d[1], "k0", "k1", "k2", "DISABLE_NEW"));
        return "switch.delete";
    }
    if (a.d[7] % 5 == 0) {
        snprintf(json, bytes, "{\"name\": \"%s\"%s}", PICK(a.d[0], "k0", "k1", "DISABLE_NEW"),
                 a.d[6] % 2 ? "" : ", \"reason\": \"r\", \"approver\": \"carol\", \"root_cause\": \"c\"");
        return a.d[6] % 2 ? "switch.approve_reset" : "switch.ask_reset";
    }
    if (a.d[5] % 4 == 1) {
        snprintf(json, bytes,
                 "{\"act_id\": \"a%u\", \"name\": \"%s\", \"reason\": \"r\", \"actor\": \"ann\", \"at\": "
                 "\"%s\"}",
                 a.d[6] % 90, PICK(a.d[0], "k0", "k1", "k9", "DISABLE_NEW"),
                 PICK(a.d[1], "2025-12-31T00:00:00Z", "2026-01-03T00:00:00Z"));
        return "switch.activate_local";
    }
    if (a.d[5] % 4 == 2) {
        snprintf(
            json, bytes,
            "{\"flags\": [{\"key\": \"%s\", \"type\": \"%s\", \"off\": %s, %s\"definition\": {\"variants\": "
            "{\"a\": %u}}}, {\"key\": \"%s\", \"type\": \"integer\", \"default\": 1, \"definition\": {}}], "
            "\"reason\": \"r\"}",
            PICK(a.d[0], "f0", "f1", "f4"), PICK(a.d[1], "integer", "number"), PICK(a.d[2], "true", "false"),
            PICK(a.d[3], "\"default\": 3, ", ""), a.d[6] % 3, PICK(a.d[4], "f2", "f5", "f0", "PROMPT_MODE"));
        return "flags.import";
    }
    snprintf(json, bytes, "{\"key\": \"%s\", \"reason\": \"r\"%s}",
             PICK(a.d[1], "f0", "f1", "f2", "f3", "f3", "PROMPT_MODE", "DISABLE_NEW"),
             PICK(a.d[2], "", "", "", ", \"expected_version\": 2"));
    return a.d[3] % 3 == 2 ? "flags.undo" : PICK(a.d[3], "flag.unset", "flag.delete");
}

FIXTURE_FN const char *random_flag(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    const unsigned flag = random_below(r, 4);
    if (a.d[9] % 24 == 3)
        return random_host_invitation(&a, json, bytes);
    if (a.d[9] % 24 == 1)
        return random_invitation(&a, json, bytes);
    if (a.d[9] % 24 == 2) {
        snprintf(json, bytes, "{\"name\": \"shop\", \"colour\": \"%s\", \"url\": \"%s\", \"reason\": \"r\"}",
                 PICK(a.d[0], "blue", "red", "pink"), PICK(a.d[1], "", "https://a/", "a"));
        return "label.set";
    }
    if (a.d[9] % 6 == 5)
        return random_incident(&a, json, bytes);
    if (a.d[9] % 3 == 0)
        return random_removal(r, json, bytes);
    switch (random_below(r, 6)) {
    case 0:
        snprintf(json, bytes, "{\"key\": \"f%u\", \"type\": \"%s\", \"default\": %s, \"safe\": %s%s}", flag,
                 PICK(a.d[0], "bool", "integer", "integer"), PICK(a.d[1], "true", "1"),
                 PICK(a.d[2], "false", "0"), a.d[3] % 4 ? ", \"reason\": \"r\"" : "");
        return "flag.define";
    case 1:
    case 2:
        snprintf(json, bytes, "{\"key\": \"%s\", \"value\": %s, \"reason\": \"r\"%s}",
                 PICK(a.d[0], "f0", "f1", "f2", "f3", "PROMPT_MODE", "DISABLE_NEW", "nothing"),
                 PICK(a.d[1], "1", "2", "3", "true", "\"1\"", "\"0\"", "\"text\""),
                 PICK(a.d[2], "", "", ", \"expected_version\": 1", ", \"expected_version\": 2"));
        return "flag.set";
    case 3:
        snprintf(json, bytes,
                 "{\"changes\": [{\"key\": \"f%u\", \"value\": %u}, {\"key\": \"%s\", \"value\": %u}], "
                 "\"reason\": \"r\"%s}",
                 flag, (a.d[1] % 50), PICK(a.d[0], "f0", "f1", "nothing"), (a.d[2] % 50),
                 a.d[1] % 3 == 0 ? ", \"guard\": {\"prove_seconds\": 1}" : "");
        return a.d[1] % 3 == 0 ? "flags.release" : "flags.set";
    case 4:
        snprintf(json, bytes, "{\"name\": \"k%u\", \"flags\": [\"f0\", \"f%u\"]}", (a.d[0] % 3), flag);
        return "switch.define";
    default:
        if (random_below(r, 2)) {
            snprintf(json, bytes, "{\"name\": \"%s\", \"reason\": \"r\"}",
                     PICK(a.d[0], "k0", "k1", "k9", "DISABLE_NEW"));
            return "switch.activate";
        }
        snprintf(json, bytes,
                 "{\"name\": \"%s\", \"reason\": \"r\", \"approver\": \"%s\", \"root_cause\": \"c\"}",
                 PICK(a.d[0], "k0", "k1", "DISABLE_NEW"), PICK(a.d[1], "alice", "carol"));
        return "switch.reset";
    }
}

FIXTURE_FN const char *random_backup(struct fsm_random *r, char *json, size_t bytes)
{
    const struct draws a = random_draws(r);
    if (a.d[0] % 6 == 5) {
        snprintf(json, bytes, "{\"backup_id\": \"b%u\", \"node\": \"n1\", \"checksum\": \"aa\"}",
                 a.d[1] % 40);
        return "backup.downloaded";
    }
    switch (a.d[0] % 6) {
    case 0:
        snprintf(json, bytes, "{\"backup_id\": \"b%u\", \"reason\": \"r\"}", a.d[1] % 40);
        return "backup.removed";
    case 1:
        snprintf(json, bytes, "{\"backup_id\": \"b%u\", \"from_cluster\": \"c\", \"index\": %u}", a.d[1] % 40,
                 a.d[2] % 900);
        return "backup.restored";
    case 2:
        snprintf(json, bytes, "{\"backup_id\": \"b%u\", \"damaged\": %s}", a.d[1] % 40,
                 PICK(a.d[2], "true", "false"));
        return "backup.checked";
    default:
        snprintf(json, bytes,
                 "{\"backup_id\": \"b%u\", \"node\": \"n%u\", \"path\": \"/b\", \"checksum\": \"aa\", "
                 "\"index\": %u, \"created_at\": \"2026-01-01T%02u:00:00Z\"}",
                 a.d[1] % 40, a.d[2] % 3, a.d[3] % 900, a.d[4] % 24);
        return "backup.created";
    }
}

FIXTURE_FN const char *random_recovery(struct fsm_random *r, const struct fixture_log *log, char *json,
                                       size_t bytes)
{
    const struct draws a = random_draws(r);
    if (a.d[3] % 4 == 0 && r->skipped > 0) {
        snprintf(json, bytes, "{\"index\": %u, \"node\": \"n1\", \"reason\": \"r\"}", r->skipped);
        return "entry.skipped";
    }
    if (a.d[3] % 4 == 0) {
        r->skipped = log->count + 1;
        snprintf(json, bytes, "{\"command\": \"tick\", \"digest\": \"00ff\"}");
        return "entry.skip";
    }
    switch (a.d[0] % 4) {
    case 0:
        snprintf(json, bytes, "{\"strategy\": \"%s\", \"reason\": \"r\", \"node\": \"n1\"}",
                 PICK(a.d[1], "promote-leader", "resync-node"));
        return "split_brain.recover";
    case 1:
        snprintf(
            json, bytes,
            "{\"node_id\": %u, \"generation\": %u, \"term\": %llu, \"last_index\": %u, \"last_term\": 1, "
            "\"lost\": \"n2\", \"reason\": \"r\"}",
            a.d[1] % 3 + 1, a.d[2] % 9 + 1, (unsigned long long)log->term, log->count);
        return "quorum.force";
    default:
        snprintf(json, bytes, "{\"request_index\": %u, \"success\": %s, \"detail\": \"d\"}",
                 log->count + 1 - a.d[1] % (log->count < 40 ? log->count + 1 : 40),
                 PICK(a.d[2], "true", "false"));
        return "split_brain.outcome";
    }
}

FIXTURE_FN const char *random_cluster(struct fsm_random *r, const struct fixture_log *log, char *json,
                                      size_t bytes)
{
    const struct draws a = random_draws(r);
    const unsigned node = random_below(r, 20) + 1;
    switch (random_below(r, 12)) {
    case 0:
        snprintf(json, bytes, "{\"node_id\": %u, \"term\": %llu, \"cause\": \"%s\", \"level\": 1}",
                 node % 3 + 1, (unsigned long long)log->term - (log->term > 1 ? (a.d[1] % 2) : 0),
                 PICK(a.d[0], "election", "transfer", "crash"));
        return "leader.elected";
    case 1:
        snprintf(json, bytes, "{\"node_id\": %u, \"name\": \"n%u\", \"address\": \"h:%u\"}", node, node % 17,
                 (a.d[0] % 3));
        return "member.add";
    case 2:
        snprintf(json, bytes, "{\"node_id\": %u, \"role\": \"%s\"}", node,
                 PICK(a.d[0], "voter", "voter", "standby", "spare", "removed"));
        return "member.sync";
    case 3:
        snprintf(json, bytes, "{\"reason\": \"r\"%s}",
                 PICK(a.d[0], "", ", \"target_node\": \"n1\"", ", \"target_node\": \"n99\""));
        return "failover.request";
    case 4:
        snprintf(json, bytes, "{\"request_index\": %u, \"success\": %s, \"write_gap_ms\": 7}",
                 log->count + 1 - a.d[0] % (log->count < 40 ? log->count + 1 : 40),
                 PICK(a.d[1], "true", "false"));
        return "failover.outcome";
    case 5:
        snprintf(
            json, bytes,
            "{\"node_id\": %u, \"incarnation\": 1, \"number\": %u, \"lost_at\": \"2026-01-01T%02u:00:00Z\", "
            "\"restored_at\": \"2026-01-01T%02u:00:05Z\", \"reason\": \"r\"}",
            node % 3 + 1, (a.d[0] % 9), (a.d[1] % 24), (a.d[2] % 24));
        return "quorum.report";
    case 8:
        if (a.d[1] % 2 == 0) {
            snprintf(json, bytes, "{\"node_id\": %u, \"part\": \"log\"}", node % 3 + 1);
            return "node.repaired";
        }
        snprintf(json, bytes, "{\"risk\": \"detected\", \"node\": \"n1\", \"findings\": [%s]}",
                 PICK(a.d[0], "", "{\"key\": \"a\", \"detail\": \"d\"}", "{\"key\": \"b\"}"));
        return "split_brain.detected";
    case 6:
        snprintf(json, bytes, "{\"%s\": %u, \"reason\": \"r\"}",
                 PICK(a.d[0], "before_seq", "before_seq", "keep_days"), (a.d[1] % 200) + 1);
        return "audit.prune";
    case 7:
        if (a.d[1] % 3 == 0) {
            snprintf(json, bytes,
                     "{\"from\": 1, \"to\": 2, \"index\": 1, \"digest\": \"00\", \"node\": \"n1\"}");
            return "migration.rehearsed";
        }
        snprintf(json, bytes, "{\"%s\": %u, \"reason\": \"r\"}", a.d[1] % 3 == 1 ? "schema" : "level",
                 (a.d[0] % 2) + 1);
        return a.d[1] % 3 == 1 ? "migration.begin" : "level.raise";
    case 9:
        snprintf(json, bytes, "{\"kind\": \"%s\", \"member\": \"n%u\", \"reason\": \"r\"%s}",
                 PICK(a.d[0], "promote", "demote", "remove", "replace"), node % 17,
                 PICK(a.d[1], "", "", ", \"replacement\": \"n1\"", ", \"replacement\": \"n2\""));
        return "member.change";
    case 10:
        snprintf(json, bytes, "{\"change_index\": %u, \"detail\": \"d\"}",
                 log->count + 1 - a.d[0] % (log->count < 40 ? log->count + 1 : 40));
        return "member.change.outcome";
    default:
        if (a.d[1] % 8 == 0) {
            snprintf(json, bytes, "{\"ahead_ms\": %s}", PICK(a.d[2], "0", "86400000", "-7200000"));
            return "clock.set";
        }
        snprintf(json, bytes, "{\"stuck_after_ms\": %u}", (a.d[0] % 2) * 3600000);
        return "tick";
    }
}

/* A step names the index of an earlier one, so they come in their order. */
FIXTURE_FN const char *random_drill(struct fsm_random *r, const struct fixture_log *log, char *json,
                                    size_t bytes)
{
    static const char *const names[] = {"drill.start",  "drill.begin",  "drill.claim",
                                        "drill.finish", "drill.stop",   "probe.start",
                                        "probe.count",  "probe.switch", "probe.end"};
    const uint32_t turn = r->drill_turn++ % 9;
    if (turn == 0)
        snprintf(json, bytes, "{\"rounds\": [{\"fault\": \"%s\"}, {\"fault\": \"crash\"}]}",
                 log->count % 2 ? "unplug" : "freeze");
    else if (turn <= 3)
        snprintf(json, bytes,
                 "{\"step\": %u, \"leader\": \"n1\", \"node\": {\"name\": \"n1\", \"process\": \"p\"}, "
                 "\"measurement\": {\"changes\": %u, \"reads\": 1, \"nodes\": [{\"name\": \"n1\"}]%s}}",
                 r->drill_step, log->count % 3,
                 log->count % 2 ? ", \"switch_began_ms\": 1, \"absent_hosts\": 1" : "");
    else if (turn <= 5)
        snprintf(json, bytes, "{\"reason\": \"r\"}");
    else
        snprintf(json, bytes, "{\"probe_id\": \"%u\"}", r->drill_step);
    if (turn <= 1 || turn == 5)
        r->drill_step = log->count + 1;
    return names[turn];
}

/** Appends a command of a while ago once more, as a client does that lost its answer. */
FIXTURE_FN bool random_repeat(struct fsm_random *r, struct fixture_log *log)
{
    const uint32_t back = random_below(r, 60) + 1;
    if (back > log->count || log->entries[log->count - back].type != ENTRY_COMMAND)
        return false;
    const struct span data = log->entries[log->count - back].data;
    fixture_append(log, ENTRY_COMMAND, data.data, data.bytes);
    return true;
}

/** Appends one random entry: a command mostly, now and then a barrier or a configuration. */
FIXTURE_FN void random_entry(struct fsm_random *r, struct fixture_log *log)
{
    char json[1500], id[REQUEST_ID_NODE_BYTES] = "";
    if (log->count == 0) { /* its founder's level is the cluster's */
        r->level = r->level != 0 ? r->level : FSM_LEVEL;
        assert_in_range(r->level, LEVEL_FLOOR, FSM_LEVEL);
        snprintf(json, sizeof(json),
                 "{\"node_id\": 1, \"term\": %llu, \"cause\": \"election\", \"level\": %u}",
                 (unsigned long long)log->term, r->level);
        fixture_append_command(log, "leader.elected", "system", "", json);
        r->skipped = 0;
        return;
    }
    const uint32_t kind = random_below(r, 100);
    if (random_below(r, 40) == 0)
        log->term++;
    if (random_below(r, 200) == 0)
        log->wall_ms += 25ull * 3600 * 1000;
    else
        log->wall_ms += random_below(r, log->count / 100 % 4 == 1 ? 400 : 120000); /* a busy stretch */
    if (kind < 3) {
        fixture_append(log, ENTRY_BARRIER, NULL, 0);
        return;
    }
    if (kind < 6) {
        fixture_append(log, ENTRY_CHANGE, json,
                       (size_t)snprintf(json, sizeof(json), "configuration %u", kind));
        return;
    }
    if (kind < 14 && random_repeat(r, log))
        return;
    const bool by_host = kind >= 45 && kind < 60, by_monitor = kind >= 35 && kind < 45,
               by_alert = kind >= 30 && kind < 35;
    const bool by_drill = kind >= 97;
    const char *name = by_drill     ? random_drill(r, log, json, sizeof(json))
                       : kind >= 92 ? random_environment(r, json, sizeof(json))
                       : by_host    ? random_host(r, log, json, sizeof(json))
                       : by_monitor ? random_monitor(r, json, sizeof(json))
                       : by_alert   ? random_alert(r, json, sizeof(json))
                       : kind < 60  ? random_rollout(r, json, sizeof(json))
                       : kind < 79  ? random_flag(r, json, sizeof(json))
                       : kind < 81  ? random_backup(r, json, sizeof(json))
                       : kind < 83  ? random_recovery(r, log, json, sizeof(json))
                                    : random_cluster(r, log, json, sizeof(json));
    if (random_below(r, 3))
        snprintf(id, sizeof(id), "id-%u", random_below(r, 4000));
    if (log->count % 3 == 0) /* a node's own; some are too late or too early for their date */
        request_id_make(log->wall_ms + 4000 - log->count % 17 * 1000, (uint8_t[REQUEST_ID_RANDOM_BYTES]){0},
                        id);
    if (strncmp(name, "entry.", 6) == 0) /* a known id would keep it from the state */
        id[0] = '\0';
    const uint64_t now_ms = log->wall_ms;
    const uint32_t who = random_below(r, 2);
    if (random_below(r, 20) == 0)
        log->wall_ms -= random_below(r, 600000); /* a leader whose clock is behind */
    fixture_append_command(log, name, PICK(who, "alice", "bob"), id, json);
    log->wall_ms = now_ms;
    if (strcmp(name, "alert.target.set") == 0)
        r->alert_number = log->count;
    r->made[command_by_name(name)->number]++;
}

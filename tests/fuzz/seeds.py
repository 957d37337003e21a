#!/usr/bin/env python3
"""Writes the seeds of the fuzz corpora: inputs that mean something, from which the fuzzers and the gate go on.

  tests/fuzz/seeds.py BUILD

BUILD is a folder of the ordinary build (build/dev): inputs that programs make better than hands, such as packed records and a chained
audit trail, come from its fuzz programs. They go into the archives of tests/fuzz/corpus. Seeds are replaced, other inputs are left alone; what
the fuzzers found is kept beside them under names of 12 hex digits.
"""
import hashlib
import json
import os
import pathlib
import struct
import subprocess
import sys
import tempfile

from corpus import pack, unpack
from seeds_archive import ARCHIVES
from seeds_backup import BACKUP_FILES
from seeds_http2 import HTTP2_INPUTS
from seeds_jwt import ISSUER_REPORT, JWT_INPUTS, login_routes

PLAN = ('{"plan_id":"p1","artifact":{"name":"app","version":"2","previous_version":"1"},"stages":[{"stage_id":"s1","target":{"percent":5},'
        '"gates":[{"kind":"manual"}]},{"stage_id":"s2"}],"reason":"r"}')
OPERATOR = "X-Autonomy-Operator: ann@example.com\nContent-Type: application/json\n"

# Of the authority in tests/support/authority_sample.h.
INVITATION = "join-4102444800-n1-fdcf875acec75a0393de3e72cc0d470a7713f45c68543ecd4b8dde1708e9decc"

# A logged command: backup.created of b1, as its envelope.
BACKUP_CREATED = (b"\x99\x01\xce\0\0\0\1\xcf\0\0\x01\x9bv\xda\xc3X" + b"\x64\x01\xc0\xa3ann\xc4\x16"
                  + b"\x94\xa2b1\xa2n1\xa2/b\xabsha256-abcd" + b"\x00")

# The same of authority.renew.
AUTHORITY_RENEWED = (b"\x99\x01\xce\0\0\0\1\xcf\0\0\x01\x9bv\xda\xc3X" + b"\xcc\x89\x01\xc0\xa3ann\xc4\x25"
                     + b"\x92\xc4\x20" + bytes(32) + b"\xa1r" + b"\x00")


def packed(value):
    """Lists, texts, bytes and numbers as msgpack, in the shortest form."""
    if isinstance(value, list):
        return bytes([0x90 | len(value)]) + b"".join(packed(one) for one in value)
    if isinstance(value, str):
        return bytes([0xa0 | len(value)]) + value.encode()
    if isinstance(value, bytes):
        return bytes([0xc4, len(value)]) + value
    if isinstance(value, bool):
        return bytes([0xc2 + value])
    return bytes([value]) if value < 128 else b"\xcd" + struct.pack(">H", value)


def logged(kind, *fields, at_ms=0, by="ann"):
    """A command between nodes: POST /v1/internal/change."""
    body = packed(list(fields))
    return ("POST /v1/internal/change", "Content-Type: application/msgpack\n",
            b"\x99\x01\xce\0\0\0\1\xcf" + struct.pack(">Q", 1767236420440 + at_ms) + (b"\xcc" if kind > 127 else b"") + bytes([kind, 1]) + b"\xc0" + packed(by) + b"\xc4"
            + bytes([len(body)]) + body + b"\0")


FLAG_FILE = ('{"flags":{"t1":{"state":"ENABLED","variants":{"on":true,"off":false},"defaultVariant":"off","targeting":{"if":[{"==":[{"var":"plan"},'
             '"pro"]},"on",{"fractional":[["on",1],["off",9]]}]}}},"reason":"r"}')

# A watch of one second: its second check ends it, and somebody has to acknowledge that.
WATCH = ('{"plan_id":"p8","artifact":{"name":"app","version":"2"},"stages":[{"stage_id":"s1"}],"publish":true,"monitor":{"watch_ms":1000,'
         '"interval_ms":1000,"fast_interval_ms":1000,"window_checks":1}}')
WATCH_SETTINGS = [0, 1000, 1000, 2000, 500, 2, 1, 1, 1000]

# One request for each row of the route table, in an order in which they succeed: (line, headers, body).
ROUTES = [
    ("GET /v1/health", "", ""), ("GET /health", "", ""), ("HEAD /v1/health/read-ready", "", ""),
    ("GET /v1/health/live", "", ""), ("GET /v1/health/joined", "", ""), ("GET /v1/health/current", "", ""),
    ("GET /v1/internal/active-switches", "", ""),
    ("GET /v1/health/read-ready", "", ""), ("GET /v1/health/write-ready", "", ""), ("GET /v1/health/quorum", "", ""),
    ("GET /v1/health/leader", "", ""), ("GET /v1/health/audit", "", ""), ("GET /v1/version", "", ""),
    ("GET /v1/support/configuration", "", ""), ("GET /metrics", "", ""), ("GET /v1/ha/status?timeout=1s", "", ""),
    ("GET /console", "", ""), ("GET /console/", "", ""), ("GET /console/icon.svg", 'If-None-Match: "1"\n', ""),
    ("GET /v1/ha/quorum", "", ""), ("GET /v1/ha/members?limit=10", "", ""), ("GET /v1/ha/epochs?limit=5", "", ""),
    ("POST /v1/ha/failover", OPERATOR, '{"reason":"r","target_node":"n2"}'),
    ("POST /v1/ha/members", OPERATOR, '{"node_id":9,"name":"n9","address":"h:1","url":"http://h:2","version":"1","level":1}'),
    ("DELETE /v1/ha/members/n3", OPERATOR, '{"reason":"r"}'),
    ("POST /v1/rollouts?publish=true", OPERATOR + "Idempotency-Key: k1\n", PLAN),
    ("POST /v1/rollouts", OPERATOR, PLAN.replace('"p1"', '"p2"')),
    ("GET /v1/rollouts?limit=1&phase=active", "", ""), ("GET /v1/rollouts/stuck?threshold_seconds=60", "", ""),
    ("GET /v1/rollouts/p1?consistency=stale", "", ""), ("POST /v1/rollouts/p2/publish", OPERATOR, '{"reason":"r"}'),
    ("POST /v1/rollouts/p1/pause", OPERATOR, '{"reason":"r"}'), ("POST /v1/rollouts/p1/resume", OPERATOR, "{}"),
    ("GET /v1/rollouts/p1/stages/s1/gates", "", ""),
    ("POST /v1/rollouts/p1/nodes/e1", OPERATOR, '{"state":"activated","version":"2","labels":{"site":"lab"}}'),
    ("POST /v1/rollouts/p1/stages/s1/gates/approve", OPERATOR, '{"reason":"r"}'),
    ("POST /v1/rollouts/p2/cancel", OPERATOR, '{"reason":"r"}'),
    ("GET /v1/rollback/targets", "", ""),
    ("POST /v1/rollback/preview", OPERATOR, '{"target":"rollout_plan","resource":"p1","strategy":"rollback"}'),
    ("POST /v1/rollback/execute", OPERATOR, '{"target":"rollout_stage","resource":"p1/s1","strategy":"halt","reason":"r"}'),
    ("POST /v1/rollback/execute", OPERATOR,
     '{"target":"rollout_plan","resource":"p1","reason":"r","preview_token":"0123456789abcdef0123456789abcdef"}'),
    ("POST /v1/rollback/execute", OPERATOR, '{"target":"ha_leader_resign","resource":"current","reason":"r"}'),
    ("POST /v1/rollouts", OPERATOR, PLAN.replace('"p1"', '"p3"')), ("POST /v1/rollouts/p3/publish", OPERATOR, "{}"),
    ("POST /v1/rollouts/p3/halt", OPERATOR, '{"stage_id":"s1","reason":"r"}'),
    ("POST /v1/rollouts/p3/recover", OPERATOR, '{"strategy":"rollback","pace":"staged","reason":"r"}'),
    ("PUT /v1/flags/f1/definition", OPERATOR, '{"type":"integer","default":1,"safe":0,"reason":"r"}'),
    ("PUT /v1/flags/f1", OPERATOR, '{"value":7,"reason":"r","expected_version":1}'),
    ("POST /v1/flags", OPERATOR, '{"changes":[{"key":"f1","value":8},{"key":"PROMPT_MODE","value":"full"}],"reason":"r"}'),
    ("GET /v1/flags?limit=1", "", ""), ("GET /v1/flags/f1", "", ""),
    ("PUT /v1/kill-switches/k1", OPERATOR, '{"flags":["f1"],"reason":"r"}'),
    ("GET /v1/kill-switches?limit=2", "", ""), ("GET /v1/kill-switches/k1", "", ""),
    ("POST /v1/kill-switches/k1/activate", OPERATOR, '{"reason":"r"}'),
    ("POST /v1/kill-switches/k1/reset", OPERATOR, '{"reason":"r","approver":"carol@example.com","root_cause":"c"}'),
    ("GET /v1/audit?category=flags&event_type=flags.set&start_time=2026-01-02T03:04:05Z&limit=3&order=oldest", "", ""),
    ("GET /v1/audit?actor=ann%40example.com&outcome=success&source=orchestrator&resource=f1", "", ""),
    ("GET /v1/audit/verify", "", ""), ("GET /v1/events?category=flags,ha&event_type=flags.set", "Last-Event-ID: 1\n", ""),
    ("GET /v1/events?last_event_id=0", "", ""), ("POST /v1/internal/confirm", "", ""), ("POST /v1/internal/checkpoints", "", ""),
    ("GET /v1/internal/checkpoints/c1/files/000001.sst", "Range: bytes=2-5\n", ""),
    ("GET /v1/internal/checkpoints/c1/files/000001.sst", "Range: bytes=-3\n", ""),
    ("GET /v1/internal/checkpoints/c1/files/000001.sst", "Range: bytes=99-\n", ""),
    ("PUT /v1/flags/f1", "Content-Type: application/msgpack\nX-Autonomy-Timeout-Ms: 500\n", b"\x82\xa5value\x05\xa6reason\xa1r"),
    ("PATCH /v1/flags/f1", "", ""), ("GET /v1/flags/%66%31", "", ""), ("GET /v1/flags/%zz", "", ""), ("GET /nothing", "", ""), ("GET /openapi.json", "", ""),
    ("GET /v1/rollouts?cursor=00", "", ""), ("GET /v1/flags?cursor=8a2d3fb566", "", ""),
    ("GET /v1/audit/prune?before_seq=5", "", ""), ("POST /v1/audit/prune", OPERATOR, '{"keep_days":400,"reason":"r"}'),
    ("POST /v1/ha/backups", OPERATOR, '{"reason":"r"}'), ("POST /v1/ha/backups/b1/verify", OPERATOR, "{}"),
    ("POST /v1/ha/backups/b1/restore", OPERATOR, '{"reason":"r","new_cluster":"/d"}'),
    ("POST /v1/internal/change", "Content-Type: application/msgpack\n", BACKUP_CREATED), ("GET /v1/ha/backups?limit=5", "", ""),
    ("GET /v1/ha/backups/b1", "", ""),
    ("GET /v1/audit/verify?limit=3&cursor=1." + "00" * 32, "", ""), ("GET /v1/audit?format=csv&order=asc&limit=2&cursor=a1", "", ""),
    ("GET /v1/ha/migration", "", ""), ("POST /v1/ha/migration", OPERATOR, '{"schema":3,"reason":"r"}'),
    ("POST /v1/ha/migration/rehearsal", OPERATOR, '{"reason":"r"}'),
    ("GET /v1/ha/level", "", ""), ("POST /v1/ha/level", OPERATOR, '{"level":8,"reason":"r"}'),
    ("GET /v1/ha/split-brain?timeout=5s", "", ""), ("POST /v1/ha/split-brain/detect", OPERATOR, '{"reason":"r"}'),
    ("GET /v1/internal/statement?digest_from=1024&digest_to=9000", "", ""), ("GET /v1/internal/addresses", "", ""),
    ("POST /v1/ha/activate", OPERATOR, '{"reason":"r"}'),
]

# The same for later routes, by name.
NAMED_ROUTES = {
    "download-begin": ("POST /v1/ha/downloads", OPERATOR, '{"archives":true,"reason":"r"}'),
    "download-get": ("GET /v1/ha/downloads/d1", OPERATOR, ""),
    "download-read": ("GET /v1/ha/downloads/d1/content?offset=5", OPERATOR, ""),
    "download-end": ("DELETE /v1/ha/downloads/d1", OPERATOR, ""),
    "rollout-create": ("POST /v1/rollouts", OPERATOR, PLAN.replace('"p1"', '"p9"')),
    "rollout-delete": ("DELETE /v1/rollouts/p9", OPERATOR, '{"reason":"r"}'),
    "rollout-trial": ("POST /v1/rollouts?dry_run=true", OPERATOR, PLAN.replace('"p1"', '"p9"')),
    "preview-rollback": ("POST /v1/preview", OPERATOR,
                         '{"method":"POST","path":"/v1/rollouts/p1/recover?timeout=1s","body":{"strategy":"rollback","reason":"r"}}'),
    "preview-switch": ("POST /v1/preview", OPERATOR, '{"method":"POST","path":"/v1/kill-switches/DISABLE_NEW/activate","body":{"reason":"r"}}'),
    "split-brain-recover": ("POST /v1/ha/split-brain/recover", OPERATOR, '{"strategy":"resync-node","node":"n2","force":true,"reason":"r"}'),
    "hosts-1-relay": ("POST /v1/hosts/e1/sync", OPERATOR, '{"incarnation":"a1","relay":{"deadletters":1,"suspended":true,"letters":[{"segment_id":"'
                      + "ab" * 32 + '","peer_id":"hub","stream":"s","attempts":3,"why":"full"}],"ends":[{"order_id":"1.2","failed":true,"detail":"d"}]}}'),
    "hosts-1-relay-order": ("POST /v1/rollback/execute", OPERATOR, '{"target":"relay_deadletter","resource":"e1/abababab/hub","reason":"r"}'),
    "hosts-1-relay-preview": ("POST /v1/rollback/preview", OPERATOR, '{"target":"relay_deadletter","resource":"e1/abababab/hub"}'),
    "hosts-1-relay-shown": ("GET /v1/hosts/e1", "", ""),
    "hosts-1-sync": ("POST /v1/hosts/e1/sync", OPERATOR, '{"incarnation":"a1","labels":{"site":"lab"},"seen":{"generation":1},'
                  '"artifacts":[{"name":"app","version":"1","offer_id":"3","failed":true,"detail":"d"}]}'),
    "hosts-1-sync-local": ("POST /v1/hosts/e2/sync", OPERATOR, '{"agent_version":"0.6.0","flags":"","members_tag":"","local":[{"id":"a1","name":"DISABLE_NEW","at_ms":1}]}'),
    "hosts-2-await-stops": ("POST /v1/hosts/e1/stops", OPERATOR, '{"incarnation":"a1","seq":2,"switch_tag":"1","notice_tag":"0","file_tag":""}'),
    "hosts-2-list": ("GET /v1/hosts?limit=2", "", ""), "hosts-3-get": ("GET /v1/hosts/e1", "", ""),
    "hosts-3-undo": ("GET /v1/artifacts/app/undo?version=2", "", ""),
    "hosts-3-attention": ("GET /v1/attention", "", ""), "hosts-3-artifacts": ("GET /v1/artifacts?find=A&limit=1&cursor=after.a", "", ""),
    "drills-start": ("POST /v1/ha/drills", OPERATOR, '{"fault":"freeze","zone":"a","for_ms":2000,"bounds":{"gap_ms":5},"reason":"r"}'),
    "drills-live": ("GET /v1/ha/drills/1/live", "", ""), "drills-witnessed": ("GET /v1/internal/drills/1/live", "", ""),
    "drills-list": ("GET /v1/ha/drills", "", ""), "drills-roll-call": ("GET /v1/internal/roll-call", "", ""),
    # These sort first: a probe's id is its index, and no rollback may be under way.
    "0-drill-1": ("POST /v1/ha/probes", OPERATOR, '{"reason":"r"}'), "0-drill-2": ("POST /v1/ha/probes/2/count", OPERATOR, '{"counter":1}'),
    "0-drill-3": ("POST /v1/ha/probes/2/switch", OPERATOR, "{}"), "0-drill-4": ("GET /v1/ha/probes/2", "", ""),
    "0-drill-5": ("POST /v1/ha/probes/2/end", OPERATOR, '{"measurement":{"changes":1,"nodes":[{"name":"n1","waits_ms":[3]}]}}'),
    "0-drill-6": logged(230, 0, 0, "r", "a", "b", "c", 0, 0, 0, 0, [[3, 0, "a", [["n1"]]]]),
    "0-drill-7": logged(231, 7, ["n1", "p"]), "0-drill-8": ("GET /v1/ha/drills/1", "", ""),
    "0-drill-9": ("POST /v1/ha/drills/stop", OPERATOR, '{"reason":"r"}'),
    "drills-sample": ("GET /v1/ha/probes/2/sample", "", ""),
    "drills-reach": ("POST /v1/ha/probes/reach", OPERATOR, '{"test_switch":3,"hosts":["e1"]}'),
    "hosts-3-settled": ("GET /v1/settled", "", ""),
    "hosts-3-restart-1": ("POST /v1/restarts/app?dry_run=true", OPERATOR, '{"reason":"r"}'),
    "hosts-3-restart-2": ("POST /v1/restarts/app", OPERATOR, '{"reason":"r","labels":{"site":"lab"},"max_parallel":2,"healthy_seconds":5}'),
    "hosts-3-restart-3": ("POST /v1/restarts/app/stop", OPERATOR, '{"reason":"r"}'),
    "hosts-3-restart-4": ("POST /v1/restarts/app/resume", OPERATOR, '{"reason":"r"}'),
    "hosts-3-restart-5": ("GET /v1/restarts/app", "", ""), "hosts-3-restart-6": ("GET /v1/restarts", "", ""),
    "hosts-4-ahead": ("POST /v1/hosts/e1/sync", OPERATOR, '{"flags":"1","seen":{"cluster_id":"c0ffee","index":9,"history":"2.a.1"},'
                      '"memory":{"compared":"2","flags":{"cart":"true"},"switches":{"stop":"cart"},"returns":[{"name":"web","versions":["1"]}]}}'),
    "hosts-4-adoption": ("GET /v1/fleet/adoption", "", ""),
    "hosts-4-recovery": ("GET /v1/fleet/recovery", "", ""),
    "hosts-4-status": ("GET /v1/fleet/status?artifact=web&labels=site%3Dlab", "", ""),
    "hosts-4-contains": ("GET /v1/hosts?labels=site%3Dlab,env%3Dtest&contains=state%3Dfailed", "", ""),
    "hosts-4-adopt": ("POST /v1/fleet/adopt", OPERATOR, '{"cluster_id":"0123456789abcdef0123456789abcdef","reason":"r"}'),
    "echo": ("POST /v1/internal/echo", OPERATOR, '{"padding":"x"}'),
    "scrub-report": ("POST /v1/internal/scrub", OPERATOR, '{"node_id":"0123456789abcdef","order":"hold","stage":"waiting","round":7,"index":9}'),
    "hosts-5-pulses": ("POST /v1/internal/pulses", OPERATOR, '{"contacts":[{"host":"e1","ago_ms":5}]}'),
    "hosts-5-questions": ("POST /v1/internal/questions", OPERATOR, '{"hosts":["e1","e2"],"asked_ms":5}'),
    "hosts-5-logs": ("GET /v1/artifacts/app/logs?hosts=e1,e2&question=q&lines=5&previous=true", "", ""),
    "hosts-5-logs-ask": ("POST /v1/internal/logs", OPERATOR, '{"hosts":["e1"],"logs":{"id":"q","artifact":"app","lines":5}}'),
    "hosts-5-logs-reply": ("POST /v1/hosts/e1/sync", OPERATOR, '{"artifacts":[{"name":"app","left_version":"2","left_output":"x"}],'
                           '"logs":{"question":{"id":"q","artifact":"app","lines":5},"version":"1","output":"a\\nb"}}'),
    "hosts-5-canary": ("POST /v1/rollouts?dry_run=true", OPERATOR,
                       '{"artifact":{"name":"new","version":"1"},"stages":[{}],"guard":{"prove_seconds":1,"canary":"ring=canary"}}'),
    "hosts-5-heard": ("POST /v1/internal/heard", OPERATOR, '{"node_id":"0001","hosts":["e1","e2"]}'),
    "hosts-5-drain": ("POST /v1/hosts/e2/drain", OPERATOR, '{"reason":"r","despite_down":true}'),
    "hosts-5-undrain": ("POST /v1/hosts/e2/undrain", OPERATOR, '{"reason":"r"}'),
    "hosts-5-v-sync": ("POST /v1/hosts/e3/sync", OPERATOR, '{"agent_version":"0.8.0","incarnation":"a","is_whole":true,"artifacts":['
                       '{"name":"app","version":"1","stop":"finished","run":{"run_id":"1.1","state":"failed","exit_code":3}}]}'),
    "hosts-5-v-sync-idle": ("POST /v1/hosts/e7/sync", OPERATOR, '{"agent_version":"0.8.0","incarnation":"a","is_whole":true,"artifacts":['
                            '{"name":"app","version":"1"}]}'),
    "hosts-5-w-run": ("POST /v1/hosts/e7/runs/app", OPERATOR, '{"command":"manage","arguments":["a b"],"within_seconds":5,"reason":"r"}'),
    "hosts-5-x-cancel": ("POST /v1/hosts/e7/runs/app/cancel", OPERATOR, '{"reason":"r"}'),
    "hosts-5-y-stop": ("POST /v1/hosts/e3/stop/app", OPERATOR, '{"reason":"r","despite_down":true}'),
    "hosts-5-z-start": ("POST /v1/hosts/e3/start/app", OPERATOR, '{"reason":"r"}'),
    "hosts-6-silent": logged(153, ["e1"]), "hosts-7-remove": ("DELETE /v1/hosts/e1", OPERATOR, '{"reason":"r"}'),
    "artifact-rollout": ("GET /v1/artifacts/app/rollout", "", ""), "plan-nodes": ("GET /v1/rollouts/p1/nodes?state=activated&limit=2", "", ""),
    "plan-node": ("GET /v1/rollouts/p1/nodes/e1", "", ""),
    "remove-1-switch": ("DELETE /v1/kill-switches/k1", OPERATOR, '{"reason":"r"}'),
    "remove-2-value": ("DELETE /v1/flags/f1/value?reason=r", OPERATOR, ""),
    "remove-3-flag": ("DELETE /v1/flags/f1", OPERATOR, '{"reason":"r"}'),
    "cluster-1": ("PUT /v1/cluster", OPERATOR, '{"name":"shop","colour":"red","url":"https://a/console/","reason":"r"}'),
    "cluster-2": ("GET /v1/cluster", "", ""), "changes": ("GET /v1/changes?limit=2", "", ""),
    "audit-text": ("GET /v1/audit?text=true&event_type=flags.set,rollout.plan.created", "", ""),
    "member-patch": ("PATCH /v1/ha/members/n3", OPERATOR, '{"role":"standby","reason":"r"}'),
    "whoami": ("GET /v1/whoami", OPERATOR, ""), "roles": ("GET /v1/roles?limit=3", "", ""),
    "role-assign": ("PUT /v1/roles/ann%40example.com/admin", OPERATOR, '{"reason":"r"}'),
    "role-assign-2": ("PUT /v1/roles/ann%40example.com/viewer", OPERATOR, '{"reason":"r"}'),
    "role-unassign": ("DELETE /v1/roles/ann%40example.com/viewer?reason=r", OPERATOR, ""),
    "credentials": ("GET /v1/credentials?limit=3", "", ""),
    "credential-add": ("POST /v1/credentials", OPERATOR,
                       '{"principal":"bob","kind":"token","digest":"' + "ab" * 32 + '","valid_s":3600,"reason":"r"}'),
    "credential-renew": ("POST /v1/renewal", OPERATOR, json.dumps({"digest": "cd" * 32})), "credential-use": logged(139, b"\xab" * 32),
    "credential-revoke": ("DELETE /v1/credentials/bob?reason=r", OPERATOR, ""),
    "break-glass-list": ("GET /v1/break-glass", "", ""),
    "break-glass": ("POST /v1/break-glass", OPERATOR.replace("ann@", "bob@"), '{"reason":"nobody else answers at night","valid_s":60}'),
    "break-glass-seen": ("DELETE /v1/break-glass/bob%40example.com?reason=r", OPERATOR, ""),
    "definitions-1": ("POST /v1/flag-definitions?dry_run=true", OPERATOR, FLAG_FILE),
    "definitions-2": ("POST /v1/flag-definitions", OPERATOR, FLAG_FILE), "definitions-3": ("GET /v1/flag-definitions", "", ""),
    "switch-here": ("POST /v1/kill-switches/DISABLE_NEW/activate-here", OPERATOR, '{"reason":"r"}'),
    "switch-reach": ("GET /v1/kill-switches/DISABLE_NEW/reach", "", ""),
    "switch-reach-fleet": ("GET /v1/kill-switches/DISABLE_NEW/reach?fleet=true", "", ""),
    "switch-ask-1": ("POST /v1/kill-switches/DISABLE_NEW/activate", OPERATOR, '{"reason":"r"}'),
    "switch-ask-2": logged(55, "DISABLE_NEW", "r", "bob", "c", False, 0, by="system"),
    "switch-ask-3": ("POST /v1/kill-switches/DISABLE_NEW/approve-reset", OPERATOR, "{}"),
    "switch-told": ("POST /v1/internal/local-switches", OPERATOR,
                    '{"acts":[{"act_id":"a1","name":"DISABLE_NEW","reason":"r","actor":"ann","at":"2026-01-02T03:04:05Z"}]}'),
    "ofrep-1": ("POST /ofrep/v1/evaluate/flags/t1", OPERATOR, '{"context":{"targetingKey":"u1","plan":"pro"}}'),
    "ofrep-2": ("POST /ofrep/v1/evaluate/flags", OPERATOR, '{"context":{"targetingKey":"u1"}}'),
    "ofrep-3": ("POST /ofrep/v1/evaluate/flags?flagConfigEtag=1", 'If-None-Match: "a", W/"b"\n', ""),
    "ofrep-4": ("GET /ofrep/v1/events", "Last-Event-ID: 1\n", ""), "ofrep-5": ("POST /ofrep/v1/evaluate/flags/t1", "", '{"context":7}'),
    "ticket": ("POST /v1/events/ticket", OPERATOR, ""),
    "authority": ("GET /v1/internal/authority", "", ""), "authority-renew": ("POST /v1/authority", OPERATOR, '{"reason":"r"}'),
    "authority-renewed": ("POST /v1/internal/change", "Content-Type: application/msgpack\n", AUTHORITY_RENEWED),
    "several-changes": ("POST /v1/internal/changes", "Content-Type: application/msgpack\n",
                        2 * (struct.pack(">I", len(BACKUP_CREATED)) + BACKUP_CREATED)),
    "authority-offer": ("POST /v1/internal/authority", OPERATOR, '{"authority":"-----BEGIN"}'),
    "watch-1": ("POST /v1/rollouts", OPERATOR, WATCH), "watch-2": logged(85, "p8", "s1", WATCH_SETTINGS),
    "watch-3": ("POST /v1/monitors/p8/stop", OPERATOR, '{"reason":"r"}'),
    "watch-4": ("POST /v1/rollouts", OPERATOR, WATCH.replace("p8", "p7")), "watch-5": logged(85, "p7", "s1", WATCH_SETTINGS),
    "watch-5a": logged(86, "p7", 1, 1, [1, 200, 2000], at_ms=2000), "watch-5b": logged(86, "p7", 1, 2, [1, 200, 2000], at_ms=9000),
    "watch-5c": ("POST /v1/monitors/p7/acknowledge", OPERATOR, '{"reason":"r"}'),
    "share": logged(21, "p1", "s1", 1000),
    "watch-6": ("GET /v1/monitors?limit=3", "", ""), "watch-7": ("GET /v1/monitors/p7", "", ""),
    "watch-sample": ("POST /v1/rollouts/p7/samples", OPERATOR, '{"host":"e1","process":"1","seq":7,"errors":2,"requests":90,"probe_ok":true}'),
    "watch-samples": ("POST /v1/internal/samples", OPERATOR,
                      '{"readings":[{"artifact":"app","host":"e1","process":"1","seq":7,"probe_ok":false,"probe_reason":"timeout"}]}'),
    "incident-1": ("POST /v1/incidents", OPERATOR, '{"title":"t","since":"2020-01-02T03:04:05Z","attach":["switch/DISABLE_NEW","fix=a"]}'),
    "incident-2": ("POST /v1/incidents/1/notes", OPERATOR, '{"text":"t"}'),
    "incident-3": ("POST /v1/incidents/1/attachments", OPERATOR, '{"files":[{"name":"a","size":1,"sha256":"%s"}]}' % (64 * "0")),
    "incident-4": ("GET /v1/incidents/1", "", ""), "incident-5": ("GET /v1/incidents/1/timeline?limit=3&cursor=1-0-0", "", ""),
    "incident-6": ("POST /v1/incidents/1/close", OPERATOR, '{"cause":"c","reason":"r"}'),
    "incident-7": ("GET /v1/incidents?state=closed", "", ""), "incident-8": logged(184, "DISABLE_NEW", 1),
    "alerts-1": ("PUT /v1/alerts/targets/t1", OPERATOR,
                 '{"url":"https://h/x","form":"text","topics":["quorum"],"secret":"0123456789abcdef","reason":"r"}'),
    "alerts-2": ("POST /v1/alerts/targets/t1/test", OPERATOR, "{}"), "alerts-3": logged(115, [["t1", 7, 1, 1]]),
    "alerts-4": ("GET /v1/alerts/targets?limit=2", "", ""), "alerts-5": ("DELETE /v1/alerts/targets/t1", OPERATOR, '{"reason":"r"}'),
    "alerts-6": ("PUT /v1/alerts/rules/r1", OPERATOR, '{"match":{"alertname":"A"},"artifact":"{labels.service}","reason":"r"}'),
    "alerts-7": ("GET /v1/alerts/rules", "", ""),
    "notices": logged(118, [["node/n2", 1, "node_away", "t", "d", 0], ["node/n2", 1]]),
    "hosts-3-fleet": ("GET /v1/fleet?find=e&artifact=app&cursor=0a", "", ""), "incidents-related": ("GET /v1/incidents/related", "", ""),
    "service": ("GET /v1/services/app", "", ""),
    "watch-8": ("GET /v1/releases?limit=2", "", ""), "watch-9": ("GET /v1/releases/p7", "", ""),
    "alerts-8": ("POST /v1/hooks/alertmanager", OPERATOR,
                 '{"version":"4","groupKey":"g","new":1,"alerts":[{"status":"firing","labels":{"alertname":"A"},"startsAt":"2026-01-02T03:04:05Z"}]}'),
    "alerts-9": ("DELETE /v1/alerts/rules/r1", OPERATOR, '{"reason":"r"}'),
    "retention-1": ("PUT /v1/retention", OPERATOR, '{"keep_seconds":86400,"reason":"r"}'),
    "retention-2": ("GET /v1/retention", "", ""), "retention-3": ("GET /v1/retention?keep_seconds=60", "", ""),
    "repeat-1": ("POST /v1/hosts/e3/sync", OPERATOR, '{"repeats":"","artifacts":[{"name":"a","sample":{"seq":1}}]}'),
    "repeat-2": ("POST /v1/hosts/e3/sync", OPERATOR, '{"repeats":"0f2a03b62d2369a7","has":"0","counts":"7"}'),
    "policy-1": ("PUT /v1/policies/z*", OPERATOR, '{"required":true,"after":{"env":"test"},"monitor":{"error_rate_bps":9},"reason":"r"}'),
    "policy-2": ("GET /v1/policies", "", ""), "policy-3": ("GET /v1/artifacts/zoo/policy?labels=env=prod", "", ""),
    "policy-4": ("DELETE /v1/policies/z*", OPERATOR, '{"reason":"r"}'),
    "staged-a-releases": ("GET /v1/releases?limit=20", "", ""), "watch-2a": logged(86, "p8", 1, 1, [1, 200, 2000], at_ms=1000),
    "x-environments-1": ("PUT /v1/cluster", OPERATOR, '{"environments":"env=prod,test","reason":"r"}'),
    "x-environments-2": ("PUT /v1/flags/sf", OPERATOR, '{"value":3,"scope":{"env":"test"},"reason":"r"}'),
    "x-environments-3": ("GET /v1/flags/sf?scope=env%3Dtest", "", ""),
    "x-environments-4": ("PUT /v1/hosts/e2/labels", OPERATOR, '{"labels":{"env":"test"},"reason":"r"}'),
    "x-environments-5": ("PUT /v1/hosts/e2/labels", OPERATOR, '{"reset":true,"reason":"r"}'),
    "x-settings-1": ("POST /v1/settings/shop", OPERATOR, '{"labels":{"env":"prod"},"values":[{"name":"A","value":"1"}],"reason":"r"}'),
    "x-settings-2": ("GET /v1/settings/shop", "", ""), "x-settings-3": logged(2, 3600, at_ms=20000),
    "x-settings-4": ("POST /v1/hosts/e5/sync", OPERATOR, '{"agent_version":"0.7.0","labels":{"env":"prod"},"artifacts":[{"name":"shop",'
                     '"version":"1","worker":{"runs":true},"is_behind":true}],"incarnation":"a1",'
                     '"seen":{"cluster_id":"0123456789abcdef0123456789abcdef","generation":0,"index":1}}'),
    "x-settings-5": ("POST /v1/settings/shop/apply", OPERATOR, '{"labels":{"env":"prod"},"reason":"r"}'),
    "x-settings-6": ("POST /v1/settings/shop/undo", OPERATOR, '{"labels":{"env":"prod"},"reason":"r"}'),
    "trust": ("POST /v1/internal/trust", OPERATOR, json.dumps({"invitation": INVITATION})),
    "trust-end-1": ("DELETE /v1/invitations", OPERATOR, '{"reason":"r"}'), "trust-end-2": ("GET /v1/invitations", "", ""),
    "invite-1": ("POST /v1/invitations/hosts", OPERATOR,
                 json.dumps({"digest": hashlib.sha256(b"test").hexdigest(), "names": "w*", "labels": {"a": "b"}, "valid_s": 86400, "reason": "r"})),
    "invite-2": ("POST /v1/invitations/join", OPERATOR, json.dumps({"invitation": "test", "host_id": "w77", "token": "aut_" + "0" * 64})),
    "invite-3": ("GET /v1/invitations/hosts", "", ""),
    "invite-4": ("DELETE /v1/invitations/hosts/9f86d081884c7d65", OPERATOR, '{"reason":"r"}'),
    "rejoin": ("POST /v1/internal/rejoin", OPERATOR,
               '{"cluster_id":"0123456789abcdef0123456789abcdef","generation":2,"node_id":1,"urls":["http://h:2"]}'),
}

def flag_file(**targeting):
    """Flags with these rules, and a context that some of them look at."""
    return json.dumps({
        "flags": {name: {"variants": {"on": True, "off": False, "true": True}, "defaultVariant": "off", "targeting": rule}
                  for name, rule in targeting.items()},
        "$evaluators": {"staff": {"ends_with": [{"var": "email"}, "@a.com"]}},
        "$context": {"targetingKey": "u1", "email": "ann@a.com", "version": "1.2.3-rc.1", "list": [3, 1, 2], "user": {"name": "ann"}}})


CONFIG_ALL = """name: n1
data_dir: /d
bootstrap: false
join: [http://127.0.0.1:7102, "http://user:secret@127.0.0.1:7103"]
insecure: true
api: {listen: 0.0.0.0:7101, advertise_url: http://h:7101, threads: 4, connections: 100, connections_per_address: 9, body_bytes: 2MiB,
  header_timeout: 5s, write_timeout: 250ms}
wire: {listen: "[::1]:7201", advertise: h:7201}
election_timeout_ms: 500
heartbeat_ms: 50
snapshot_entries: 1000
trailing_entries: 0
split_brain_search_ms: 5000
reserve_bytes: 1GiB
audit: {segment_bytes: 4096}
rollout: {stuck_after: 90d}
ofrep: {origins: "https://a.com, https://b.com"}
fleet: {stale_after: 10m}
backup: {dir: /b, every: 1d, keep: 3}
log_level: debug
"""
MANIFEST = ('{"checkpoint_id":"c1","cluster_id":"0123456789abcdef0123456789abcdef","generation":1,"index":12,"schema":1,"digest":"00",'
            '"files":[{"name":"000001.sst","bytes":10,"sha256":"' + "ab" * 32 + '"}]}')
OFFERED = MANIFEST.replace('"schema":1', '"schema":2,"level":7')  # a transfer takes no state below the floor


def sealed(manifest):
    """As a backup's manifest.json stands on the disk."""
    row = dict(json.loads(manifest), backup_id="b1", created_at="2026-01-02T03:04:05.678Z", node="n1")
    form = {"indent": 2, "sort_keys": True}
    return json.dumps(dict(row, checksum=hashlib.sha256(json.dumps(row, **form).encode()).hexdigest()), **form)


JOINED = '{"cluster_id":"0123456789abcdef0123456789abcdef","generation":1,"node_id":9,"members":[{"node_id":2,"name":"n2","url":"http://h:4"}]}'
ANSWER = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
EVENT = 'id: {0}\nevent: flags.set\ndata: {{"seq":{0},"event_name":"flags.set"}}\n\n'

TEXTS = {
    "config": {"all": CONFIG_ALL, "first": "name: n1\ndata_dir: /d\nbootstrap: true\n", "unknown": "name: n1\ndata_dir: /d\nnmae: x\n",
               "range": "name: n1\ndata_dir: /d\napi: {threads: 65}\n", "twice": "name: a\nname: b\n", "list": "- a\n", "empty": "",
               "alias": "name: &a n1\ndata_dir: *a\n", "block": "name: >-\n  n1\ndata_dir: |-\n  /d\njoin:\n  - http://h:1\n"},
    "cli": {
        "words": "arollout\nplan\ncreate\n--plan-id\np1\n--artifact=a\n--stage\ncanary:5%:soak=10m\n--operator\nann@example.com",
        "dashes": "aflags\nset\n\u2014reason\n\u201cit\u2019s\nbad\u201d\nKEY=\u201c1\u201d\n\u2014operator\na@b",
        "switches": "ahealth\n-h", "before": "a--operator\no\nha\nstatus", "time": "aaudit\nquery\n--start-time\n2026-01-02T03:04:05+02:00",
        "unknown": "arollout\nlist", "double": "aflags\nget\n--output\njson\n--output\njson\nKEY", "end": "aflags\nget\n--\n--KEY",
        "environment": "e\ufeff# note\r\nA=1\r\nB = 'x\\y\n$z'\nC=\"it's\"\nD=\nA=1",
        "environment-refused": "eexport A={a,b}\nB=x # note\nC=\"a\\nb\"\nD=a\\\n# c\\\nE= 1\nF='a'b\nG='",
        "settings": "corchestrator:\n  url: http://127.0.0.1:7101\n", "settings-list": "c- a\n", "settings-text": "corchestrator: text\n",
        "members": 'm{"http://127.0.0.1:1":{"cluster_id":"0123456789abcdef0123456789abcdef","seen_at":1,"urls":["http://h:2","x y",5]}}'
                   '\n---\n{"cluster_id":"0123456789abcdef0123456789abcdef","members":[{"url":"http://h:3"},{"url":""},{}]}',
        "stage": "scanary:5%:soak=10m:success=95:manual:health", "stage-nodes": "ss:nodes=a,b", "stage-labels": "ss:label=site=lab,k=v",
        "screen": 't{"answered":true,"time":"2026-01-02T03:04:05.678Z","cluster_id":"c","leader":{"holder_id":"n1","epoch":1},"quorum":{},'
                  '"replication":{"lag_status":"ok"},"members":[{"name":"n1","url":"http://h:1","answers":true,"reachable":true,"term":1,'
                  '"role":"leader","member_role":"voter","reads_per_s":1.5},{"name":"evil\\u001b[2J","url":"http://h:2"}],"plans":[{"plan_id":"p1",'
                  '"phase":"active","current_stage_id":"s1","stages":[{"stage_id":"s1","stage_phase":"open","nodes":{"total":5,"activated":1},'
                  '"gates":[{"kind":"manual","passed":false}]}]}],"kill_switches":[{"name":"k1","active":true}],"events":[{"event_name":"x"}],'
                  '"tried":["a"],"silent_since":"x","commit_index":7}',
        "flag": "fKEY={\"a\":[1,null]}", "flag-text": "fKEY",
    },
    "events": {"two": "\0: events\nretry: 1000\nid: 4\n\n" + EVENT.format(5) + EVENT.format(6), "heartbeat": "\3: heartbeat\nid: 7\n\n",
               "end": '\5' + EVENT.format(8) + 'id: 8\nevent: end\ndata: {"last_event_id":8,"reason":"bye"}\n\n',
               "half": "\1" + EVENT.format(9) + 'id: 10\nevent: x\ndata: {"se'},
    "targeting": {
        "shares": flag_file(a={"fractional": [["on", 10], ["off", 90]]}, b={"fractional": [{"cat": ["x", {"var": "user.name"}]}, ["on", {"var": "w"}], ["off"]]}),
        "shared": flag_file(a={"if": [{"$ref": "staff"}, "on", {"or": [{"$ref": "staff"}, None]}]}),
        "versions": flag_file(a={"if": [{"sem_ver": [{"var": "version"}, "^", "1.0"]}, "on", {"sem_ver": ["1", "<", {"var": "list"}]}, "off"]}),
        "lists": flag_file(a={"if": [{"some": [{"var": "list"}, {">": [{"var": ""}, 2]}]}, "on"]},
                           b={"==": [{"reduce": [{"var": "list"}, {"+": [{"var": "current"}, {"var": "accumulator"}]}, 0]}, 6]},
                           c={"in": [{"substr": [{"var": "email"}, -5, 2]}, {"merge": [{"map": [{"var": "list"}, {"var": "x"}]}, "@a"]}]},
                           d={"missing_some": [1, ["a", "list.7"]]}, e={"filter": [{"missing": ["email", "x"]}, {"none": [[1], {"all": [[], 1]}]}]}),
        "numbers": flag_file(a={"<": [0, {"%": [{"-": [{"max": [1, 7]}, {"min": [2, "3"]}]}, {"*": [2, {"/": [1, 2]}]}]}, "x"]},
                             b={"!": {"!==": [{"!!": "0"}, {"starts_with": ["a", "b"]}]}}),
        "odd": flag_file(a={"fractional": [["on", 2147483647], ["off", 2147483647]]}, b={"var": ["", "on"]}, c={"cat": [None, 1e300, [1, [2]]]}),
        "list": '{"flags":[{"key":"a","variants":{"x":0.5,"y":1},"state":"DISABLED","safe":2,"metadata":{"a":1},"tags":["b"]}],"metadata":{"v":"1"}}',
    },
    "load": {"length": "\0" + ANSWER + "Content-Length: 2\r\n\r\n{}", "none": "\1HTTP/1.1 204 No Content\r\n\r\n",
             "chunked": "\3" + ANSWER + "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0;x=y\r\nTrailer: t\r\n\r\n",
             "close": "\2HTTP/1.1 503 Busy\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", "twice": "\4" + ANSWER +
             "Content-Length: 2\r\nContent-Length: 3\r\n\r\n{}"},
    "text": {"log": "1.2\none\n\ttwo\x1b[2J\n\u202ethree\nfour\n",
             "number": "18446744073709551615", "zero": "0", "duration": "1500ms", "days": "90d", "time": "2026-01-02T03:04:05.678Z",
             "offset": "2024-02-29T23:59:59+14:00", "last": "9999-12-31T23:59:59.999Z", "first": "1970-01-01T00:00:00Z",
             "hex": "00ffAb", "name": "a-b_c.d", "escape": "a%20b%c3%a9", "categories": "flags,ha,rollout", "unseen": "\u200b\u00a0\u3000x"},
    "answer": {"cluster": 'f\0{"cluster_id":"0123456789abcdef0123456789abcdef"}', "no-cluster": 'f\0{"cluster_id":""}',
               "let-in": "j\1" + JOINED, "let-in-odd": 'j\0{"cluster_id":"00","generation":-1,"members":{}}',
               "refused": 'j\3{"code":"member_name_taken","detail":"the name belongs to another"}', "refused-mute": "j\3{}",
               "act": 'a\0{"success":true}', "act-moved": 'a\4{"code":"not_leader"}', "act-unknown": "a\5[]",
               "manifest": "m" + OFFERED, "manifest-retired": "m" + MANIFEST, "manifest-path": "m" + OFFERED.replace("000001.sst", "../x"),
               "manifest-other": "m" + OFFERED.replace("0123", "9999"), "manifest-newer": "m" + OFFERED.replace('"schema":2', '"schema":9'),
               "backup": "b\0" + sealed(MANIFEST), "backup-flipped": "b\0" + sealed(MANIFEST).replace("000001", "000003"),
               "losses": 'q{"incarnation":5,"number":2,"losses":[{"number":1,"lost_ms":10,"restored_ms":20},{}]}', "losses-odd": 'q{"losses":7}',
               "fence": 'w{"since":"2026-01-02T03:04:05.678Z","reason":"n1 goes on without it"}', "fence-odd": 'w{"since":1}',
               "rejoin": 'r{"archive":"archived-1767225600000","archived":false,"urls":["http://h:1"]}',
               "rejoin-later": 'r{"archive":"archived-1","archived":true,"urls":["http://h:1",7]}',
               "rejoin-path": 'r{"archive":"archived-/../../x","urls":["http://h:1"]}', "rejoin-nobody": 'r{"archive":"archived-1","urls":[]}'},
    "audit": {"empty": "", "no-record": '{"seq":1}\n\n[]\n', "long": '{"seq":1,' + '"x":"' + "a" * 300 + '"}\n'},
    "mirror": {"empty": "\1", "hash": '\3{"seq":3,"hash":"' + "ab" * 32 + '"}\n{"seq":4,"hash":"' + "cd" * 32 + '"}\n{"seq":5,"ha',
               "gap": '\1{"seq":1,"hash":"x"}\n\x1e{"seq":2}\n', "two": '\1{"seq":1}\n{"seq":2}\n\x1e{"seq":3,"hash":"' + "0" * 64 + '"}\n'},
}


def statement(number, **more):
    """What a node says of itself, as consensus/detect.h has it."""
    said = {"name": f"n{number}", "node_id": number, "process": f"p{number}", "incarnation": f"i{number}", "cluster_id": "a" * 32,
            "generation": 1, "term": 5, "leader_id": 1, "leads": number == 1, "quorum": True, "last_index": 100, "commit_index": 100,
            "applied_index": 100, "configuration_index": 50, "members": [{"node_id": i, "role": "voter"} for i in (1, 2, 3)],
            "epochs": [{"term": 5, "node_id": 1, "index": 90}, {"term": 1, "node_id": 2, "index": 1}],
            "digests": [{"index": 100, "digest": "ab" * 32}], "held": [{"node_id": 3, "index": 100}]}
    return {**said, **more}


def statements(**third):
    """Two rounds of three nodes, of which the third is odd."""
    return json.dumps([[f"http://h:{i}", at, 2, statement(i, **(third if i == 3 else {}))] for at in (1000, 2000) for i in (1, 2, 3)])


def refused(why):
    return statements(refusals=[{"why": why, "node_id": 9, "cluster_id": "b" * 32, "generation": 3, "address": "h:9", "ago_ms": 10, "times": 5}])


TEXTS["detect"] = {
    "healthy": statements(), "silent": json.dumps([["http://h:1", 5, 2, None], ["http://h:2", 5, 2, statement(2)]]),
    "cluster": statements(cluster_id="b" * 32), "generation": statements(generation=0), "two-leaders": statements(leads=True),
    "stale-leader": statements(leads=True, term=4), "state": statements(digests=[{"index": 100, "digest": "cd" * 32}]),
    "history": statements(epochs=[{"term": 6, "node_id": 3, "index": 95}]), "clone": statements(node_id=2),
    "rolled-back": statements(last_index=99), "member": statements(configuration_index=60, members=[{"node_id": 3, "role": "standby"}]),
    **{f"refused-{why}": refused(why) for why in ("other_cluster", "other_generation", "cloned", "old_start", "rolled_back")},
}


OFFER = '{"offer_id":"871","name":"app","version":"2","url":"http://h:1/a","sha256":"' + "ab" * 32 + '","signature":null,"action":"activate","x":1}'
SYNC = ('{"cluster_id":"c","generation":1,"index":7,"hold":null,"offers":[' + OFFER + '],"relay_orders":[{"order_id":"1.2","segment_id":"abababab",'
        '"peer_id":"hub","strategy":"retry"}],"restarts":[{"restart_id":"1.3","name":"app","healthy_seconds":5}],"node_level":3,"sync_after_ms":250,"y":{},'
        '"runs":[{"run_id":"1.4","artifact":"app","command":"manage","arguments":["a"],"seconds":5}],"stops":[{"artifact":"app","order":"drain"}],'
        '"log_question":{"id":"q","artifact":"app","lines":5,"z":1}}')
TEXTS["edge"] = {
    "difference": 'D{"flags":{"a":{},"b":{}}}\n' + json.dumps({
        "cluster_id": "c", "flags_difference": [[0, 17], '"c":{},', [17, 8]],
        "flags_tag": hashlib.sha256(b'{"flags":{"a":{},"c":{},"b":{}}}').hexdigest()}),
    "difference-alike": 'D{"a":[1,2],"b":"\\",","c":3,"d":4}\n{"a":[1,2],"c":3,"b":"\\",","d":4}',
    "manifest": 'mname: app\nversion: 2.40\nworker: {command: [bin/x, --port, "1"], probe: {http: "http://h:1/", every: 2s}, stop_after: 15s, '
                'environment: {A: b}, environment_file: /e, start_after: [db], listen: ["80", "[::1]:80"], metrics: {url: "http://h:1/m", errors: e, requests: r}}\n'
                'check: [bin/x]\nlinks: [{from: ./a//b, to: /c/d}]\n', "manifest-files": "mname: app\nversion: 1\n", "manifest-odd": "mname: app\nversion: 1\nworker: {}\n",
    "settings-relay": "cname: h\nrelay: {priority: [a], peers: [{name: hub, url: 'https://h:1/', streams: [a]}], accept: {listen: 'h:1', hosts: "
                      "{w: 'sha256:" + "ab" * 32 + "'}}, workers: 2}\n",
    "environment": "e# c\nA='b c'\nB=\"d\"\nA=e\n", "environment-escapes": 'eA="b\\"" c\\ \r\nB=d\\\nC=e',
    "manifest-commands": 'mname: app\nversion: 1\ncommands: {flush: [bin/flush, 5], manage: [bin/manage, "${EDGED_DATA}", "..."]}\n',
    "manifest-limits": 'mname: app\nversion: 1\nworker: {command: [x], probe: {tcp: 80}, listen: ["81"], start_within: 5m, limits: {memory: 1GiB, cpu: 50%}}\n',
    "settings-hours": "cname: h\nwindow: [{from: '2:00', to: '04:00'}]\nrelay: {bandwidth: [{from: '22:00', to: '06:00', rate: 1.5MB/s}], "
                      "store_bytes: 2GiB, peers: [{name: s, type: http, url: 'https://h/?a', s3_region: r, password_file: /p}]}\n",
    "settings": "cname: h\nlabels: {site: lab}\nurls: [http://h:1/]\nstate_dir: /s\nlog: file\nlimits: {versions: 2, check_seconds: 1m}\n"
                f"trusted_keys: [{'A' * 43}=]\n", "settings-flags": "cname: h\nflags: {listen: '127.0.0.1:1', lease_seconds: 60}\n",
        "settings-odd": "cname: h\nurls: [h]\n", "settings-path": "cname: h\nstate_dir: ~/x\n",
    "answer": "o" + SYNC, "answer-hold": "o" + SYNC.replace('"hold":null', '"hold":"alone"'), "answer-revert": "o" + SYNC.replace("activate", "revert"),
    "answer-stops": "o" + json.dumps({
        "cluster_id": "c", "index": 9, "zone": "z", "switch_tag": "1", "notice_tag": "2", "rollbacks": ["8.1"], "withdrawn": ["a"], "staged_count": 1,
        "asked": 8,
        "members": ["https://a", "https://b", "http://c"], "members_tag": "3", "flags": '{"flags":{"f":{"metadata":{"killSwitch":"k"}}}}',
        "order": {"index": 9, "at_ms": 5, "local": {"a1": {"name": "k", "at_ms": 4, "flags": ["f"], "prefix": "g"}}, "settled": ["a0"]}}),
    "answer-prefetch": "o" + SYNC.replace('"y":{}', '"prefetches":[' + OFFER + "," + OFFER.replace("app", "db") + "]"),
    "answer-odd": 'o{"cluster_id":"c","offers":[{}]}',
    "counter": 'na_total{x="}\\""} 12.5 17\na_total 1e3\nb 7\na_total -1\na_total NaN\n',
    "selector": 'nc{x=~`^(?:5\\d{2}|[^a-c\\]]+?)$`, y!="\\n"}\nc{x="503",y=""} 2\n',
    "histogram": 'n# TYPE a_total histogram\na_total_bucket{le="0.5"} 1\na_total_bucket{le="+Inf"} 3\n',
    "name": "p./bin//x/", "name-up": "pa/../../b", "name-root": "p/etc/passwd", "link": "pa/b\n../c", "link-up": "pa\n../c", "link-round": "pa\nb/..",
}


# The key of tests/support/authority_sample.h, as a C compiler would read it.
SAMPLE = (pathlib.Path(__file__).parents[1] / "support/authority_sample.h").read_text().split("sample_key[] =", 1)[1].split(";", 1)[0]
TEXTS["tls"] = {"authority": "p" + "".join(part for part in SAMPLE.split('"')[1::2]).replace("\\n", "\n"), "invitation": "t" + INVITATION, "invitation-late": "t" + INVITATION.replace("41", "11", 1)}


def log_change(what, content):
    return bytes([what, len(content)]) + content


def slot(number, content):
    """A small file's slot; the target makes the checksum right."""
    return (b"autonomy" + struct.pack(">QI", number, len(content)) + bytes(12) + content).ljust(4096, b"\0")


def text(value):
    return bytes([0xa0 | len(value)]) + value.encode()


def meta(term, vote, cluster="0123456789abcdef0123456789abcdef"):
    return bytes([0x97, term, vote, 1, 7, 2]) + b"\xd9" + bytes([len(cluster)]) + cluster.encode() + text("incarnation")


def release(number):
    return b"\x93" + text(number) + text("ab" * 8) + b"\xc0"


JOURNAL = (b"\x9d\x01" + release("1") + release("2") + b"\x01" + text("871") + text("870") + text("it ended") + b"\xc3\x01\x91" + release("1")
           + b"\xc2\xc3\x00")


def blob(content):
    return bytes([0xc4, len(content)]) + content


def frame(size, offset):
    """The head of a segment on its way to another agent."""
    head = b"\x95" + blob(bytes(range(32))) + text("evidence") + blob(b"a b") + bytes([size, offset])
    return struct.pack(">H", len(head)) + head


SEGMENT = b"\x96" + blob(bytes(range(32))) + text("evidence") + blob(b"a\xff") + b"\x05" + blob(bytes(32)) + b"\x07"

BINARY = {
    "load": {"zookeeper-multi": b"\1" + struct.pack(">iiqii", 20, 3, 7, 0, 5),
             "zookeeper-read": b"\2" + struct.pack(">iiqii", 20, 2, 7, 0, 0) + struct.pack(">iiqii4s", 24, 1, 7, 0, 4, b"data")},
    "edge": {"journal": b"j" + JOURNAL, "journal-step": b"j" + JOURNAL.replace(b"\x9d\x01", b"\x9d\x09", 1), "seen": b"s\x93" + text("c") + b"\x01\x07"},
    "log": {
        "sound": b"", "meta": log_change(0, meta(3, 7)), "meta-early": log_change(0, meta(2, 7)), "meta-short": log_change(0, b"\x92\x03\x01"),
        "snapshot": log_change(1, b"\x94\x02\x01\x01\xc4\x04conf"), "snapshot-late": log_change(1, b"\x94\x09\x03\x01\xc4\x04conf"),
        "folder": log_change(2, b"\x91" + text("state.1")), "entry": log_change(3, b"\x05\x03\x01more"),
        "hole": log_change(3, b"\x07\x03\x01more"), "term-falls": log_change(3, b"\x05\x02\x01more"), "type": log_change(3, b"\x05\x03\x09x"),
        "no-head": log_change(4, b"\x01") + log_change(1, b"\x94\x01\x01\x01\xc4\x04conf"), "no-tail": log_change(4, b"\x04"),
        "no-entries": b"".join(log_change(4, bytes([i])) for i in (1, 2, 3, 4)) + log_change(7, b""), "no-meta": log_change(4, b"\x00\x00"),
        "stranger": log_change(5, b"eabc"), "mark": log_change(6, b"\x96\x04\x03\x03\x07\x01" + text("x")), "no-mark": log_change(7, b""),
    },
    "disk": {"both": b"\3" + slot(1, b"one") + slot(2, b"two"), "first": b"\1" + slot(1, b"one") + bytes(4096),
             "second": b"\2" + bytes(4096) + slot(9, b"nine"), "none": b"\0" + slot(1, b"one"), "short": b"\0autonomy",
             "long": b"\1" + slot(1, b"x")[:16] + struct.pack(">I", 5000) + slot(1, b"x")[20:],
             "full": b"\3" + slot(2**64 - 1, b"a" * 4064) + slot(1, b"")},
    "wal": {"records": b"s\0\x20\3" + b"".join(bytes([40 + i]) * 90 for i in range(12)), "blocks": b"s\x12\x34\5" + bytes(range(1, 255)) * 200,
            "raw": b"r" + bytes(100), "raw-type": b"r\0\0\0\0\1\0\1x"},
    "redact": {}, "http": {},
    "relay": {"frames": b"f\x02" + frame(5, 0) + b"hello" + frame(9, 9), "frame-cut": b"f\x00" + frame(5, 0) + b"hel", "frame-behind": b"f\x00" + frame(1, 2),
              "frame-long": b"f\x00\xff\xff", "receipts": b"a\x02\x91\x92\x94\x01" + blob(bytes(8)) + b"\x00\xc0\x94\x02\xc4\x00\x07" + text("full"),
              "refusal": b"e\0<?xml?>\n<Error><Code>Denied\xff</Code>\n", "headers": b"e\0# a\r\nX-Key: 1\nExpect: no\n",
              "record": b"r\0\x9b" + SEGMENT + text("hub") + b"\x03\x01\x07\x08\x09\x02\x01\xc3\x91\x95\x02\x05\x06\x02" + text("gone")},
}


def request(line, headers, body):
    return (line + "\n" + headers + "\n").encode() + (body if isinstance(body, bytes) else body.encode())


def from_commands(corpus):
    """A command's body is a record, too: the same JSON under the number that the record target gives it."""
    for path in sorted((corpus / "command").glob("[a-z]*-[12]")):
        data = path.read_bytes()
        if not path.name.startswith("envelope"):
            yield "json-" + path.name, bytes([data[0] + 9]) + data[1:]


STORED_JSON = [  # in the order of fuzz_record.c's table
    '{"seq":1,"index":2,"term":1,"timestamp":"2026-01-02T03:04:05.678Z","category":"flags","event_name":"flags.set","action":"set",'
    '"outcome":"success","source":"cli","actor":"a","resource_type":"flag","resource":"f","fields":{"k":"v"},"prev_hash":"'
    + "00" * 32 + '","hash":"' + "11" * 32 + '"}', "{}", "{}", "{}", "{}", "{}", "{}", "{}",
    '{"seq":7,"hash":"' + "22" * 32 + '","count":7,"timestamp":"2026-01-02T03:04:05.678Z","record_seq":9,"swept_seq":3}']


def write(folder, name, data):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_bytes(data)


def write_all(build, corpus):
    for target, files in TEXTS.items():
        for name, content in files.items():
            write(corpus / target, name, content.encode())
    for target, files in BINARY.items():
        for name, content in files.items():
            write(corpus / target, name, content)
    for name, content in ARCHIVES.items():
        write(corpus / "archive", name, content)
    for name, content in BACKUP_FILES.items():
        write(corpus / "backup", name, content)
    write(corpus / "command", "backup.downloaded", bytes([104]) + b'{"backup_id":"b1","node":"n1","checksum":"aa","reason":"r"}')
    write(corpus / "command", "monitor.regression", bytes([89]) + b'{"plan_id":"p1","failing":2,"hosts":3,"errors":5,"requests":9}')
    for name, number, body in (("invitation.add", 172, {"digest": "1" * 64, "names": "w*", "labels": {"a": "b"}, "valid_s": 60, "reason": "r"}),
                               ("invitation.revoke", 173, {"invitation_id": "1" * 16, "reason": "r"}),
                               ("node.repaired", 91, {"node_id": 1, "part": "log", "reason": "r"}),
                               ("authority.keep", 210, {"before": hashlib.sha256().hexdigest(), "older_keys": "00"}),
                               ("issuer.seal", 211, {"name": "ci", "version": 1, "sealed_secret": "00" * 42}),
                               ("alert.target.seal", 212, {"name": "t", "number": 1, "sealed_url": "00" * 50}),
                               ("host.forget", 156, {"listened_ms": 1000}),
                               ("host.join", 174, {"invitation": "1" * 64, "token": "2" * 64, "host_id": "w1"})):
        write(corpus / "command", name, bytes([number]) + json.dumps(body).encode())
    for name, content in HTTP2_INPUTS.items():
        write(corpus / "http2", name, content)
    for name, content in JWT_INPUTS.items():
        write(corpus / "jwt", name, content)
    write(corpus / "command", "issuer.report", ISSUER_REPORT)
    for i, row in enumerate(ROUTES):
        write(corpus / "route", f"{i:02}-{row[0].split()[0].lower()}", request(*row))
    for name, row in {**NAMED_ROUTES, **login_routes(OPERATOR)}.items():
        write(corpus / "route", name, request(*row))
    for name, content in from_commands(corpus):
        write(corpus / "record", name, content)
    for i, content in enumerate(STORED_JSON):
        write(corpus / "record", f"stored-{i}", bytes([i]) + content.encode())
    write(corpus / "record", "active-switches", b'\xff{"cluster_id":"c","index":9,"current":true,"switches":[{"name":"s","flags":["f"]}]}')
    write(corpus / "record", "roll-call", b'\xfe{"process":"p","index":9,"step":7,"sees_all":true,"trouble":"t"}')
    write(corpus / "record", "repair", b'\xfd{"node_id":1,"part":"log","at_ms":9,"is_repeat":true}')
    write(corpus / "record", "restart", b'\xfc{"request":{"artifact":"a","reason":"r"},"restart_id":"1.2","started_by":"ann"}')
    write(corpus / "message", "pulse", b"\xdc\x00\x10\x0b\x00" + bytes(range(1, 11)) + b"\xc3\xc3\xc2\xa2eu")
    write(corpus / "message", "call", b"\x96\x0c\x00\x01\xcf" + b"\xff" * 8 + b"\x01\xc4\x03ask")
    write(corpus / "message", "call-check", b"\x94\x0d\x00\x01\x07")
    write(corpus / "message", "call-answer", b"\x97\x0e\x00\x01\x07\x09\xc3\xc4\x02ok")
    write(corpus / "state", "cursor", b"c\0pa")
    write(corpus / "state", "cursor-flag", b"c\x016631")
    write(corpus / "state", "cursor-other", b"c\0zzz")
    environment = dict(os.environ, AUTONOMY_FUZZ_SEEDS=str(corpus.resolve()))
    for target in ("state", "record"):
        subprocess.run([build / "bin" / f"fuzz_{target}", corpus / target], env=environment, check=True)


def main():
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__.strip())
        return 0 if sys.argv[1:] in (["-h"], ["--help"]) else 2
    with tempfile.TemporaryDirectory(prefix="autonomy-seeds-") as folder:
        unpack(pathlib.Path(folder))
        write_all(pathlib.Path(sys.argv[1]), pathlib.Path(folder))
        pack(pathlib.Path(folder))
    return 0


sys.exit(main())

# Alert rules for autonomyd. Each is tested in alerts_test.yaml: promtool test rules docs/metrics/alerts_test.yaml
# `job` is the scrape job's name in docs/reference/metrics.md. page: somebody must act now; ticket: this week.
groups:
  - name: autonomy
    rules:
      - alert: AutonomyNodeDown
        expr: up{job="autonomy"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "Start it again; its journal says why it stopped. A cluster of three writes on with two nodes, not with one."

      - alert: AutonomyNoWriteAuthority
        expr: (sum by (job) (autonomy_write_ready) or 0 * count by (job) (up{job="autonomy"})) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "No node takes writes: releases and kill switches can't be changed"
          action: "autonomy cluster status on every node. A majority of voters must run and reach each other."

      - alert: AutonomyQuorumLost
        expr: autonomy_quorum == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not in contact with a majority of voters"
          action: "autonomy cluster quorum. Start the nodes that are down, or mend the network between them."

      - alert: AutonomySplitBrain
        expr: autonomy_split_brain_findings > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} finds nodes that can't both be right"
          action: "autonomy cluster split-brain detect says which, and what to do; docs/runbooks/split-brain.md."

      - alert: AutonomyQuorumDegraded
        expr: autonomy_quorum_health{state="degraded"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} misses a voter: one more loss may stop writes"
          action: "autonomy cluster status names the member that is not reachable."

      - alert: AutonomyLeadershipUnsteady
        expr: max by (job) (delta(autonomy_term[10m])) > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The term rose by {{ $value | humanize }} in ten minutes: leaders do not stay"
          action: "Look at autonomy_log_sync_duration_seconds, autonomy_loop_turn_duration_seconds and the network."

      - alert: AutonomyTwoLeadersInOneTerm
        expr: count by (job, term_of_leader) (count_values by (job, instance) ("term_of_leader", autonomy_term and autonomy_leader == 1)) > 1
        labels: {severity: page}
        annotations:
          summary: "Two nodes say that they lead in term {{ $labels.term_of_leader }}"
          action: "Stop changing things. Keep autonomy support bundle of every node; this must not be."

      - alert: AutonomyErrors
        expr: |
          sum by (job) (rate(autonomy_http_requests_total{code=~"5..", route!~"/v1/health.*"}[5m]))
            / sum by (job) (rate(autonomy_http_requests_total{route!~"/v1/health.*"}[5m])) > 0.05
            and sum by (job) (increase(autonomy_http_requests_total{code=~"5..", route!~"/v1/health.*"}[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail"
          action: "autonomy_http_requests_total by route and code says which, the log of the node why."

      - alert: AutonomyChangesUnknown
        expr: sum by (job) (increase(autonomy_changes_total{outcome="unknown"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Changes ended without a known outcome"
          action: "Clients must repeat them under the same Idempotency-Key, which can't do them twice."

      - alert: AutonomyChangesSlow
        expr: |
          histogram_quantile(0.99, sum by (job, le)
            (rate(autonomy_http_request_duration_seconds_bucket{kind="change"}[5m]))) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "One change in a hundred takes longer than {{ $value | humanizeDuration }}"
          action: "Look at autonomy_log_sync_duration_seconds of each voter: a change waits for a majority of disks."

      - alert: AutonomyLogSyncSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le)
            (rate(autonomy_log_sync_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} syncs slowly"
          action: "Give data_dir a disk of its own, or hand leadership away: autonomy cluster failover."

      - alert: AutonomyLoopStalls
        expr: |
          histogram_quantile(0.999, sum by (job, instance, le)
            (rate(autonomy_loop_turn_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Turns of the loop of {{ $labels.instance }} are long enough to cost it leadership"
          action: "Look at the processor: is it shared, throttled or swapping? The node's log names long turns."

      - alert: AutonomyFollowerBehind
        expr: max by (job) (autonomy_commit_index) - on (job) group_right () autonomy_applied_index > 10000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanize }} entries behind"
          action: "autonomy_state_transfer_active says whether it catches up; else look at its disk and its log."

      - alert: AutonomyStateLost
        expr: autonomy_state_lost == 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no state to serve and can't fetch one"
          action: "Its log says which node it asks and why that fails."

      - alert: AutonomyDiskFull
        expr: autonomy_disk_full == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is full"
          action: "Free space in data_dir's file system. It goes on by itself."

      - alert: AutonomyFenced
        expr: autonomy_fenced == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} takes part in nothing: a quorum was forced without it"
          action: "Let it join anew: docs/runbooks/quorum-loss.md, section 5."

      - alert: AutonomyBreakGlass
        expr: max by (job) (autonomy_break_glass) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Somebody of {{ $labels.job }} took the role of an operator for a while"
          action: "See who and why: autonomy cluster status. Then: autonomy access acknowledge WHO."

      - alert: AutonomyTokensEnding
        expr: max by (job, of) (autonomy_tokens_ending) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} tokens of {{ $labels.of }} in {{ $labels.job }} end within 14 days"
          action: "See whose: autonomy access token list. Issue new ones and revoke the old. A host renews its own unless it is away or edgectl doctor says why it can't."

      - alert: AutonomyHostsSilent
        expr: max by (job) (autonomy_hosts{state="silent"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Hosts of {{ $labels.job }} that nobody hears: {{ $value }}"
          action: "autonomy fleet list names them. On the host: edgectl doctor. One that is gone for good: autonomy fleet remove."

      - alert: AutonomyKillSwitchActive
        expr: max by (job) (autonomy_kill_switches_active) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Kill switches of {{ $labels.job }} that stay on: {{ $value }}"
          action: "autonomy kill-switch list says who switched them on, and why. Is the cause mended? Then: autonomy kill-switch reset."

      - alert: AutonomyPlanWaits
        expr: max by (job) (autonomy_plans_stuck) + max by (job) (autonomy_plans{phase="paused"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Releases of {{ $labels.job }} that wait for somebody: {{ $value }}"
          action: "autonomy rollout stuck says what each waits for; autonomy rollout list --phase paused names those that were paused."

      - alert: AutonomyAlertsNotDelivered
        expr: max by (job) (autonomy_alert_targets_failing) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} of the targets for alerts of {{ $labels.job }} don't take them"
          action: "Their alerts wait. See whose: autonomy alerts targets list. Then: autonomy alerts targets test NAME."

      - alert: AutonomyAlertsTruncated
        expr: sum by (job) (increase(autonomy_alertmanager_truncated_alerts_total[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Alertmanager left out alerts that may halt releases of {{ $labels.job }}"
          action: "Raise max_alerts of its webhook, or route fewer alerts to it: docs/alerts.md."

      - alert: AutonomyAuditMirrorBehind
        expr: autonomy_audit_mirror_failed == 1 or autonomy_audit_seq - autonomy_audit_mirror_seq > 1000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The audit folder of {{ $labels.instance }} lacks records"
          action: "The records are in the cluster and safe; mend the folder's permissions or space, and it catches up."

      - alert: AutonomyBackupOverdue
        expr: >-
          autonomy_backup_schedule_seconds > 0
          and time() - autonomy_backup_newest_time_seconds > 2 * autonomy_backup_schedule_seconds
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "No backup of {{ $labels.job }} for twice as long as scheduled, says {{ $labels.instance }}"
          action: "The leader's log says why none was made. Make one: autonomy backup create."

      - alert: AutonomyDataBeyondRepair
        expr: autonomy_data_trouble{kind="beyond_repair"} == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has damage that it can't repair"
          action: "autonomy status says why; docs/runbooks/damage.md."

      - alert: AutonomyStatesDisputed
        expr: autonomy_data_trouble{kind="disputed"} == 1
        labels: {severity: page}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from another node's, and no majority agrees"
          action: "Nothing is repaired until one does: docs/runbooks/damage.md."

      - alert: AutonomyDataRepairing
        expr: autonomy_data_trouble{kind=~"repairing|differs"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is replacing damaged or wrong data"
          action: "Check its disk and memory: docs/runbooks/damage.md."

      - alert: AutonomyScrubOverdue
        expr: >-
          autonomy_scrub_schedule_seconds > 0
          and time() - autonomy_scrub_passed_time_seconds > 2 * autonomy_scrub_schedule_seconds
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} hasn't read its data through for twice as long as scheduled"
          action: "Its log says what it can't read. If a pass only takes too long, raise scrub.bytes_per_s."

      - alert: AutonomyDescriptorsScarce
        expr: autonomy_open_descriptors > 0.8 * autonomy_max_descriptors
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} descriptors open, near its limit"
          action: "Raise LimitNOFILE, or find the client that keeps connections."

      - alert: AutonomyServiceDown
        expr: >-
          max by (job, artifact) (
            sum by (job, instance, artifact) (autonomy_service_hosts{state=~"down|crashing"})
            / sum by (job, instance, artifact) (autonomy_service_hosts{state!="silent"})) >= 0.5
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.artifact }} is down or crashing on at least half of its hosts"
          action: "autonomy status {{ $labels.artifact }} shows the suspect and the next command."

      - alert: AutonomyServiceDegraded
        expr: max by (job, artifact) (sum by (job, instance, artifact) (autonomy_service_hosts{state=~"down|crashing|errors|unknown"})) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.artifact }} has had sick hosts for 15 minutes"
          action: "autonomy status {{ $labels.artifact }} shows the suspect and the next command."

      - alert: AutonomySignalExceeded
        expr: max by (job, artifact, version, signal) (autonomy_service_signal_exceeded) == 1
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.signal }} of {{ $labels.artifact }} {{ $labels.version }} is beyond its limit"
          action: "autonomy status {{ $labels.artifact }} shows the suspect and the next command."

      - alert: AutonomyRolledBack
        expr: time() - max by (job, plan) (autonomy_automatic_rollback_time_seconds) < 1800
        labels: {severity: ticket}
        annotations:
          summary: "Release {{ $labels.plan }} was rolled back automatically"
          action: "autonomy rollout status {{ $labels.plan }} says why."

      - alert: AutonomyRollbackStalled
        expr: max by (job, subject) (autonomy_condition{condition=~"rollback_stalled|rollback_failed|no_way_back"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The rollback of {{ $labels.subject }} can't finish"
          action: "autonomy status lists the commands that help."

      - alert: AutonomyNodeStale
        expr: autonomy_stale == 1 unless on (job) autonomy_drill_running == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} lacks recent changes, so its hosts move to other nodes"
          action: "autonomy cluster status shows its lag. Check its disk and its network."

      - alert: AutonomyDrillFailed
        expr: max by (job) (autonomy_condition{condition="drill_failed"})
        labels: {severity: ticket}
        annotations:
          summary: "The last failover drill has failed"
          action: "autonomy status says why. Fix the cause, and run it again."

      - alert: AutonomyDrillDue
        expr: max by (job) (autonomy_condition{condition="drill_due"})
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "No failover drill has passed within drills.every"
          action: "Run autonomy cluster drill --all."

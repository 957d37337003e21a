# Each alert seen firing and seen silent: promtool test rules docs/metrics/alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  # AutonomyNodeDown: one node stays away
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '1 1 0x60'
      - series: 'up{job="autonomy", instance="n2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyNodeDown
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 does not answer"
              action: "Start it again; its journal says why it stopped. A cluster of three writes on with two nodes, not with one."
  # AutonomyNodeDown: a restart
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '1 1 0 1x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyNodeDown
        exp_alerts: []
  # AutonomyNoWriteAuthority: nobody takes writes
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n2"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n3"}'
        values: '1x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n2"}'
        values: '0x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n3"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNoWriteAuthority
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy"}
            exp_annotations:
              summary: "No node takes writes: releases and kill switches can't be changed"
              action: "autonomy cluster status on every node. A majority of voters must run and reach each other."
  # AutonomyNoWriteAuthority: one does
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n2"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n3"}'
        values: '1x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNoWriteAuthority
        exp_alerts: []
  # AutonomyNoWriteAuthority: nobody even answers
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNoWriteAuthority
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy"}
            exp_annotations:
              summary: "No node takes writes: releases and kill switches can't be changed"
              action: "autonomy cluster status on every node. A majority of voters must run and reach each other."
  # AutonomyNoWriteAuthority: the authority moves
  - interval: 1m
    input_series:
      - series: 'up{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n2"}'
        values: '1x60'
      - series: 'up{job="autonomy", instance="n3"}'
        values: '1x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n1"}'
        values: '1x3 0x60'
      - series: 'autonomy_write_ready{job="autonomy", instance="n2"}'
        values: '0x3 1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNoWriteAuthority
        exp_alerts: []
  # AutonomyQuorumLost: contact is gone
  - interval: 1m
    input_series:
      - series: 'autonomy_quorum{job="autonomy", instance="n1"}'
        values: '1 0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyQuorumLost
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 is not in contact with a majority of voters"
              action: "autonomy cluster quorum. Start the nodes that are down, or mend the network between them."
  # AutonomyQuorumLost: it was gone for a moment
  - interval: 1m
    input_series:
      - series: 'autonomy_quorum{job="autonomy", instance="n1"}'
        values: '1 0 1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyQuorumLost
        exp_alerts: []
  # AutonomySplitBrain: a copy of a node runs
  - interval: 1m
    input_series:
      - series: 'autonomy_split_brain_findings{job="autonomy", instance="n1"}'
        values: '0 2x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomySplitBrain
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 finds nodes that can't both be right"
              action: "autonomy cluster split-brain detect says which, and what to do; docs/runbooks/split-brain.md."
  # AutonomySplitBrain: all is well
  - interval: 1m
    input_series:
      - series: 'autonomy_split_brain_findings{job="autonomy", instance="n1"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomySplitBrain
        exp_alerts: []
  # AutonomyQuorumDegraded: a voter is missing for long
  - interval: 1m
    input_series:
      - series: 'autonomy_quorum_health{job="autonomy", instance="n1", state="degraded"}'
        values: '0 1x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyQuorumDegraded
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1", state: "degraded"}
            exp_annotations:
              summary: "n1 misses a voter: one more loss may stop writes"
              action: "autonomy cluster status names the member that is not reachable."
  # AutonomyQuorumDegraded: all are there
  - interval: 1m
    input_series:
      - series: 'autonomy_quorum_health{job="autonomy", instance="n1", state="degraded"}'
        values: '0x60'
      - series: 'autonomy_quorum_health{job="autonomy", instance="n1", state="healthy"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyQuorumDegraded
        exp_alerts: []
  # AutonomyLeadershipUnsteady: a new term every minute
  - interval: 1m
    input_series:
      - series: 'autonomy_term{job="autonomy", instance="n1"}'
        values: '1+1x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyLeadershipUnsteady
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "The term rose by 10 in ten minutes: leaders do not stay"
              action: "Look at autonomy_log_sync_duration_seconds, autonomy_loop_turn_duration_seconds and the network."
  # AutonomyLeadershipUnsteady: one failover
  - interval: 1m
    input_series:
      - series: 'autonomy_term{job="autonomy", instance="n1"}'
        values: '1x10 2x60'
    alert_rule_test:
      - eval_time: 15m
        alertname: AutonomyLeadershipUnsteady
        exp_alerts: []
  # AutonomyTwoLeadersInOneTerm: two of one term
  - interval: 1m
    input_series:
      - series: 'autonomy_term{job="autonomy", instance="n1"}'
        values: '7x60'
      - series: 'autonomy_term{job="autonomy", instance="n2"}'
        values: '7x60'
      - series: 'autonomy_term{job="autonomy", instance="n3"}'
        values: '7x60'
      - series: 'autonomy_leader{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'autonomy_leader{job="autonomy", instance="n2"}'
        values: '1x60'
      - series: 'autonomy_leader{job="autonomy", instance="n3"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyTwoLeadersInOneTerm
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", term_of_leader: "7"}
            exp_annotations:
              summary: "Two nodes say that they lead in term 7"
              action: "Stop changing things. Keep autonomy support bundle of every node; this must not be."
  # AutonomyTwoLeadersInOneTerm: an old leader that was not told yet
  - interval: 1m
    input_series:
      - series: 'autonomy_term{job="autonomy", instance="n1"}'
        values: '7x60'
      - series: 'autonomy_term{job="autonomy", instance="n2"}'
        values: '8x60'
      - series: 'autonomy_leader{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'autonomy_leader{job="autonomy", instance="n2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyTwoLeadersInOneTerm
        exp_alerts: []
  # AutonomyErrors: one in eleven fails
  - interval: 1m
    input_series:
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="200"}'
        values: '0+600x60'
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="503"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyErrors
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "9.091% of the requests fail"
              action: "autonomy_http_requests_total by route and code says which, the log of the node why."
  # AutonomyErrors: one in a hundred, and many refusals
  - interval: 1m
    input_series:
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="200"}'
        values: '0+600x60'
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="503"}'
        values: '0+6x60'
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="409"}'
        values: '0+300x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyErrors
        exp_alerts: []
  # AutonomyErrors: they have ended, and their share of five minutes is still large
  - interval: 1m
    input_series:
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="200"}'
        values: '0+600x60'
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="503"}'
        values: '0+600x20 12000x40'
    alert_rule_test:
      - eval_time: 23m
        alertname: AutonomyErrors
        exp_alerts: []
  # AutonomyErrors: a load balancer asks followers whether they take writes
  - interval: 1m
    input_series:
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/flags", code="200"}'
        values: '0+60x60'
      - series: 'autonomy_http_requests_total{job="autonomy", instance="n1", method="GET", route="/v1/health/write-ready", code="503"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyErrors
        exp_alerts: []
  # AutonomyChangesUnknown: one did
  - interval: 1m
    input_series:
      - series: 'autonomy_changes_total{job="autonomy", instance="n1", outcome="unknown"}'
        values: '0x5 1x60'
      - series: 'autonomy_changes_total{job="autonomy", instance="n1", outcome="applied"}'
        values: '0+9x60'
    alert_rule_test:
      - eval_time: 8m
        alertname: AutonomyChangesUnknown
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Changes ended without a known outcome"
              action: "Clients must repeat them under the same Idempotency-Key, which can't do them twice."
  # AutonomyChangesUnknown: all ended well, or were refused
  - interval: 1m
    input_series:
      - series: 'autonomy_changes_total{job="autonomy", instance="n1", outcome="unknown"}'
        values: '0x60'
      - series: 'autonomy_changes_total{job="autonomy", instance="n1", outcome="applied"}'
        values: '0+9x60'
      - series: 'autonomy_changes_total{job="autonomy", instance="n1", outcome="refused"}'
        values: '0+9x60'
    alert_rule_test:
      - eval_time: 8m
        alertname: AutonomyChangesUnknown
        exp_alerts: []
  # AutonomyChangesSlow: one in ten
  - interval: 1m
    input_series:
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="1.000000"}'
        values: '0+90x60'
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="2.500000"}'
        values: '0+100x60'
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="+Inf"}'
        values: '0+100x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyChangesSlow
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "One change in a hundred takes longer than 2.35s"
              action: "Look at autonomy_log_sync_duration_seconds of each voter: a change waits for a majority of disks."
  # AutonomyChangesSlow: one in a thousand
  - interval: 1m
    input_series:
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="1.000000"}'
        values: '0+999x60'
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="2.500000"}'
        values: '0+1000x60'
      - series: 'autonomy_http_request_duration_seconds_bucket{job="autonomy", instance="n1", kind="change", le="+Inf"}'
        values: '0+1000x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyChangesSlow
        exp_alerts: []
  # AutonomyLogSyncSlow: one in ten
  - interval: 1m
    input_series:
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="0.250000"}'
        values: '0+90x60'
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="0.500000"}'
        values: '0+100x60'
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="+Inf"}'
        values: '0+100x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyLogSyncSlow
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "The disk of n1 syncs slowly"
              action: "Give data_dir a disk of its own, or hand leadership away: autonomy cluster failover."
  # AutonomyLogSyncSlow: one in a thousand
  - interval: 1m
    input_series:
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="0.250000"}'
        values: '0+999x60'
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="0.500000"}'
        values: '0+1000x60'
      - series: 'autonomy_log_sync_duration_seconds_bucket{job="autonomy", instance="n1", le="+Inf"}'
        values: '0+1000x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyLogSyncSlow
        exp_alerts: []
  # AutonomyLoopStalls: one in a hundred
  - interval: 1m
    input_series:
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="0.100000"}'
        values: '0+990x60'
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="0.250000"}'
        values: '0+1000x60'
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="+Inf"}'
        values: '0+1000x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyLoopStalls
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "Turns of the loop of n1 are long enough to cost it leadership"
              action: "Look at the processor: is it shared, throttled or swapping? The node's log names long turns."
  # AutonomyLoopStalls: one in a hundred thousand
  - interval: 1m
    input_series:
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="0.100000"}'
        values: '0+99999x60'
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="0.250000"}'
        values: '0+100000x60'
      - series: 'autonomy_loop_turn_duration_seconds_bucket{job="autonomy", instance="n1", le="+Inf"}'
        values: '0+100000x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyLoopStalls
        exp_alerts: []
  # AutonomyFollowerBehind: it stands still while others go on
  - interval: 1m
    input_series:
      - series: 'autonomy_commit_index{job="autonomy", instance="n1"}'
        values: '0+3000x60'
      - series: 'autonomy_applied_index{job="autonomy", instance="n1"}'
        values: '0+3000x60'
      - series: 'autonomy_applied_index{job="autonomy", instance="n2"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyFollowerBehind
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n2"}
            exp_annotations:
              summary: "n2 is 60k entries behind"
              action: "autonomy_state_transfer_active says whether it catches up; else look at its disk and its log."
  # AutonomyFollowerBehind: it is a little behind
  - interval: 1m
    input_series:
      - series: 'autonomy_commit_index{job="autonomy", instance="n1"}'
        values: '0+3000x60'
      - series: 'autonomy_applied_index{job="autonomy", instance="n1"}'
        values: '0+3000x60'
      - series: 'autonomy_applied_index{job="autonomy", instance="n2"}'
        values: '0 0+3000x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyFollowerBehind
        exp_alerts: []
  # AutonomyStateLost: for long
  - interval: 1m
    input_series:
      - series: 'autonomy_state_lost{job="autonomy", instance="n1"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 15m
        alertname: AutonomyStateLost
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 has no state to serve and can't fetch one"
              action: "Its log says which node it asks and why that fails."
  # AutonomyStateLost: until it was fetched
  - interval: 1m
    input_series:
      - series: 'autonomy_state_lost{job="autonomy", instance="n1"}'
        values: '1x5 0x60'
    alert_rule_test:
      - eval_time: 15m
        alertname: AutonomyStateLost
        exp_alerts: []
  # AutonomyDiskFull: now
  - interval: 1m
    input_series:
      - series: 'autonomy_disk_full{job="autonomy", instance="n1"}'
        values: '0 1x60'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyDiskFull
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 refuses writes: its disk is full"
              action: "Free space in data_dir's file system. It goes on by itself."
  # AutonomyDiskFull: no more
  - interval: 1m
    input_series:
      - series: 'autonomy_disk_full{job="autonomy", instance="n1"}'
        values: '0 1 0x60'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyDiskFull
        exp_alerts: []
  # AutonomyBreakGlass: until somebody else has looked at it
  - interval: 1m
    input_series:
      - series: 'autonomy_break_glass{job="autonomy", instance="n1"}'
        values: '0x5 1x5 0x5'
      - series: 'autonomy_break_glass{job="autonomy", instance="n2"}'
        values: '0x5 1x5 0x5'
    alert_rule_test:
      - eval_time: 4m
        alertname: AutonomyBreakGlass
        exp_alerts: []
      - eval_time: 8m
        alertname: AutonomyBreakGlass
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Somebody of autonomy took the role of an operator for a while"
              action: "See who and why: autonomy cluster status. Then: autonomy access acknowledge WHO."
      - eval_time: 14m
        alertname: AutonomyBreakGlass
        exp_alerts: []
  # AutonomyHostsSilent: two stay away
  - interval: 1m
    input_series:
      - series: 'autonomy_hosts{job="autonomy", instance="n1", state="silent"}'
        values: '0x5 2x60'
    alert_rule_test:
      - eval_time: 21m
        alertname: AutonomyHostsSilent
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Hosts of autonomy that nobody hears: 2"
              action: "autonomy fleet list names them. On the host: edgectl doctor. One that is gone for good: autonomy fleet remove."
  # AutonomyHostsSilent: one was started again
  - interval: 1m
    input_series:
      - series: 'autonomy_hosts{job="autonomy", instance="n1", state="silent"}'
        values: '0x5 1x5 0x60'
    alert_rule_test:
      - eval_time: 21m
        alertname: AutonomyHostsSilent
        exp_alerts: []
  # AutonomyKillSwitchActive: one stays on
  - interval: 1m
    input_series:
      - series: 'autonomy_kill_switches_active{job="autonomy", instance="n1"}'
        values: '0x5 1x90'
    alert_rule_test:
      - eval_time: 70m
        alertname: AutonomyKillSwitchActive
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Kill switches of autonomy that stay on: 1"
              action: "autonomy kill-switch list says who switched them on, and why. Is the cause mended? Then: autonomy kill-switch reset."
  # AutonomyKillSwitchActive: it was on for half an hour
  - interval: 1m
    input_series:
      - series: 'autonomy_kill_switches_active{job="autonomy", instance="n1"}'
        values: '0x5 1x30 0x60'
    alert_rule_test:
      - eval_time: 70m
        alertname: AutonomyKillSwitchActive
        exp_alerts: []
  # AutonomyPlanWaits: one is stuck, and one is paused
  - interval: 1m
    input_series:
      - series: 'autonomy_plans_stuck{job="autonomy", instance="n1"}'
        values: '0x5 1x60'
      - series: 'autonomy_plans{job="autonomy", instance="n1", phase="paused"}'
        values: '0x5 1x60'
    alert_rule_test:
      - eval_time: 21m
        alertname: AutonomyPlanWaits
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Releases of autonomy that wait for somebody: 2"
              action: "autonomy rollout stuck says what each waits for; autonomy rollout list --phase paused names those that were paused."
  # AutonomyPlanWaits: one was paused for some minutes
  - interval: 1m
    input_series:
      - series: 'autonomy_plans_stuck{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_plans{job="autonomy", instance="n1", phase="paused"}'
        values: '0x5 1x5 0x60'
    alert_rule_test:
      - eval_time: 21m
        alertname: AutonomyPlanWaits
        exp_alerts: []
  # AutonomyAlertsNotDelivered: one that is away for a moment is nobody's business
  - interval: 1m
    input_series:
      - series: 'autonomy_alert_targets_failing{job="autonomy", instance="n1"}'
        values: '0x5 2x30 0x5'
      - series: 'autonomy_alert_targets_failing{job="autonomy", instance="n2"}'
        values: '0x40'
    alert_rule_test:
      - eval_time: 15m
        alertname: AutonomyAlertsNotDelivered
        exp_alerts: []
      - eval_time: 25m
        alertname: AutonomyAlertsNotDelivered
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "2 of the targets for alerts of autonomy don't take them"
              action: "Their alerts wait. See whose: autonomy alerts targets list. Then: autonomy alerts targets test NAME."
  # AutonomyFenced: until it has joined anew
  - interval: 1m
    input_series:
      - series: 'autonomy_fenced{job="autonomy", instance="n2"}'
        values: '0 1x20 0x40'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyFenced
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n2"}
            exp_annotations:
              summary: "n2 takes part in nothing: a quorum was forced without it"
              action: "Let it join anew: docs/runbooks/quorum-loss.md, section 5."
      - eval_time: 30m
        alertname: AutonomyFenced
        exp_alerts: []
  # AutonomyAlertsTruncated: twelve were left out
  - interval: 1m
    input_series:
      - series: 'autonomy_alertmanager_truncated_alerts_total{job="autonomy", instance="n1"}'
        values: '0x5 12x90'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyAlertsTruncated
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "Alertmanager left out alerts that may halt releases of autonomy"
              action: "Raise max_alerts of its webhook, or route fewer alerts to it: docs/alerts.md."
      - eval_time: 80m
        alertname: AutonomyAlertsTruncated
        exp_alerts: []
  # AutonomyAuditMirrorBehind: it can't be written
  - interval: 1m
    input_series:
      - series: 'autonomy_audit_mirror_failed{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'autonomy_audit_seq{job="autonomy", instance="n1"}'
        values: '5x60'
      - series: 'autonomy_audit_mirror_seq{job="autonomy", instance="n1"}'
        values: '5x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyAuditMirrorBehind
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "The audit folder of n1 lacks records"
              action: "The records are in the cluster and safe; mend the folder's permissions or space, and it catches up."
  # AutonomyAuditMirrorBehind: it keeps up
  - interval: 1m
    input_series:
      - series: 'autonomy_audit_mirror_failed{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_audit_seq{job="autonomy", instance="n1"}'
        values: '0+9000x60'
      - series: 'autonomy_audit_mirror_seq{job="autonomy", instance="n1"}'
        values: '0+9000x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyAuditMirrorBehind
        exp_alerts: []
  # AutonomyAuditMirrorBehind: it stands still
  - interval: 1m
    input_series:
      - series: 'autonomy_audit_mirror_failed{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_audit_seq{job="autonomy", instance="n1"}'
        values: '0+900x60'
      - series: 'autonomy_audit_mirror_seq{job="autonomy", instance="n1"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 15m
        alertname: AutonomyAuditMirrorBehind
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "The audit folder of n1 lacks records"
              action: "The records are in the cluster and safe; mend the folder's permissions or space, and it catches up."
  # AutonomyAuditMirrorBehind: it is a few behind
  - interval: 1m
    input_series:
      - series: 'autonomy_audit_mirror_failed{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_audit_seq{job="autonomy", instance="n1"}'
        values: '50+9000x60'
      - series: 'autonomy_audit_mirror_seq{job="autonomy", instance="n1"}'
        values: '0+9000x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyAuditMirrorBehind
        exp_alerts: []
  # AutonomyBackupOverdue: the last one was made in the first minute of 1970, and one is due every 10 minutes
  - interval: 1m
    input_series:
      - series: 'autonomy_backup_newest_time_seconds{job="autonomy", instance="n1"}'
        values: '60x60'
      - series: 'autonomy_backup_schedule_seconds{job="autonomy", instance="n1"}'
        values: '600x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyBackupOverdue
        exp_alerts: []
      - eval_time: 50m
        alertname: AutonomyBackupOverdue
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "No backup of autonomy for twice as long as scheduled, says n1"
              action: "The leader's log says why none was made. Make one: autonomy backup create."
  # AutonomyBackupOverdue: there is no schedule
  - interval: 1m
    input_series:
      - series: 'autonomy_backup_newest_time_seconds{job="autonomy", instance="n1"}'
        values: '0x60'
      - series: 'autonomy_backup_schedule_seconds{job="autonomy", instance="n1"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: AutonomyBackupOverdue
        exp_alerts: []
  # AutonomyDataBeyondRepair: while the node says so
  - interval: 1m
    input_series:
      - series: 'autonomy_data_trouble{job="autonomy", instance="n1", kind="beyond_repair"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyDataBeyondRepair
        exp_alerts: []
      - eval_time: 8m
        alertname: AutonomyDataBeyondRepair
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1", kind: "beyond_repair"}
            exp_annotations:
              summary: "n1 has damage that it can't repair"
              action: "autonomy status says why; docs/runbooks/damage.md."
  # AutonomyStatesDisputed: while the node says so
  - interval: 1m
    input_series:
      - series: 'autonomy_data_trouble{job="autonomy", instance="n1", kind="disputed"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyStatesDisputed
        exp_alerts: []
      - eval_time: 8m
        alertname: AutonomyStatesDisputed
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", instance: "n1", kind: "disputed"}
            exp_annotations:
              summary: "The state of n1 differs from another node's, and no majority agrees"
              action: "Nothing is repaired until one does: docs/runbooks/damage.md."
  # AutonomyDataRepairing: while the node says so
  - interval: 1m
    input_series:
      - series: 'autonomy_data_trouble{job="autonomy", instance="n1", kind="differs"}'
        values: '0x5 1x5'
    alert_rule_test:
      - eval_time: 3m
        alertname: AutonomyDataRepairing
        exp_alerts: []
      - eval_time: 8m
        alertname: AutonomyDataRepairing
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1", kind: "differs"}
            exp_annotations:
              summary: "n1 is replacing damaged or wrong data"
              action: "Check its disk and memory: docs/runbooks/damage.md."
  # AutonomyScrubOverdue: a new node has hours for its first pass
  - interval: 1m
    input_series:
      - series: 'autonomy_scrub_passed_time_seconds{job="autonomy", instance="n1"}'
        values: '0x480'
      - series: 'autonomy_scrub_schedule_seconds{job="autonomy", instance="n1"}'
        values: '600x480'
    alert_rule_test:
      - eval_time: 5h
        alertname: AutonomyScrubOverdue
        exp_alerts: []
      - eval_time: 7h
        alertname: AutonomyScrubOverdue
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 hasn't read its data through for twice as long as scheduled"
              action: "Its log says what it can't read. If a pass only takes too long, raise scrub.bytes_per_s."
  # AutonomyTokensEnding: two of people, told once for all nodes
  - interval: 1m
    input_series:
      - series: 'autonomy_tokens_ending{job="autonomy", instance="n1", of="others"}'
        values: '2x90'
      - series: 'autonomy_tokens_ending{job="autonomy", instance="n2", of="others"}'
        values: '2x90'
      - series: 'autonomy_tokens_ending{job="autonomy", instance="n1", of="hosts"}'
        values: '0x90'
    alert_rule_test:
      - eval_time: 70m
        alertname: AutonomyTokensEnding
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", of: "others"}
            exp_annotations:
              summary: "2 tokens of others in autonomy end within 14 days"
              action: "See whose: autonomy access token list. Issue new ones and revoke the old. A host renews its own unless it is away or edgectl doctor says why it can't."
  # AutonomyTokensEnding: a host comes back and renews its token
  - interval: 1m
    input_series:
      - series: 'autonomy_tokens_ending{job="autonomy", instance="n1", of="hosts"}'
        values: '1x40 0x50'
    alert_rule_test:
      - eval_time: 30m
        alertname: AutonomyTokensEnding
        exp_alerts: []
      - eval_time: 70m
        alertname: AutonomyTokensEnding
        exp_alerts: []
  # AutonomyDescriptorsScarce: nine tenths are open
  - interval: 1m
    input_series:
      - series: 'autonomy_open_descriptors{job="autonomy", instance="n1"}'
        values: '900x60'
      - series: 'autonomy_max_descriptors{job="autonomy", instance="n1"}'
        values: '1000x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyDescriptorsScarce
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 has 900 descriptors open, near its limit"
              action: "Raise LimitNOFILE, or find the client that keeps connections."
  # AutonomyDescriptorsScarce: half are open
  - interval: 1m
    input_series:
      - series: 'autonomy_open_descriptors{job="autonomy", instance="n1"}'
        values: '500x60'
      - series: 'autonomy_max_descriptors{job="autonomy", instance="n1"}'
        values: '1000x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: AutonomyDescriptorsScarce
        exp_alerts: []
  # AutonomyServiceDown: three of four hosts are sick
  - interval: 1m
    input_series:
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="down"}'
        values: '2x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="crashing"}'
        values: '1x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="healthy"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: AutonomyServiceDown
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", artifact: "shop"}
            exp_annotations:
              summary: "shop is down or crashing on at least half of its hosts"
              action: "autonomy status shop shows the suspect and the next command."
  # AutonomyServiceDown: one of eight is down
  - interval: 1m
    input_series:
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="down"}'
        values: '1x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="healthy"}'
        values: '7x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: AutonomyServiceDown
        exp_alerts: []
  # AutonomyServiceDown: silent hosts may serve
  - interval: 1m
    input_series:
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="down"}'
        values: '0x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="silent"}'
        values: '8x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: AutonomyServiceDown
        exp_alerts: []
  # AutonomyServiceDegraded: one of eight is down
  - interval: 1m
    input_series:
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="down"}'
        values: '1x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="healthy"}'
        values: '7x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyServiceDegraded
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", artifact: "shop"}
            exp_annotations:
              summary: "shop has had sick hosts for 15 minutes"
              action: "autonomy status shop shows the suspect and the next command."
  # AutonomyServiceDegraded: one is switching
  - interval: 1m
    input_series:
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="down"}'
        values: '0x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="changing"}'
        values: '1x60'
      - series: 'autonomy_service_hosts{job="autonomy", instance="n1", artifact="shop", state="healthy"}'
        values: '7x60'
    alert_rule_test:
      - eval_time: 20m
        alertname: AutonomyServiceDegraded
        exp_alerts: []
  # AutonomySignalExceeded: errors last through a failover
  - interval: 1m
    input_series:
      - series: 'autonomy_service_signal_exceeded{job="autonomy", instance="n1", artifact="shop", version="2", signal="error_rate_bps"}'
        values: '1 1 stale'
      - series: 'autonomy_service_signal_exceeded{job="autonomy", instance="n2", artifact="shop", version="2", signal="error_rate_bps"}'
        values: '_ _ 1x60'
    alert_rule_test:
      - eval_time: 4m
        alertname: AutonomySignalExceeded
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", artifact: "shop", version: "2", signal: "error_rate_bps"}
            exp_annotations:
              summary: "error_rate_bps of shop 2 is beyond its limit"
              action: "autonomy status shop shows the suspect and the next command."
  # AutonomySignalExceeded: they have just begun
  - interval: 1m
    input_series:
      - series: 'autonomy_service_signal_exceeded{job="autonomy", instance="n1", artifact="shop", version="2", signal="error_rate_bps"}'
        values: '0 0 0 1 1'
    alert_rule_test:
      - eval_time: 4m
        alertname: AutonomySignalExceeded
        exp_alerts: []
  # AutonomyRolledBack: ten minutes ago
  - interval: 1m
    input_series:
      - series: 'autonomy_automatic_rollback_time_seconds{job="autonomy", instance="n1", plan="shop-2"}'
        values: '2400x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: AutonomyRolledBack
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", plan: "shop-2"}
            exp_annotations:
              summary: "Release shop-2 was rolled back automatically"
              action: "autonomy rollout status shop-2 says why."
  # AutonomyRolledBack: 49 minutes ago
  - interval: 1m
    input_series:
      - series: 'autonomy_automatic_rollback_time_seconds{job="autonomy", instance="n1", plan="shop-2"}'
        values: '60x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: AutonomyRolledBack
        exp_alerts: []
  # AutonomyRollbackStalled: it is stalled
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="rollback_stalled", subject="rollout/shop-2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: AutonomyRollbackStalled
        exp_alerts:
          - exp_labels: {severity: "page", job: "autonomy", subject: "rollout/shop-2"}
            exp_annotations:
              summary: "The rollback of rollout/shop-2 can't finish"
              action: "autonomy status lists the commands that help."
  # AutonomyRollbackStalled: it is under way
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="rolling_back", subject="rollout/shop-2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 2m
        alertname: AutonomyRollbackStalled
        exp_alerts: []
  # AutonomyNodeStale: it is behind
  - interval: 1m
    input_series:
      - series: 'autonomy_stale{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'autonomy_drill_running{job="autonomy", instance="n1"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNodeStale
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy", instance: "n1"}
            exp_annotations:
              summary: "n1 lacks recent changes, so its hosts move to other nodes"
              action: "autonomy cluster status shows its lag. Check its disk and its network."
  # AutonomyNodeStale: a drill has cut it off
  - interval: 1m
    input_series:
      - series: 'autonomy_stale{job="autonomy", instance="n1"}'
        values: '1x60'
      - series: 'autonomy_drill_running{job="autonomy", instance="n1"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyNodeStale
        exp_alerts: []
  # AutonomyDrillFailed: it has failed
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="drill_failed", subject="cluster/drill"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyDrillFailed
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "The last failover drill has failed"
              action: "autonomy status says why. Fix the cause, and run it again."
  # AutonomyDrillFailed: one is only due
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="drill_due", subject="cluster/drill-due"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AutonomyDrillFailed
        exp_alerts: []
  # AutonomyDrillDue: one is due
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="drill_due", subject="cluster/drill-due"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 40m
        alertname: AutonomyDrillDue
        exp_alerts:
          - exp_labels: {severity: "ticket", job: "autonomy"}
            exp_annotations:
              summary: "No failover drill has passed within drills.every"
              action: "Run autonomy cluster drill --all."
  # AutonomyDrillDue: something else waits
  - interval: 1m
    input_series:
      - series: 'autonomy_condition{job="autonomy", instance="n1", condition="approval", subject="rollout/shop-2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 40m
        alertname: AutonomyDrillDue
        exp_alerts: []

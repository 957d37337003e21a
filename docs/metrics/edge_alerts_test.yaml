# promtool test rules docs/metrics/edge_alerts_test.yaml
rule_files: [edge_alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'edged_relay_segments{instance="web-1", state="deadletter"}', values: "0x10 2x2000"}
      - {series: 'edged_relay_peer_stalled{instance="web-1", peer="hub"}', values: "0x59 1x2000"}
      - {series: 'edged_relay_peer_stalled{instance="web-1", peer="archive"}', values: "0x2000"}
      - {series: 'edged_relay_peer_denied{instance="web-2", peer="archive"}', values: "1x2 0x6 1x2000"}
      - {series: 'edged_relay_dropped_total{instance="web-1"}', values: "5x9 7x2000"}
      - {series: 'edged_relay_inbox_low{instance="hub"}', values: "0x9 1x2000"}
      - {series: 'edged_relay_suspended{instance="web-1"}', values: "0x2000"}
      - {series: 'edged_relay_suspended{instance="web-2"}', values: "1x2000"}
      - {series: 'edged_relay_store_bytes{instance="web-1"}', values: "89x30 91x2000"}
      - {series: 'edged_relay_store_max_bytes{instance="web-1"}', values: "100x2000"}
      - {series: 'edged_worker_restarts{instance="web-1", artifact="shop"}', values: "0x9 3x30 0x2000"}
      - {series: 'edged_worker_restarts{instance="web-2", artifact="shop"}', values: "0x2000"}
    alert_rule_test:
      - eval_time: 20m
        alertname: EdgedWorkerKeepsEnding
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-1, artifact: shop}
            exp_annotations:
              summary: "The worker of shop on web-1 has ended 3 times, and never ran for an hour"
              action: "autonomy fleet describe says how it ends. Back to the version before: autonomy rollout undo."
      - {eval_time: 60m, alertname: EdgedWorkerKeepsEnding, exp_alerts: []}
      - {eval_time: 10m, alertname: EdgedRelayDeadLetters, exp_alerts: []}
      - eval_time: 20m
        alertname: EdgedRelayDeadLetters
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-1, state: deadletter}
            exp_annotations:
              summary: "web-1 couldn't deliver 2 files"
              action: "edgectl relay deadletter list there says which; inspect says why. Mend the cause, then retry."
      - {eval_time: 50m, alertname: EdgedRelayBehind, exp_alerts: []}
      - eval_time: 61m
        alertname: EdgedRelayBehind
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-1, peer: hub}
            exp_annotations:
              summary: "Files wait on web-1, and hub has taken none for too long"
              action: "edgectl relay status there says why. The files stay while the store has room."
      - {eval_time: 12m, alertname: EdgedRelayDenied, exp_alerts: []}
      - eval_time: 16m
        alertname: EdgedRelayDenied
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-2, peer: archive}
            exp_annotations:
              summary: "archive doesn't take the token, password or key of web-2"
              action: "Renew the file that relay.peers names for it; the agent needs no restart."
      - {eval_time: 12m, alertname: EdgedRelayInboxNearlyFull, exp_alerts: []}
      - eval_time: 16m
        alertname: EdgedRelayInboxNearlyFull
        exp_alerts:
          - exp_labels: {severity: page, instance: hub}
            exp_annotations:
              summary: "hub soon takes no more files of other hosts, or takes none already"
              action: "Move files out of its inbox. The senders keep theirs until there is room."
      - {eval_time: 40m, alertname: EdgedRelayStoreNearlyFull, exp_alerts: []}
      - eval_time: 50m
        alertname: EdgedRelayStoreNearlyFull
        exp_alerts:
          - exp_labels: {severity: page, instance: web-1}
            exp_annotations:
              summary: "web-1 soon takes no more files, or takes none already"
              action: "edgectl relay status says why. Bring the link back, or raise relay.store_bytes while the disk has room."
      - eval_time: 20m
        alertname: EdgedRelayDropsFiles
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-1}
            exp_annotations:
              summary: "The store of web-1 is full, and old files give way to new ones"
              action: "edgectl relay deadletter list --state dropped says which; edgectl relay status why they didn't get away."
      - {eval_time: 80m, alertname: EdgedRelayDropsFiles, exp_alerts: []}
      - eval_time: 1441m
        alertname: EdgedRelaySuspended
        exp_alerts:
          - exp_labels: {severity: ticket, instance: web-2}
            exp_annotations:
              summary: "The relay of web-2 has been suspended for a day"
              action: "If the reason is gone: edgectl relay resume"

# Alert rules for the agents of hosts, edged. Each is tested in edge_alerts_test.yaml: promtool test rules docs/metrics/edge_alerts_test.yaml
# page: somebody must act now; ticket: this week.
groups:
  - name: edged
    rules:
      - alert: EdgedWorkerKeepsEnding
        expr: edged_worker_restarts > 0
        labels: {severity: ticket}
        annotations:
          summary: "The worker of {{ $labels.artifact }} on {{ $labels.instance }} has ended {{ $value }} times, and never ran for an hour"
          action: "autonomy fleet describe says how it ends. Back to the version before: autonomy rollout undo."

      - alert: EdgedRelayDeadLetters
        expr: edged_relay_segments{state="deadletter"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} couldn't deliver {{ $value }} files"
          action: "edgectl relay deadletter list there says which; inspect says why. Mend the cause, then retry."

      - alert: EdgedRelayBehind
        expr: edged_relay_peer_stalled == 1
        labels: {severity: ticket}
        annotations:
          summary: "Files wait on {{ $labels.instance }}, and {{ $labels.peer }} has taken none for too long"
          action: "edgectl relay status there says why. The files stay while the store has room."

      - alert: EdgedRelayDenied
        expr: edged_relay_peer_denied == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.peer }} doesn't take the token, password or key of {{ $labels.instance }}"
          action: "Renew the file that relay.peers names for it; the agent needs no restart."

      - alert: EdgedRelayInboxNearlyFull
        expr: edged_relay_inbox_low == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} soon takes no more files of other hosts, or takes none already"
          action: "Move files out of its inbox. The senders keep theirs until there is room."

      - alert: EdgedRelayStoreNearlyFull
        expr: edged_relay_store_bytes > 0.9 * edged_relay_store_max_bytes or edged_relay_outbox_blocked == 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} soon takes no more files, or takes none already"
          action: "edgectl relay status says why. Bring the link back, or raise relay.store_bytes while the disk has room."

      - alert: EdgedRelayDropsFiles
        expr: increase(edged_relay_dropped_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The store of {{ $labels.instance }} is full, and old files give way to new ones"
          action: "edgectl relay deadletter list --state dropped says which; edgectl relay status why they didn't get away."

      - alert: EdgedRelaySuspended
        expr: edged_relay_suspended == 1
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: "The relay of {{ $labels.instance }} has been suspended for a day"
          action: "If the reason is gone: edgectl relay resume"

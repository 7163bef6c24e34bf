# Alerts on lifesign for Prometheus. linux/docs/monitoring.md says how to load them.
#
# They expect a scrape every 30 seconds or more often, by a job with the name lifesign.
groups:
  - name: lifesign
    rules:
      - alert: LifesignGroupHeldTwice
        expr: sum by (cluster, group) (lifesign_group_held) > 1
        # Nodes are scraped one after the other: a group that moves is seen on both for a while.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.group }} is up on {{ $value }} nodes of {{ $labels.cluster }}'
          description: >-
            This breaks a guarantee unless the configuration has accept_split_brain. Stop lifesign
            on the node that clients should not reach, and keep the recordings of both.

      - alert: LifesignGroupDown
        expr: |
          max by (cluster, group) (lifesign_group_down) > 0
            unless max by (cluster, group) (lifesign_group_held) > 0
            unless max by (cluster, group) (lifesign_maintenance_seconds) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.group }} of {{ $labels.cluster }} is up on no node'
          description: 'Run: lifesign why {{ $labels.group }}'

      - alert: LifesignNoServerReady
        expr: |
          max by (cluster, group) (lifesign_group_ready) == 0
            unless max by (cluster, group) (lifesign_maintenance_seconds) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The health checks of {{ $labels.group }} fail on every node of {{ $labels.cluster }}'
          description: 'Run: lifesign why {{ $labels.group }}'

      - alert: LifesignNoServerReports
        # The series of a cluster end with its last node, and so would the alerts above.
        expr: |
          (count by (cluster) (max_over_time(lifesign_quorum[1d])) unless count by (cluster) (lifesign_quorum))
            or on () absent(lifesign_quorum)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No node of {{ or $labels.cluster "any cluster" }} reports'
          description: 'Its groups may be down. Check whether lifesign and lifesign-web run on the nodes.'

      - alert: LifesignNextFailureIsOutage
        expr: min by (cluster) (lifesign_failures_survivable) == 0
        # A node that restarts is back by then.
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The next failure in {{ $labels.cluster }} stops a group'
          description: 'Repair what is missing. Run: lifesign status'

      - alert: LifesignGroupFlapping
        # increase() estimates: four moves may be 3.99 or 4.01.
        expr: sum by (cluster, group) (increase(lifesign_group_moves_total[1h])) > 3.5
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.group }} of {{ $labels.cluster }} has moved {{ printf "%.0f" $value }} times
            in an hour
          description: 'The log of each node says why: journalctl -u lifesign'

      - alert: LifesignSettingsDiffer
        expr: min by (cluster) (lifesign_settings_agree) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The nodes of {{ $labels.cluster }} have different configurations'
          description: 'Bring one file to all of them: lifesign apply /etc/lifesign.toml'

      - alert: LifesignWitnessLost
        expr: lifesign_peer_alive{kind="witness"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.node }} of {{ $labels.cluster }} does not hear {{ $labels.peer }}'
          description: >-
            Without a witness, two nodes that lose contact both stop. Check the witness and
            the network on the way to it.

      - alert: LifesignNotScraped
        expr: up{job="lifesign"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Nothing is known of lifesign on {{ $labels.instance }}'
          description: >-
            The host, lifesign or lifesign-web does not run there, or a firewall is on the way.

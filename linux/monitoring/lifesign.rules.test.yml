# promtool test rules lifesign.rules.test.yml
#
# Each alert fires in one cluster and does not in another, or not yet.
rule_files:
  - lifesign.rules.yml

evaluation_interval: 15s

tests:
  # In "web" both nodes hold a group. In "calm" it moves, and is seen on both for half a minute.
  - interval: 15s
    input_series:
      - series: lifesign_group_held{cluster="web",node="alpha",group="www"}
        values: 1x20
      - series: lifesign_group_held{cluster="web",node="beta",group="www"}
        values: 0x3 1x16
      - series: lifesign_group_held{cluster="calm",node="alpha",group="www"}
        values: 1x5 0x14
      - series: lifesign_group_held{cluster="calm",node="beta",group="www"}
        values: 0x3 1x16
    alert_rule_test:
      - alertname: LifesignGroupHeldTwice
        eval_time: 1m30s
      - alertname: LifesignGroupHeldTwice
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: web, group: www}
            exp_annotations:
              summary: www is up on 2 nodes of web
              description: >-
                This breaks a guarantee unless the configuration has accept_split_brain. Stop
                lifesign on the node that clients should not reach, and keep the recordings of both.

  # In "web" alpha has died with www, and beta cannot take it. In "slow" alpha takes long to start
  # it. In "cut", beta hears nobody while alpha holds it. In "work" there is maintenance.
  - interval: 15s
    input_series:
      - series: lifesign_group_held{cluster="web",node="alpha",group="www"}
        values: 1x3 stale
      - series: lifesign_group_held{cluster="web",node="beta",group="www"}
        values: 0x20
      - series: lifesign_group_down{cluster="web",node="beta",group="www"}
        values: 0x3 1x16
      - series: lifesign_group_held{cluster="slow",node="alpha",group="www"}
        values: 0x20
      - series: lifesign_group_down{cluster="slow",node="alpha",group="www"}
        values: 1x20
      - series: lifesign_group_down{cluster="slow",node="beta",group="www"}
        values: 0x20
      - series: lifesign_group_held{cluster="cut",node="alpha",group="www"}
        values: 1x20
      - series: lifesign_group_down{cluster="cut",node="alpha",group="www"}
        values: 0x20
      - series: lifesign_group_down{cluster="cut",node="beta",group="www"}
        values: 1x20
      - series: lifesign_group_down{cluster="work",node="alpha",group="www"}
        values: 1x20
      - series: lifesign_maintenance_seconds{cluster="work",node="alpha",group="www"}
        values: 3600-15x20
    alert_rule_test:
      - alertname: LifesignGroupDown
        eval_time: 30s
      - alertname: LifesignGroupDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: web, group: www}
            exp_annotations:
              summary: www of web is up on no node
              description: 'Run: lifesign why www'
          - exp_labels: {severity: critical, cluster: slow, group: www}
            exp_annotations:
              summary: www of slow is up on no node
              description: 'Run: lifesign why www'

  # Beta of "web" stays away. That of "calm" restarts.
  - interval: 15s
    input_series:
      - series: lifesign_failures_survivable{cluster="web",node="alpha"}
        values: 1x3 0x40
      - series: lifesign_failures_survivable{cluster="calm",node="alpha"}
        values: 1x3 0x12 1x28
    alert_rule_test:
      - alertname: LifesignNextFailureIsOutage
        eval_time: 4m
      - alertname: LifesignNextFailureIsOutage
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: web}
            exp_annotations:
              summary: The next failure in web stops a group
              description: 'Repair what is missing. Run: lifesign status'

  # In "web" each node takes the group twice within an hour. In "calm" it moves three times.
  - interval: 15s
    input_series:
      - series: lifesign_group_moves_total{cluster="web",node="alpha",group="www",reason="released"}
        values: 0x20 1x40 2x100
      - series: lifesign_group_moves_total{cluster="web",node="beta",group="www",reason="released"}
        values: 5x30 6x40 7x90
      - series: lifesign_group_moves_total{cluster="calm",node="alpha",group="www",reason="released"}
        values: 0x20 1x140
      - series: lifesign_group_moves_total{cluster="calm",node="beta",group="www",reason="asked"}
        values: 5x30 6x40 7x90
    alert_rule_test:
      - alertname: LifesignGroupFlapping
        eval_time: 10m
      - alertname: LifesignGroupFlapping
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: web, group: www}
            exp_annotations:
              summary: www of web has moved 4 times in an hour
              description: 'The log of each node says why: journalctl -u lifesign'

  # In "web" beta keeps another configuration. In "calm" one node after the other activates a new one.
  - interval: 15s
    input_series:
      - series: lifesign_settings_agree{cluster="web",node="alpha"}
        values: 1x3 0x40
      - series: lifesign_settings_agree{cluster="calm",node="alpha"}
        values: 1x3 0x2 1x38
    alert_rule_test:
      - alertname: LifesignSettingsDiffer
        eval_time: 4m
      - alertname: LifesignSettingsDiffer
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: web}
            exp_annotations:
              summary: The nodes of web have different configurations
              description: 'Bring one file to all of them: lifesign apply /etc/lifesign.toml'

  # Alpha does not hear the witness, nor the other node, which is no witness.
  - interval: 15s
    input_series:
      - series: lifesign_peer_alive{cluster="web",node="alpha",peer="quorum",kind="witness"}
        values: 1x3 0x20
      - series: lifesign_peer_alive{cluster="web",node="alpha",peer="beta",kind="node"}
        values: 0x23
      - series: lifesign_peer_alive{cluster="web",node="beta",peer="quorum",kind="witness"}
        values: 1x23
    alert_rule_test:
      - alertname: LifesignWitnessLost
        eval_time: 2m
      - alertname: LifesignWitnessLost
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: web, node: alpha, peer: quorum, kind: witness}
            exp_annotations:
              summary: alpha of web does not hear quorum
              description: >-
                Without a witness, two nodes that lose contact both stop. Check the witness
                and the network on the way to it.

  # Alpha is not reached. Beta is, and what another job does not reach is no matter of lifesign.
  - interval: 15s
    input_series:
      - series: up{job="lifesign",instance="alpha:6941"}
        values: 1x3 0x20
      - series: up{job="lifesign",instance="beta:6941"}
        values: 1x23
      - series: up{job="other",instance="alpha:9100"}
        values: 0x23
    alert_rule_test:
      - alertname: LifesignNotScraped
        eval_time: 2m
      - alertname: LifesignNotScraped
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: lifesign, instance: 'alpha:6941'}
            exp_annotations:
              summary: Nothing is known of lifesign on alpha:6941
              description: >-
                The host, lifesign or lifesign-web does not run there, or a firewall is on the
                way.

  # In "web" the checks fail everywhere. In "half" they fail on one node. In "work" there is maintenance.
  - interval: 15s
    input_series:
      - series: lifesign_group_ready{cluster="web",node="alpha",group="www"}
        values: 1x3 0x16
      - series: lifesign_group_ready{cluster="web",node="beta",group="www"}
        values: 0x20
      - series: lifesign_group_ready{cluster="half",node="alpha",group="www"}
        values: 1x20
      - series: lifesign_group_ready{cluster="half",node="beta",group="www"}
        values: 0x20
      - series: lifesign_group_ready{cluster="work",node="alpha",group="www"}
        values: 0x20
      - series: lifesign_maintenance_seconds{cluster="work",node="alpha",group="www"}
        values: 3600-15x20
    alert_rule_test:
      - alertname: LifesignNoServerReady
        eval_time: 1m30s
      - alertname: LifesignNoServerReady
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: web, group: www}
            exp_annotations:
              summary: The health checks of www fail on every node of web
              description: 'Run: lifesign why www'

  # In "web" both nodes go. In "half" one stays.
  - interval: 15s
    input_series:
      - series: lifesign_quorum{cluster="web",node="alpha"}
        values: 1x3 stale
      - series: lifesign_quorum{cluster="web",node="beta"}
        values: 1x7 stale
      - series: lifesign_quorum{cluster="half",node="alpha"}
        values: 1x3 stale
      - series: lifesign_quorum{cluster="half",node="beta"}
        values: 1x80
    alert_rule_test:
      - alertname: LifesignNoServerReports
        eval_time: 2m30s
      - alertname: LifesignNoServerReports
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: web}
            exp_annotations:
              summary: No node of web reports
              description: Its groups may be down. Check whether lifesign and lifesign-web run on the nodes.

  # No node has ever reported.
  - interval: 15s
    input_series:
      - series: up{job="lifesign",instance="10.77.0.9:6941"}
        values: 1x20
    alert_rule_test:
      - alertname: LifesignNoServerReports
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No node of any cluster reports
              description: Its groups may be down. Check whether lifesign and lifesign-web run on the nodes.

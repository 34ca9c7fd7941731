# For each alert: series under which it first stays quiet, and then fires.
rule_files:
  - alerts.yml

tests:
  - interval: 1m
    input_series:
      - {series: 'tintype_validator_absent{job="tintype",instance="a",validator="oslo",address="tt1"}', values: "0 0 1 1"}
      - {series: 'tintype_validator_absent{job="tintype",instance="b",validator="oslo",address="tt1"}', values: "0 0 0 1"}
    alert_rule_test:
      - {alertname: TintypeValidatorAbsent, eval_time: 1m, exp_alerts: []}
      - alertname: TintypeValidatorAbsent
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: tintype, validator: oslo, address: tt1, severity: warning}
            exp_annotations:
              summary: Validator oslo is not voting
              runbook_url: docs/monitoring.md#tintypevalidatorabsent

  - interval: 1m
    input_series:
      - {series: 'tintype_spare_validators{job="tintype",instance="a"}', values: "0x8"}
      - {series: 'tintype_absent_validators{job="tintype",instance="a"}', values: "0x4 1x3"}
      - {series: 'tintype_spare_power{job="tintype",instance="a"}', values: "0x8"}
    alert_rule_test:
      - {alertname: TintypeNoSpareValidator, eval_time: 4m, exp_alerts: []}
      - alertname: TintypeNoSpareValidator
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: tintype, severity: critical}
            exp_annotations:
              summary: One more failure can stop the chain tintype
              runbook_url: docs/monitoring.md#tintypenosparevalidator

  - interval: 1m
    input_series:
      - {series: 'tintype_spare_power{job="tintype",instance="a"}', values: "1 0 -1"}
    alert_rule_test:
      - {alertname: TintypeQuorumLost, eval_time: 1m, exp_alerts: []}
      - alertname: TintypeQuorumLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: tintype, severity: critical}
            exp_annotations:
              summary: Too many validators of tintype are absent to commit blocks
              runbook_url: docs/monitoring.md#tintypequorumlost

  - interval: 1m
    input_series:
      - {series: 'tintype_stands_still_seconds{job="tintype",instance="a"}', values: "20+60x8"}
      - {series: 'tintype_stands_still_seconds{job="tintype",instance="b"}', values: "0x4 20+60x3"}
      - {series: 'tintype_stands_still_seconds{job="tintype",instance="spaces"}', values: "0x8"}
      - {series: 'tintype_blocks_behind{job="tintype",instance="a"}', values: "0x8"}
      - {series: 'tintype_blocks_behind{job="tintype",instance="b"}', values: "0x8"}
    alert_rule_test:
      - {alertname: TintypeChainStalled, eval_time: 4m, exp_alerts: []}
      - alertname: TintypeChainStalled
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: tintype, severity: critical}
            exp_annotations:
              summary: No node of tintype is receiving blocks
              runbook_url: docs/monitoring.md#tintypechainstalled

  - interval: 1m
    input_series:
      - {series: 'tintype_validator_missed_votes_total{job="tintype",instance="a",validator="oslo",address="tt1"}', values: "0+10x20 250+50x25"}
      - {series: 'tintype_block_interval_seconds_count{job="tintype",instance="a"}', values: "0+60x46"}
      - {series: 'tintype_validator_absent{job="tintype",instance="a",validator="oslo",address="tt1"}', values: "0x46"}
    alert_rule_test:
      - {alertname: TintypeValidatorMissesVotes, eval_time: 20m, exp_alerts: []}
      - alertname: TintypeValidatorMissesVotes
        eval_time: 45m
        exp_alerts:
          - exp_labels: {job: tintype, validator: oslo, address: tt1, severity: warning}
            exp_annotations:
              summary: Validator oslo misses more than half of its votes
              runbook_url: docs/monitoring.md#tintypevalidatormissesvotes

  - interval: 1m
    input_series:
      - {series: 'tintype_validator{job="tintype",instance="a"}', values: "0x9 1x9"}
      - {series: 'tintype_voting{job="tintype",instance="a"}', values: "0x19"}
    alert_rule_test:
      - {alertname: TintypeValidatorNotVoting, eval_time: 12m, exp_alerts: []}
      - alertname: TintypeValidatorNotVoting
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: a is a validator, but is not voting
              runbook_url: docs/monitoring.md#tintypevalidatornotvoting

  - interval: 1m
    input_series:
      - {series: 'tintype_absence_known{job="tintype",instance="a"}', values: "0x30"}
      - {series: 'tintype_absence_known{job="tintype",instance="b"}', values: "1x14 0x15"}
    alert_rule_test:
      - {alertname: TintypeAbsenceUnknown, eval_time: 14m, exp_alerts: []}
      - alertname: TintypeAbsenceUnknown
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: tintype, severity: warning}
            exp_annotations:
              summary: No node of tintype knows which validators are absent
              runbook_url: docs/monitoring.md#tintypeabsenceunknown

  - interval: 1m
    input_series:
      - {series: 'up{job="tintype",instance="a"}', values: "1 0 1 0 0 0"}
      - {series: 'up{job="other",instance="c"}', values: "0x5"}
    alert_rule_test:
      - {alertname: TintypeNodeDown, eval_time: 2m, exp_alerts: []}
      - alertname: TintypeNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: a is not responding
              runbook_url: docs/monitoring.md#tintypenodedown

  - interval: 1m
    input_series:
      - {series: 'tintype_blocks_behind{job="tintype",instance="a"}', values: "500 500 3x5 500x7"}
    alert_rule_test:
      - {alertname: TintypeNodeBehind, eval_time: 7m, exp_alerts: []}
      - alertname: TintypeNodeBehind
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: a is more than 100 blocks behind
              runbook_url: docs/monitoring.md#tintypenodebehind

  - interval: 1m
    input_series:
      - {series: 'tintype_ready{job="tintype",instance="a"}', values: "1 0x12"}
    alert_rule_test:
      - {alertname: TintypeNodeNotReady, eval_time: 9m, exp_alerts: []}
      - alertname: TintypeNodeNotReady
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: a is not following the chain
              runbook_url: docs/monitoring.md#tintypenodenotready

  - interval: 1m
    input_series:
      - {series: 'tintype_diverged{job="tintype",instance="a"}', values: "0 1"}
    alert_rule_test:
      - {alertname: TintypeDiverged, eval_time: 0m, exp_alerts: []}
      - alertname: TintypeDiverged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: a has diverged from the chain
              runbook_url: docs/monitoring.md#tintypediverged

  - interval: 1m
    input_series:
      - {series: 'tintype_roots_differing{job="tintype",instance="a"}', values: "0 0 0 1"}
    alert_rule_test:
      - {alertname: TintypeRootsDiffer, eval_time: 2m, exp_alerts: []}
      - alertname: TintypeRootsDiffer
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: A validator has signed a different state root than a
              runbook_url: docs/monitoring.md#tintyperootsdiffer

  - interval: 1m
    input_series:
      - {series: 'tintype_double_signers{job="tintype",instance="a"}', values: "0 0 0 1x60 0"}
    alert_rule_test:
      - {alertname: TintypeDoubleSigning, eval_time: 2m, exp_alerts: []}
      - {alertname: TintypeDoubleSigning, eval_time: 64m, exp_alerts: []}
      - alertname: TintypeDoubleSigning
        eval_time: 63m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: a has evidence that a validator signed conflicting messages
              runbook_url: docs/monitoring.md#tintypedoublesigning

  - interval: 1m
    input_series:
      - {series: 'tintype_clocks_wrong{job="tintype",instance="a"}', values: "0 1 1 0"}
    alert_rule_test:
      - {alertname: TintypeClockWrong, eval_time: 3m, exp_alerts: []}
      - alertname: TintypeClockWrong
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: The clock of a or of a validator is wrong
              runbook_url: docs/monitoring.md#tintypeclockwrong

  - interval: 1m
    input_series:
      - {series: 'tintype_votes_included{job="tintype",instance="a"}', values: "0x6"}
      - {series: 'tintype_votes_checked{job="tintype",instance="a"}', values: "100x6"}
      - {series: 'tintype_votes_included{job="tintype",instance="observer"}', values: "0x6"}
      - {series: 'tintype_votes_checked{job="tintype",instance="observer"}', values: "0x6"}
    alert_rule_test:
      - alertname: TintypeVotesDoNotCount
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: The votes of a are missing from certificates
              runbook_url: docs/monitoring.md#tintypevotesdonotcount

  - interval: 1m
    input_series:
      - {series: 'tintype_needs_upgrade{job="tintype",instance="a"}', values: "0 1"}
    alert_rule_test:
      - {alertname: TintypeNeedsUpgrade, eval_time: 0m, exp_alerts: []}
      - alertname: TintypeNeedsUpgrade
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: The tintype binary on a is too old for the chain
              runbook_url: docs/monitoring.md#tintypeneedsupgrade

  - interval: 1m
    input_series:
      - {series: 'tintype_jobs_failing{job="tintype",instance="a"}', values: "1 1 0 1x7"}
    alert_rule_test:
      - {alertname: TintypeJobFailing, eval_time: 6m, exp_alerts: []}
      - alertname: TintypeJobFailing
        eval_time: 9m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: A background job of a fails
              runbook_url: docs/monitoring.md#tintypejobfailing

  - interval: 1m
    input_series:
      - {series: 'tintype_disk_free_bytes{job="tintype",instance="a",volume="node"}', values: "11x3 9x3"}
      - {series: 'tintype_disk_reserve_bytes{job="tintype",instance="a",volume="node"}', values: "10x7"}
    alert_rule_test:
      - {alertname: TintypeDiskLow, eval_time: 3m, exp_alerts: []}
      - alertname: TintypeDiskLow
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, volume: node, severity: critical}
            exp_annotations:
              summary: The volume node of a is almost full
              runbook_url: docs/monitoring.md#tintypedisklow

  - interval: 1m
    input_series:
      - {series: 'tintype_disk_free_bytes{job="tintype",instance="a",volume="node"}', values: "100000-1x120 99880-200x200"}
    alert_rule_test:
      - {alertname: TintypeDiskFilling, eval_time: 120m, exp_alerts: []}
      - alertname: TintypeDiskFilling
        eval_time: 320m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, volume: node, severity: warning}
            exp_annotations:
              summary: The volume node of a will be full within four days
              runbook_url: docs/monitoring.md#tintypediskfilling

  - interval: 1m
    input_series:
      - {series: 'tintype_fsync_seconds_bucket{job="tintype",instance="a",folder="wal",le="0.25"}', values: "0+60x15 900+50x20"}
      - {series: 'tintype_fsync_seconds_bucket{job="tintype",instance="a",folder="wal",le="0.5"}', values: "0+60x15 900+60x20"}
      - {series: 'tintype_fsync_seconds_bucket{job="tintype",instance="a",folder="wal",le="+Inf"}', values: "0+60x15 900+60x20"}
    alert_rule_test:
      - {alertname: TintypeDiskSlow, eval_time: 15m, exp_alerts: []}
      - alertname: TintypeDiskSlow
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, folder: wal, severity: warning}
            exp_annotations:
              summary: Syncs of wal on a are slow
              runbook_url: docs/monitoring.md#tintypediskslow

  - interval: 1m
    input_series:
      - {series: 'tintype_backup_ready{job="tintype",instance="a"}', values: "1 0x7"}
    alert_rule_test:
      - {alertname: TintypeBackupFailing, eval_time: 4m, exp_alerts: []}
      - alertname: TintypeBackupFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: critical}
            exp_annotations:
              summary: The backup a is not following the chain
              runbook_url: docs/monitoring.md#tintypebackupfailing

  - interval: 1m
    input_series:
      - {series: 'tintype_backup_missing_blocks{job="tintype",instance="a"}', values: "1000-10x90 100x80"}
    alert_rule_test:
      - {alertname: TintypeBackupIncomplete, eval_time: 90m, exp_alerts: []}
      - alertname: TintypeBackupIncomplete
        eval_time: 170m
        exp_alerts:
          - exp_labels: {job: tintype, instance: a, severity: warning}
            exp_annotations:
              summary: The backup a is missing blocks
              runbook_url: docs/monitoring.md#tintypebackupincomplete

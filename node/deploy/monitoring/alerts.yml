# Prometheus alerts for Tintype. They expect one job for each chain, as in prometheus.yml.
# Each runbook_url is a page of the manual. Put the address of your copy in front of it to get links.
# Test changes with `promtool test rules alerts.test.yml`.
groups:
  - name: tintype
    rules:
      - alert: TintypeValidatorAbsent
        expr: max by (job, validator, address) (tintype_validator_absent) == 1
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} is not voting"
          runbook_url: docs/monitoring.md#tintypevalidatorabsent

      - alert: TintypeNoSpareValidator
        expr: |
          min by (job) (tintype_spare_validators) == 0
          and max by (job) (tintype_absent_validators) > 0
          and min by (job) (tintype_spare_power) >= 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "One more failure can stop the chain {{ $labels.job }}"
          runbook_url: docs/monitoring.md#tintypenosparevalidator

      - alert: TintypeQuorumLost
        expr: min by (job) (tintype_spare_power) < 0
        labels: {severity: critical}
        annotations:
          summary: "Too many validators of {{ $labels.job }} are absent to commit blocks"
          runbook_url: docs/monitoring.md#tintypequorumlost

      - alert: TintypeChainStalled
        expr: |
          # Nodes that follow some spaces get no blocks, and have no `tintype_blocks_behind`.
          min by (job) (tintype_stands_still_seconds and tintype_blocks_behind) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} is receiving blocks"
          runbook_url: docs/monitoring.md#tintypechainstalled

      - alert: TintypeValidatorMissesVotes
        expr: |
          max by (job, validator, address) (
            rate(tintype_validator_missed_votes_total[5m])
            / on (job, instance) group_left rate(tintype_block_interval_seconds_count[5m])
          ) > 0.5
          and max by (job, validator, address) (tintype_validator_absent) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Validator {{ $labels.validator }} misses more than half of its votes"
          runbook_url: docs/monitoring.md#tintypevalidatormissesvotes

      - alert: TintypeValidatorNotVoting
        expr: tintype_validator == 1 and tintype_voting == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is a validator, but is not voting"
          runbook_url: docs/monitoring.md#tintypevalidatornotvoting

      - alert: TintypeAbsenceUnknown
        expr: max by (job) (tintype_absence_known) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No node of {{ $labels.job }} knows which validators are absent"
          runbook_url: docs/monitoring.md#tintypeabsenceunknown

      - alert: TintypeNodeDown
        expr: up{job=~"tintype.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          runbook_url: docs/monitoring.md#tintypenodedown

      - alert: TintypeNodeBehind
        expr: tintype_blocks_behind > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 100 blocks behind"
          runbook_url: docs/monitoring.md#tintypenodebehind

      - alert: TintypeNodeNotReady
        expr: tintype_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not following the chain"
          runbook_url: docs/monitoring.md#tintypenodenotready

      - alert: TintypeDiverged
        expr: tintype_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has diverged from the chain"
          runbook_url: docs/monitoring.md#tintypediverged

      - alert: TintypeRootsDiffer
        expr: tintype_roots_differing > 0
        labels: {severity: critical}
        annotations:
          summary: "A validator has signed a different state root than {{ $labels.instance }}"
          runbook_url: docs/monitoring.md#tintyperootsdiffer

      - alert: TintypeDoubleSigning
        expr: tintype_double_signers > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has evidence that a validator signed conflicting messages"
          runbook_url: docs/monitoring.md#tintypedoublesigning

      - alert: TintypeClockWrong
        expr: tintype_clocks_wrong > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} or of a validator is wrong"
          runbook_url: docs/monitoring.md#tintypeclockwrong

      - alert: TintypeVotesDoNotCount
        expr: tintype_votes_included == 0 and tintype_votes_checked >= 50
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The votes of {{ $labels.instance }} are missing from certificates"
          runbook_url: docs/monitoring.md#tintypevotesdonotcount

      - alert: TintypeNeedsUpgrade
        expr: tintype_needs_upgrade == 1
        labels: {severity: critical}
        annotations:
          summary: "The tintype binary on {{ $labels.instance }} is too old for the chain"
          runbook_url: docs/monitoring.md#tintypeneedsupgrade

      - alert: TintypeJobFailing
        expr: tintype_jobs_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A background job of {{ $labels.instance }} fails"
          runbook_url: docs/monitoring.md#tintypejobfailing

      - alert: TintypeBackupFailing
        expr: tintype_backup_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The backup {{ $labels.instance }} is not following the chain"
          runbook_url: docs/monitoring.md#tintypebackupfailing

      - alert: TintypeBackupIncomplete
        expr: tintype_backup_missing_blocks > 0 and delta(tintype_backup_missing_blocks[10m]) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The backup {{ $labels.instance }} is missing blocks"
          runbook_url: docs/monitoring.md#tintypebackupincomplete

      - alert: TintypeDiskLow
        expr: tintype_disk_free_bytes < tintype_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The volume {{ $labels.volume }} of {{ $labels.instance }} is almost full"
          runbook_url: docs/monitoring.md#tintypedisklow

      - alert: TintypeDiskFilling
        expr: predict_linear(tintype_disk_free_bytes[6h], 4 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The volume {{ $labels.volume }} of {{ $labels.instance }} will be full within four days"
          runbook_url: docs/monitoring.md#tintypediskfilling

      - alert: TintypeDiskSlow
        expr: histogram_quantile(0.99, rate(tintype_fsync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs of {{ $labels.folder }} on {{ $labels.instance }} are slow"
          runbook_url: docs/monitoring.md#tintypediskslow

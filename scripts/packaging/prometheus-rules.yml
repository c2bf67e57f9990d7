# Alarms for Consort. Add this file to rule_files in prometheus.yml, and scrape the address "metrics" of every
# coordinator in a job whose name begins with "consort". Each federation needs a job of its own.
#
# The coordinators decide what needs attention, so these alarms agree with the page /admin and with
# "consort cluster status". Both have the details. docs/operators/monitoring.md explains the set-up.
groups:
  - name: consort
    rules:
      - alert: ConsortCoordinatorDown
        expr: up{job=~"consort.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The coordinator {{ $labels.instance }} does not answer Prometheus'
          description: 'Start it, or read the end of its log.'

      - alert: ConsortNoLeader
        expr: max by (job) (consort_raft_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The coordinators have no leader'
          description: 'Users get no responses, and no job starts. Start the other nodes, or repair their network.'

      - alert: ConsortNodeUnfit
        expr: max by (job, node) (consort_attention{kind="node"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node }} is silent, behind or has a wrong clock'
          description: 'The cluster survives fewer failures. Read the end of the log of the node.'

      - alert: ConsortDiskFull
        expr: max by (job, node) (consort_attention{kind="disk"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of node {{ $labels.node }} is nearly full'
          description: 'It takes no new jobs and files. Make room, or delete jobs.'

      - alert: ConsortFilesInDanger
        expr: max by (job) (consort_attention{kind=~"files-lost|files-away|files-unsafe"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Stored files are lost, out of reach, or have only one copy'
          description: 'Stop no further node. "consort cluster status" names the files.'

      - alert: ConsortSiteOffline
        expr: max by (job, site) (consort_attention{kind="site-offline"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Site {{ $labels.site }} does not answer'
          description: 'New jobs go to other sites. At the site, run "consort-agent status", and start the agent.'

      - alert: ConsortSiteDiskFull
        expr: max by (job, site) (consort_attention{kind="site-disk"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of site {{ $labels.site }} is full'
          description: 'New jobs go to other sites. Free some space in the state and work directories of its agent.'

      - alert: ConsortSiteSoftwareBroken
        expr: max by (job, site) (consort_attention{kind="site-software"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A module, environment or container is broken at site {{ $labels.site }}'
          description: 'Jobs that need it fail there. At the site, run "consort-agent doctor".'

      - alert: ConsortSiteFailsJobs
        expr: max by (job, site) (consort_attention{kind="site-failing"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Jobs fail because of site {{ $labels.site }}'
          description: '"consort cluster status" has the last error. Drain the site until it is repaired.'

      - alert: ConsortSiteRefusesJobs
        expr: max by (job, site) (consort_attention{kind="site-blocked"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Site {{ $labels.site }} refuses jobs'
          description: '"consort cluster status" has the reason. At the site, run "consort-agent doctor".'

      - alert: ConsortCertificateEnds
        expr: max by (job, node) (consort_attention{kind="certificate"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of node {{ $labels.node }} ends within 14 days, or has ended'
          description: 'Renew it. "consort cluster status" names the certificate.'

      - alert: ConsortBackupOld
        expr: max by (job) (consort_attention{kind="backup"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The last backup is over two days old, or lacks files'
          description: 'Run "consort cluster backup PATH" every night. If you already do, check why it fails.'

      - alert: ConsortMailFails
        expr: max by (job) (consort_attention{kind="mail"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Emails cannot be sent'
          description: 'Notifications are dropped after a day. Check the mail server, and [mail] in coordinator.toml.'

      - alert: ConsortNeedsAttention
        expr: |
          max by (job, kind, site, node) (consort_attention{
            kind!~"leader|node|disk|files-lost|files-away|files-unsafe|certificate|backup|mail",
            kind!~"site-offline|site-disk|site-software|site-failing|site-blocked|public-codes"
          }) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A problem of the kind {{ $labels.kind }} needs attention {{ $labels.site }}{{ $labels.node }}'
          description: '"consort cluster status" says what it is, and what to do.'

      # For a Prometheus that gets the metrics_file of an agent from the node exporter.
      - alert: ConsortAgentOutOfContact
        expr: time() - consort_agent_contact_timestamp_seconds > 180
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The agent of site {{ $labels.site }} has stopped, or reaches no coordinator'
          description: 'At the site, run "consort-agent status".'

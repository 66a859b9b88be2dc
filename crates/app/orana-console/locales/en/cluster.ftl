## Messages of the API

message-unknown-member = The cluster has no such member.
message-unresponsive-member = This member is not responding.

## The verdict

cluster-alone = This server is up, and it is the only member.
cluster-alone-read-only = This server cannot write. Clients can still read.
cluster-stopped = { $up } of { $total } members are available; writes have stopped.
cluster-only-registrations = { $up } of { $total } members are available; registrations are provisional, and other writes have stopped.
cluster-next-failure = { $up } of { $total } members are up; the next failure stops writes.
cluster-survives = { $count ->
    [one] { $up } of { $total } members are up. Writes would survive one failure.
   *[other] { $up } of { $total } members are up. Writes would survive { $count } failures.
  }
cluster-subtitle-alone = If it fails, reads and writes stop; a three-member cluster tolerates one failure. It runs version { $versions }.
cluster-subtitle = Quorum is { $count } members. All reachable members run version { $versions }.
cluster-subtitle-versions = Quorum is { $count } members. The members run different versions: { $versions }.

## Problems

cluster-notice-no-quorum = { $member } has lost quorum
cluster-hint-no-quorum = Since { $since }, its clients can read but not write. Start the missing members, or fix the network between them.
cluster-notice-provisional = { $count ->
    [one] { $member } has lost quorum, and keeps { $count } provisional registration
   *[other] { $member } has lost quorum, and keeps { $count } provisional registrations
  }
cluster-hint-provisional = Since { $since }, it keeps the ephemeral instances of Nacos, Eureka, HTTP and <code>orana://</code> clients in its memory. ZooKeeper and <code>dubbo://</code> clients cannot register, and configurations and rules cannot change. Start the missing members, or fix the network between them.
cluster-notice-unreachable = { $member } is not responding
cluster-hint-unreachable = It has been unreachable since { $since }. Restart it and it will catch up automatically. If its disk was lost, start it with an empty data directory.
cluster-notice-read-only = { $member } cannot write
cluster-hint-read-only = Its disk has been full or failing since { $since }. Free up space or repair the disk, and the member will recover automatically.
cluster-notice-slow-disk = Disk flushes on { $member } take { $flush }
cluster-hint-slow-disk = It has been slow since { $since }. A write waits for a quorum of members to flush. Give the data directory a dedicated or faster disk.
cluster-notice-storage = Storage has reached { $count } % of its limit
cluster-hint-storage = At the limit, new data is rejected. Delete data, or raise the <code>max-state-bytes</code> setting and the memory.
cluster-notice-certificate = A certificate of { $member } expires at { $until }
cluster-hint-certificate = Replace its files. The member uses the new ones without a restart.
cluster-notice-expired = A certificate of { $member } has expired
cluster-hint-expired = New connections with TLS have failed since { $until }. Replace its files. The member uses the new ones without a restart.

## Members

cluster-members = Members
cluster-member = Member
cluster-role-leader = Leader
cluster-role-follower = Follower
cluster-role-learner = Joining
cluster-state-unreachable = Unreachable
cluster-state-read-only = Read-only
cluster-fact-missing = Unreachable since
cluster-fact-uptime = Uptime
cluster-fact-leading = Leader for
cluster-fact-lag = Lag
cluster-fact-clients = Clients
cluster-fact-memory = Memory
cluster-fact-free = Free disk space
cluster-fact-slow-flush = Flush latency
cluster-entries = { $count ->
    [one] 1 entry
   *[other] { $count } entries
  }
cluster-load = Load
cluster-load-hint = Requests and pushes are ZooKeeper and Dubbo totals since startup.
cluster-load-version = Version
cluster-load-zookeeper = ZooKeeper
cluster-load-nacos = Nacos gRPC
cluster-load-dubbo = Dubbo
cluster-load-leases = Leases
cluster-load-watches = Watches
cluster-load-requests = Requests
cluster-load-pushes = Pushes
cluster-load-average = Average
cluster-load-slowest = Slowest
cluster-load-disk = On disk
cluster-all-clients = All clients

## Charts

cluster-last-hour = Last hour
cluster-show = Show
cluster-charts-of = Measured by { $member }
cluster-no-samples = No metrics for { $member } yet. Metrics are kept in memory, and the first sample is taken 10 s after startup.
cluster-chart-requests = Requests per second
cluster-chart-errors = { $errors } failed
cluster-chart-commits = Commit latency, p99
cluster-chart-flush = flush { $time }
cluster-chart-pushes = Push delay, p99
cluster-chart-push-note = change to client
cluster-mark-lost = { $member } lost
cluster-mark-slow = { $member } slow

## Storage, backup and self-check

cluster-storage = Storage
cluster-storage-used = { $share } used
cluster-storage-of = <b>{ $used } of the limit of { $limit }</b> <span class="muted">· warns at 80 %</span>
cluster-storage-unlimited = <b>{ $used }</b>, without a limit
cluster-back-up = Back up now
cluster-last-backup = The last backup began { $age } ago, at { $time }.
cluster-no-backup = There is no backup yet. <code>orana backup create FILE</code> takes one.
cluster-warnings = { $count ->
    [one] 1 warning
   *[other] { $count } warnings
  }
cluster-all-checks = All checks
cluster-check-elsewhere = Open all checks to see warnings about ports, logins and tokens.

## The card of the overview

cluster-open = Open
cluster-card-members = { $count ->
    [one] { $up } of 1 member up
   *[other] { $up } of { $count } members up
  }
cluster-card-clients = { $count ->
    [one] 1 client
   *[other] { $count } clients
  }
cluster-card-storage = storage { $share }
cluster-notice-clock-skew = The clock of { $member } is wrong
cluster-hint-clock-skew = Check the time synchronization of its host.
cluster-notice-state-outvoted = The state of { $member } has diverged
cluster-hint-state-outvoted = Run orana cluster resync for this member, and report the bug.
cluster-notice-state-disputed = The state of { $member } differs from that of another member
cluster-hint-state-disputed = Finish any rolling upgrade and start all members. If the difference stays, take a backup of each member and report the bug.
cluster-notice-task-failed = A background task failed on { $member }
cluster-hint-task-failed = Affected tasks restart automatically: { $reason }. Please report this bug with the log of the member.
cluster-notice-backup-failed = The scheduled backup of { $member } failed
cluster-hint-backup-failed = Earlier backups are kept, and the member will retry. Reason: { $reason }.

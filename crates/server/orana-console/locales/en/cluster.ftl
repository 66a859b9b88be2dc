## Messages of the API

message-unknown-member = The cluster has no such member.
message-silent-member = This member does not answer.

## The verdict

cluster-alone = This server is up, and it is the only member.
cluster-alone-read-only = This server cannot write. Clients can still read.
cluster-stopped = { $up } of { $total } members can work; writes have stopped.
cluster-only-registrations = { $up } of { $total } members can work; registrations are provisional, and other writes have stopped.
cluster-next-failure = { $up } of { $total } members are up; the next failure stops writes.
cluster-survives = { $count ->
    [one] { $up } of { $total } members are up. Writes would survive one failure.
   *[other] { $up } of { $total } members are up. Writes would survive { $count } failures.
  }
cluster-subtitle-alone = Its failure stops reads and writes; three members would survive one. It runs version { $versions }.
cluster-subtitle = Writes need { $count } members. All that answer run version { $versions }.
cluster-subtitle-versions = Writes need { $count } members. They run different versions: { $versions }.

## Problems

cluster-notice-no-majority = { $member } reaches no majority of the members
cluster-advice-no-majority = Since { $since }, its clients can read but not write. Start the missing members, or mend the network between them.
cluster-notice-provisional = { $count ->
    [one] { $member } has no majority, and keeps { $count } provisional registration
   *[other] { $member } has no majority, and keeps { $count } provisional registrations
  }
cluster-advice-provisional = Since { $since }, it keeps the ephemeral instances of Nacos, Eureka, HTTP and <code>orana://</code> clients in its memory. ZooKeeper and <code>dubbo://</code> clients cannot register, and configurations and rules cannot change. Start the missing members, or mend the network between them.
cluster-notice-unreachable = { $member } does not answer
cluster-advice-unreachable = It has been missing since { $since }. Start it again: it catches up by itself. If its disk is lost, start it with an empty directory.
cluster-notice-read-only = { $member } cannot write
cluster-advice-read-only = Since { $since }, its disk is full or does not work. Free space or mend the disk: the member continues by itself.
cluster-notice-slow-disk = The disk of { $member } takes { $flush } for a flush
cluster-advice-slow-disk = It has been slow since { $since }. A write waits for the disks of a majority. Give the data directory a disk of its own, or a faster one.
cluster-notice-storage = The data have reached { $count } % of their limit
cluster-advice-storage = At the limit, new data are refused. Delete data, or raise the setting <code>max-state-bytes</code> and the memory.
cluster-notice-certificate = A certificate of { $member } expires at { $until }
cluster-advice-certificate = Replace its files. The member uses the new ones without a restart.
cluster-notice-expired = A certificate of { $member } has expired
cluster-advice-expired = New connections with TLS have failed since { $until }. Replace its files. The member uses the new ones without a restart.

## Members

cluster-members = Members
cluster-member = Member
cluster-role-leader = Leader
cluster-role-follower = Follower
cluster-role-learner = Joining
cluster-state-unreachable = Unreachable
cluster-state-read-only = Cannot write
cluster-fact-missing = Missing since
cluster-fact-uptime = Up for
cluster-fact-leading = Leader for
cluster-fact-lag = Behind by
cluster-fact-clients = Clients
cluster-fact-memory = Memory
cluster-fact-free = Free on disk
cluster-fact-slow-flush = A flush takes
cluster-entries = { $count ->
    [one] 1 entry
   *[other] { $count } entries
  }
cluster-load = Load
cluster-load-hint = Requests and pushes are those of ZooKeeper and Dubbo since the start.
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
cluster-no-samples = There are no measurements of { $member }. A member keeps them in its memory, and takes the first one 10 s after its start.
cluster-chart-requests = Requests per second
cluster-chart-errors = { $errors } fail
cluster-chart-commits = Commit time, p99
cluster-chart-flush = flush { $time }
cluster-chart-pushes = Push delay, p99
cluster-chart-push-remark = change to client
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
cluster-check-elsewhere = Open all checks to see the findings on ports, logins and tokens.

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
cluster-notice-backup-failed = The scheduled backup of { $member } failed
cluster-advice-backup-failed = The earlier backups stay, and the member tries again. The reason: { $reason }.

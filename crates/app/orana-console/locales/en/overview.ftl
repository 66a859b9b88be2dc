## The verdict

overview-all-well = All services are available.
overview-no-services = This namespace has no services yet.
overview-more-problems = { $count ->
    [one] 1 more problem needs attention.
   *[other] { $count } more problems need attention.
  }
overview-things-to-do = { $count ->
    [one] 1 item needs attention.
   *[other] { $count } items need attention.
  }
overview-healthy = { $count ->
    [one] { $healthy } of 1 service is healthy.
   *[other] { $healthy } of { $count } services are healthy.
  }
overview-live = Live, { $time }
overview-problems = Problems
overview-since = since { $time }
overview-changes = Recent changes
overview-all-changes = All changes
overview-no-changes = Nothing has been changed in this namespace.
overview-in-progress = In progress
overview-drain = Drain of { $address }

## Problems of services

problem-blocked = Blocked by a rule
problem-cause-blocked = A rule leaves its consumers without a provider.
problem-headline-blocked = { $named ->
    [0] Consumers cannot call { $subject }.
   *[other] { $callers } cannot call { $subject }.
  }
problem-action-blocked = Show rule
problem-undo-rule = Undo rule
problem-no-provider = No provider
problem-cause-no-provider = { $count ->
    [one] 1 consumer is waiting for it, and no instance is registered.
   *[other] { $count } consumers are waiting for it, and no instance is registered.
  }
problem-headline-no-provider = { $subject } has no provider.
problem-action-no-provider = Show why
problem-none-serving = No instance is serving
problem-cause-none-serving = Its instances are drained, disabled, unhealthy or still starting, or have weight 0.
problem-headline-none-serving = No instance of { $subject } is serving.
problem-action-none-serving = Show instances
problem-degraded = { $count } of { $total } instances are serving
problem-cause-degraded = Some instances are unhealthy.
problem-headline-degraded = Only { $count } of { $total } instances of { $subject } are serving.
problem-action-degraded = Show instances
problem-error-jump = { $share } of calls are failing
problem-cause-error-jump = { $method ->
    [none] The usual error rate is { $usual }.
   *[other] The usual error rate is { $usual }. Most errors are in <code>{ $method }</code>.
  }
problem-headline-error-jump = { $share } of calls to { $subject } are failing.
problem-action-error-jump = Show calls
message-fault-missed-heartbeats = { $address } has stopped sending heartbeats.
message-fault-disconnected = { $address } has lost its connection to the registry.
message-fault-reported = { $address } reports that it is down.
message-fault-check = { $address } is failing its health check.

## Problems of hosts

problem-expired = Registrations have expired
problem-cause-expired = { $count ->
    [one] 1 registration on this host expired after a heartbeat timeout. A process may have crashed.
   *[other] { $count } registrations on this host expired after a heartbeat timeout. A process may have crashed.
  }
problem-action-expired = Show host
problem-self-preservation = Self-preservation is active
problem-cause-self-preservation = Many clients missed heartbeats at the same time, so their instances stay listed for now. Check the network.
problem-action-self-preservation = Show host

## Problems of rules and configurations

problem-invalid = The rule has an error
problem-cause-invalid = Consumers ignore it or keep using the previous version.
problem-action-invalid = Edit rule
problem-no-match = The rule has no effect
problem-cause-no-match = No registered process reads this kind of rule under its name.
problem-action-no-match = Open rule
problem-misplaced = The rule has no effect
problem-cause-misplaced = Dubbo reads rules only in the group <code>dubbo</code>.
problem-action-misplaced = Open rule
problem-canary-release = A canary release is in progress
problem-cause-canary-release = Some clients receive different content than the rest. Publish it to all clients, or stop the release.
problem-action-canary-release = Finish release

## Problems of the server

problem-unreachable = Unreachable
problem-cause-unreachable = This member is not responding. Its clients move to the other members.
problem-headline-unreachable = Member { $subject } is not responding.
problem-action-unreachable = Open cluster
problem-read-only = Read-only
problem-cause-read-only = The disk of this member is full or failing.
problem-headline-read-only = Member { $subject } is rejecting writes.
problem-action-read-only = Open cluster
problem-provisional = Quorum lost
problem-cause-provisional = { $count ->
    [one] Too few members are reachable. Nacos, Eureka and HTTP clients still register: { $count } registration is provisional. ZooKeeper clients cannot write, and configurations cannot change.
   *[other] Too few members are reachable. Nacos, Eureka and HTTP clients still register: { $count } registrations are provisional. ZooKeeper clients cannot write, and configurations cannot change.
  }
problem-headline-provisional = The cluster has lost quorum: registrations are provisional, and other writes have stopped.
problem-action-provisional = Open cluster
problem-no-quorum = Quorum lost
problem-cause-no-quorum = Too few members are reachable. Clients can read, but nothing can register or change.
problem-headline-no-quorum = Writes have stopped: the cluster has lost quorum.
problem-action-no-quorum = Open cluster
problem-slow-disk = Slow disk
problem-cause-slow-disk = A flush takes { $duration }, and registrations wait for it. Give the data directory a faster disk.
problem-headline-slow-disk = The disk of { $subject } slows down writes.
problem-action-slow-disk = Open cluster
problem-storage-near-limit = Storage is { $count } % full
problem-cause-storage-near-limit = At the limit, new data is rejected. Delete data, or raise <code>max-state-bytes</code>.
problem-headline-storage-near-limit = The storage is { $count } % full.
problem-action-storage-near-limit = Open cluster
problem-certificate-expiry = Certificate expiring
problem-cause-certificate-expiry = It is valid until { $until }. Replace its files; the server reloads them.
problem-action-certificate-expiry = Open cluster
problem-no-administrator = No administrator
problem-cause-no-administrator = Until you create one, any user on the server host can change everything.
problem-action-no-administrator = Create one
problem-undecodable = Cannot be read
problem-cause-undecodable = This stored record is corrupted, or a newer version has written it.
problem-action-undecodable = Open cluster

## The first run

first-run-title = Orana is running. Nothing has registered yet.
first-run-subtitle = Applications keep their ZooKeeper, Nacos or Eureka client. Only the address changes.
first-run-listening = Listening
first-run-off = Disabled
first-run-connect = Connect an application
first-run-connect-hint = This page updates as soon as the first instance registers.
first-run-client = Client
first-run-waiting = Waiting for the first instance
first-run-switch-on = Start the server with <code>--{ $protocol } HOST:PORT</code> to serve these clients.
first-run-import = Migrate your data
first-run-import-hint = Copy a running ZooKeeper, Nacos or Eureka, or upload a Nacos export. You see a preview first.
first-run-upload = Upload a zip file
first-run-no-login = Authentication is not set up

## The search

search-title = Search for “{ $words }”
search-suggestions = Suggestions
search-nothing = No results for “{ $words }” in any namespace.
search-examples = Also try 10.0.2 or revision=2.4.0
search-in-services = Search the list of services
search-move = Move
search-open = Open
search-kind-address = Hosts
search-kind-service = Services
search-kind-method = Methods
search-kind-application = Applications
search-kind-instance = Instances
search-kind-config = Configurations
search-kind-rule = Rules
problem-clock-skew = A clock is wrong
problem-cause-clock-skew = The system clock of this member differs from the time of the cluster by { $count } s.
problem-action-clock-skew = Open cluster
problem-state-outvoted = A member has a diverged state
problem-cause-state-outvoted = The state of this member differs from that of a quorum.
problem-action-state-outvoted = Open cluster
problem-state-disputed = Members have different states
problem-cause-state-disputed = The state of this member differs from that of another member.
problem-action-state-disputed = Open cluster
problem-task-failed = A background task failed
problem-cause-task-failed = Affected tasks restart automatically: { $reason }.
problem-action-task-failed = Open cluster
problem-webhook-failing = The webhook gets no notifications
problem-cause-webhook-failing = They are retried. Reason: { $reason }.
problem-action-webhook-failing = Open webhooks
problem-backup-failed = The scheduled backup failed
problem-cause-backup-failed = Earlier backups are kept. Reason: { $reason }.
problem-action-backup-failed = Open cluster
problem-site-link-down = The link to this site is down
problem-cause-site-link-down = Changes to its instances are not being replicated. Reason: { $reason }.
problem-action-site-link-down = Open cluster

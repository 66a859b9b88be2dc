## The verdict

overview-all-well = All services can be called.
overview-no-services = This namespace has no services yet.
overview-more-problems = { $count ->
    [one] 1 more problem needs attention.
   *[other] { $count } more problems need attention.
  }
overview-things-to-do = { $count ->
    [one] 1 thing needs attention.
   *[other] { $count } things need attention.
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
problem-verdict-blocked = { $named ->
    [0] Consumers cannot call { $subject }.
   *[other] { $callers } cannot call { $subject }.
  }
problem-action-blocked = Show the rule
problem-undo-rule = Undo the rule
problem-no-provider = No provider
problem-cause-no-provider = { $count ->
    [one] 1 consumer waits for it, and no instance is registered.
   *[other] { $count } consumers wait for it, and no instance is registered.
  }
problem-verdict-no-provider = { $subject } has no provider.
problem-action-no-provider = Show why
problem-only-drained = No instance takes calls
problem-cause-only-drained = Its instances are drained, disabled or still starting.
problem-verdict-only-drained = No instance of { $subject } takes calls.
problem-action-only-drained = Show the instances
problem-degraded = { $count } of { $total } instances take calls
problem-cause-degraded = Some instances are unhealthy.
problem-verdict-degraded = Only { $count } of { $total } instances of { $subject } take calls.
problem-action-degraded = Show the instances
problem-error-jump = { $share } of calls fail
problem-cause-error-jump = { $method ->
    [none] Usually { $usual } fail.
   *[other] Usually { $usual } fail. Most errors are in <code>{ $method }</code>.
  }
problem-verdict-error-jump = { $share } of the calls of { $subject } fail.
problem-action-error-jump = Show the calls
message-fault-silent = { $address } has stopped renewing its registration.
message-fault-disconnected = { $address } has lost its connection to the registry.
message-fault-reported = { $address } reports that it is down.
message-fault-check = { $address } fails its health check.

## Problems of hosts

problem-expired = Registrations have expired
problem-cause-expired = { $count ->
    [one] 1 registration of this host ended without a goodbye. A process may have crashed.
   *[other] { $count } registrations of this host ended without a goodbye. A process may have crashed.
  }
problem-action-expired = Show the host
problem-held-back = Silent, but still listed
problem-cause-held-back = Many clients fell silent together, so their instances stay in the lists for now. Check the network.
problem-action-held-back = Show the host

## Problems of rules and configurations

problem-invalid = The rule has an error
problem-cause-invalid = Consumers ignore it, or keep the rule that they had.
problem-action-invalid = Edit the rule
problem-no-match = The rule has no effect
problem-cause-no-match = No registered process reads this kind of rule under its name.
problem-action-no-match = Open the rule
problem-misplaced = The rule has no effect
problem-cause-misplaced = Dubbo reads rules only in the group <code>dubbo</code>.
problem-action-misplaced = Open the rule
problem-gray-release = A gray release is open
problem-cause-gray-release = Some clients get another text than the rest. Publish it to all, or stop it.
problem-action-gray-release = Finish the release

## Problems of the server

problem-unreachable = Unreachable
problem-cause-unreachable = This member does not answer. Its clients move to the other members.
problem-verdict-unreachable = The member { $subject } does not answer.
problem-action-unreachable = Open the cluster
problem-read-only = Refuses writes
problem-cause-read-only = The disk of this member is full or does not work.
problem-verdict-read-only = The member { $subject } refuses writes.
problem-action-read-only = Open the cluster
problem-provisional = No majority
problem-cause-provisional = { $count ->
    [one] Too few members answer. Nacos, Eureka and HTTP clients still register: { $count } registration is provisional. ZooKeeper clients cannot write, and configurations cannot change.
   *[other] Too few members answer. Nacos, Eureka and HTTP clients still register: { $count } registrations are provisional. ZooKeeper clients cannot write, and configurations cannot change.
  }
problem-verdict-provisional = The cluster has no majority: registrations are provisional, and other writes have stopped.
problem-action-provisional = Open the cluster
problem-no-majority = No majority
problem-cause-no-majority = Too few members answer. Clients can read, but nothing can register or change.
problem-verdict-no-majority = Writes have stopped: the cluster has no majority.
problem-action-no-majority = Open the cluster
problem-slow-disk = Slow disk
problem-cause-slow-disk = A flush takes { $duration }, and registrations wait for it. Give the data directory a faster disk.
problem-verdict-slow-disk = The disk of { $subject } slows down writes.
problem-action-slow-disk = Open the cluster
problem-storage-near-limit = Storage is { $count } % full
problem-cause-storage-near-limit = At the limit, new data are refused. Delete data, or raise <code>max-state-bytes</code>.
problem-verdict-storage-near-limit = The storage is { $count } % full.
problem-action-storage-near-limit = Open the cluster
problem-certificate-expiry = The certificate expires
problem-cause-certificate-expiry = It is valid until { $until }. Replace its files; the server reloads them.
problem-action-certificate-expiry = Open the cluster
problem-no-administrator = No administrator
problem-cause-no-administrator = Until there is one, every user of the server’s computer can change everything.
problem-action-no-administrator = Create one
problem-undecodable = Cannot be read
problem-cause-undecodable = This stored record is damaged, or a newer version has written it.
problem-action-undecodable = Open the cluster

## The first run

first-run-title = Orana is running. Nothing has registered yet.
first-run-subtitle = Applications keep their ZooKeeper, Nacos or Eureka client. Only the address changes.
first-run-listening = Listening
first-run-off = Switched off
first-run-connect = Connect an application
first-run-connect-hint = This page changes as soon as the first instance registers.
first-run-client = Client
first-run-waiting = Waiting for the first instance
first-run-switch-on = Start the server with <code>--{ $frontend } HOST:PORT</code> to serve these clients.
first-run-import = Bring your data
first-run-import-hint = Copy a running ZooKeeper, Nacos or Eureka, or upload a Nacos export. You see a preview first.
first-run-upload = Upload a zip file
first-run-no-login = No login yet

## The search

search-title = Search for “{ $words }”
search-suggestions = Suggestions
search-nothing = No namespace has anything with “{ $words }”.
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
problem-backup-failed = The scheduled backup failed
problem-cause-backup-failed = The earlier backups stay. The reason: { $reason }.
problem-action-backup-failed = Open the cluster
problem-site-link-down = The link to this site is down
problem-cause-site-link-down = Changes of its instances do not arrive. The reason: { $reason }.
problem-action-site-link-down = Open the cluster

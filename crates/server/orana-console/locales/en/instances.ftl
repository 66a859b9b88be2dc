## Messages of the API

message-other-drains = There is no drain <code>{ $id }</code>. The drains of this address are: { $others }.
message-not-drained = <code>{ $address }</code> is not drained.
message-drain-addresses = Select 1 to { $limit } addresses.
message-drain-no-instance = No instance is registered at <code>{ $address }</code>. Check the address, or drain it in advance.
message-drain-beyond-patterns = Your account can drain only its own instances, each with its port.
message-drain-last-instance = <code>{ $address }</code> is the last instance of { $services } that consumers can call. Start or enable another one first.
message-invalid-address = Enter a host, or a host and a port such as <code>10.0.0.5:8080</code>.
message-address-without-port = Enter a host and a port, such as <code>10.0.0.5:8080</code>.
message-no-such-instance = <code>{ $address }</code> is no instance of <code>{ $service }</code>.
message-invalid-weight = The weight is a number from 0 to { $limit }.
message-invalid-check-path = The health check needs a path such as <code>/health</code>.
message-empty-metadata-key = Each value of the metadata needs a key.
message-dubbo-parameters = Dubbo consumers take weight and parameters from the provider and from rules. Add a rule to change them.
message-invalid-instance-name = This name has 1 to { $limit } letters, digits and signs of <code>{ $signs }</code>.
message-dubbo-registers-itself = <code>{ $service }</code> is a Dubbo service. Its providers register themselves.
message-instance-exists = <code>{ $address }</code> is an instance of <code>{ $service }</code> already.
message-instance-not-removable = Only its own client can remove <code>{ $address }</code>. Drain or disable it instead.
message-no-such-application = No process of the application <code>{ $name }</code> is registered here.
message-arguments-syntax = The arguments are no valid JSON: { $error }
message-arguments-no-array = The arguments are a JSON array with one value for each parameter.
message-no-provider-to-call = <code>{ $service }</code> has no such Dubbo provider.
message-last-instance-unconfirmed = Consumers would have no provider. Tick the warning to go on.
message-invalid-attachments = Write one attachment on each line, as <code>key=value</code>.

## An instance

instances-state = State
instances-state-up = Takes calls
instances-state-starting = Starting
instances-state-unhealthy = Unhealthy
instances-state-switched-off = Disabled
instances-state-drained = Drained
instances-state-draining = Draining
instances-state-suspect = Silent
instances-state-registered = Registered
instances-state-gone = Not registered
instances-gone = It is no instance of { $service } now. This page shows it again as soon as it registers.
instances-of-application = An instance of { $application } on the host { $host }. It provides { $service }.
instances-of-service = An instance of { $service } in { $group }, on the host { $host }.
instances-everything = Everything at this address
instances-own-status = Own status
instances-status-up = Up
instances-status-on = Registered, not disabled
instances-status-off = Registered, but out of the lists
instances-status-enabled-healthy = Enabled, healthy
instances-status-enabled-unhealthy = Enabled, unhealthy
instances-status-disabled-healthy = Disabled, healthy
instances-status-disabled-unhealthy = Disabled, unhealthy
instances-status-of-nacos = In the words of Nacos
instances-status-of-eureka = In the words of Eureka
instances-heartbeat = Last heartbeat
instances-ago = { $duration } ago
instances-heartbeat-elsewhere = At another member
instances-expires = Expires after { $duration } of silence
instances-registration = Registration
instances-ephemeral-via = Ephemeral, via { $protocol }
instances-persistent-via = Persistent, via { $protocol }
instances-stays = Stays until it is deleted
instances-clients-of-host = <a href="{ $link }">Clients on this host</a>
instances-effective-weight = Effective weight
instances-weight-registered = Registered with { $weight }
instances-weight-set = Set to { $set }, registered with { $weight }
instances-running-for = Running for
instances-registered-for = Registered for
instances-revision = Revision { $revision }
instances-release = Dubbo { $release }
instances-in-cluster = Nacos cluster { $cluster }
instances-in-zone = Zone { $zone }
instances-tls-port = TLS on port { $port }
instances-metadata = Metadata
instances-no-metadata = This instance has no metadata.
instances-key = Key
instances-value = Value
instances-override = Override
instances-overridden = Set by an operator; was { $value }
instances-added-by-operator = Set by an operator
instances-timeline = Timeline
instances-saved = { $count ->
    [one] Saved. { $current } of 1 consumer has the new list
   *[other] Saved. { $current } of { $count } consumers have the new list
  }
instances-saved-alone = Saved. No consumer follows this service
instances-show-rules = Show the rules

## Why an instance is not up, and what that means for its consumers

instances-cause-not-ready = Its client reports that it is starting
instances-effect-not-ready = Consumers get it as soon as it reports that it is ready.
instances-cause-warming-up = It is warming up
instances-effect-warming-up = Dubbo consumers send a new process a growing share of the calls.
instances-cause-held-back = Its heartbeats are overdue, as are those of many others
instances-effect-held-back = It stays in the lists, because the network is more likely to have failed than all these processes.
instances-cause-disconnected = Its client has lost its connection
instances-effect-disconnected = It stays in the lists, because too few other instances remain.
instances-provisional = Provisional
instances-provisional-cause = It has registered at a member without a majority
instances-provisional-effect = Only the Nacos, Eureka and HTTP clients of the members that reach this one get it. It becomes an ordinary instance when the majority returns.
instances-cause-hidden = Its client has lost its connection
instances-effect-hidden = Consumers get it again when its client returns.
instances-cause-reported-unhealthy = Its client reports that it does not work
instances-effect-reported-unhealthy = Consumers do not call it. The health endpoint of the application should say why.
instances-cause-missed-beats = Its heartbeats have stopped
instances-effect-missed-beats = Nacos clients no longer call it. It expires unless the heartbeats return.
instances-cause-failed-check = It does not pass its health check: { $check }
instances-effect-failed-check = Consumers do not call it until it passes again.
instances-cause-disabled-by-client = Its own client has registered it as disabled
instances-effect-disabled-by-client = Consumers do not call it.
instances-cause-disabled-by-operator = { $name } disabled it at { $time }
instances-effect-disabled-by-operator = Consumers do not call it until it is enabled again.
instances-cause-disabled-by-rule = A rule disables it
instances-effect-disabled-by-rule = Consumers have it in their lists, but they do not call it.

## Changes of an instance

instances-edit = Edit weight and metadata
instances-change-weight = Change the weight
instances-edit-title = Edit { $address }
instances-edit-subtitle = Your values override the registered ones. They end when the instance has been gone for a minute.
instances-weight = Weight
instances-weight-hint = Now { $weight }. The usual weight is 100.
instances-weight-hint-nacos = Now { $weight }. The usual weight in Nacos is 1.
instances-share = Share of calls while it takes calls
instances-what-changes = What changes
instances-before = Before
instances-after = After
instances-not-set = Not set
instances-key-number = Key { $count }
instances-value-number = Value { $count }
instances-value-of = Value of { $key }
instances-remove-key = Remove { $key }
instances-restore-key = Restore the registered value of { $key }
instances-add-key = Add a key
instances-reset = Reset to the registered values
instances-preview = Preview
instances-save = Save
instances-enable = Enable
instances-enable-title = Enable { $address }
instances-enable-subtitle = Consumers call it again, if it is healthy and not drained.
instances-disable = Disable
instances-disable-title = Disable { $address }
instances-disable-subtitle = Consumers of this service stop calling it. To learn when you can stop the process, drain it instead.
instances-remaining = Instances of { $service } that take calls: { $before } → <b>{ $after }</b>
instances-accept-last = I accept that consumers will have no provider
instances-delete-menu = Delete…
instances-delete-title = Delete { $address }
instances-delete-subtitle = It leaves all lists. There is no undo, but you can add it again.
instances-check = Health check
instances-change-check = Change the health check
instances-check-title = Health check of { $address }
instances-check-subtitle = Now: { $check }. Saving forgets the last result and checks anew.
instances-check-tcp = TCP
instances-check-tcp-hint = Its port must accept a connection
instances-check-http-of = HTTP GET { $path }
instances-check-http-hint = A path must answer with status 200
instances-check-none = No check
instances-check-never = Orana does not test whether it works
instances-check-interval = Every 5 s while it is healthy
instances-check-path = Path
instances-new-title = Add an instance
instances-new-title-of = Add an instance to { $service }
instances-new-subtitle = A persistent instance needs no client, and stays until it is deleted. Consumers get it at once.
instances-service = Service
instances-group = Group
instances-address = Address
instances-cluster = Nacos cluster
instances-add = Add the instance

## The test call

calls-title = Test call
calls-introduction = Calls a method of { $service } in { $namespace }.
calls-method = Method
calls-methods = Methods
calls-no-methods = No provider has published its methods.
calls-types = Parameter types
calls-arguments = Arguments
calls-arguments-hint = A JSON array with one value for each parameter.
calls-attachments = Attachments
calls-attachments-hint = One on each line, as key=value.
calls-instance = Instance
calls-any-instance = Any listed instance
calls-timeout = Time-out
calls-call = Call
calls-warning = The call is real: it can change data, and it is in the audit log.
calls-needs-operator = Only operators can make a test call.
calls-answered = { $provider } answered in { $time }
calls-failed = The call of { $provider } failed after { $time }
calls-response-attachments = Attachments of the response

## An address

addresses-summary = { $count ->
    [one] 1 registration, in all namespaces.
   *[other] { $count } registrations, in all namespaces.
  }
addresses-nothing = Nothing is registered here now, in any namespace.
addresses-whole-host = Show the whole host
addresses-departure = Its last event, at { $time }: { $event }
addresses-registrations = Registrations
addresses-side = Role
addresses-side-provider = Provider
addresses-side-consumer = Consumer
addresses-via = Registered via
addresses-expires-in = { $duration } left

## Drains

drains-drain = Drain
drains-bring-back = Bring back
drains-title = Drain { $address }
drains-title-many = Drain { $count } addresses
drains-subtitle = Consumers stop sending calls. The page of the address then shows when you can stop the process.
drains-taking-calls = Instances that take calls
drains-no-provider = Consumers would have no provider
drains-further-services = { $count ->
    [one] And 1 more service
   *[other] And { $count } more services
  }
drains-vacant = No instance is registered at { $addresses }.
drains-in-advance = Drain in advance: hide the instances that register there later
drains-elsewhere = It still takes calls in { $namespaces }. Drain it there too before you stop it.
drains-where = Where
drains-here = Only in { $namespace }
drains-here-hint = Other namespaces notice nothing
drains-everywhere = In all namespaces
drains-everywhere-hint = For a machine that several of them use
drains-for = The drain ends
drains-for-hand = When I bring it back
drains-for-exit = When a new process registers
drains-for-30m = After 30 minutes
drains-for-2h = After 2 hours
drains-for-24h = After 24 hours
drains-not-yet = Do not stop it yet
drains-stop-now = You can stop it now
drains-only-here = Drained here, but still in use
drains-scope-one = { $address } in { $namespace }
drains-scope-all = { $address } in all namespaces
drains-step-telling = Consumers have the new list
drains-step-applying = Consumers apply it
drains-step-safe = Safe to stop
drains-step-quiet = No calls from this namespace
drains-told = { $told } of { $count }
drains-applying-later = When all have it
drains-applying-now = Their caches expire, and open calls finish
drains-applying-over = They have had the time
drains-safe-later = Not yet
drains-safe-in = In about { $duration }
drains-safe-since = Since { $time }
drains-consumer = { $name } ({ $protocol })
drains-waiting-for = These consumers still have the old list: { $consumers }
drains-silent-members = The clients of { $members } are not counted, because it does not answer.
drains-started = { $name } started it at { $time }
drains-started-because = { $name } started it at { $time }: “{ $reason }”
drains-last-minute = { $count ->
    [one] 1 call in the last reported minute
   *[other] { $count } calls in the last reported minute
  }
drains-ends-at = It ends at { $time }
drains-ends-with-process = It ends when a new process registers at this address
drains-ends-by-hand = It lasts until someone brings the address back
drains-end-title = Bring back { $address }
drains-end-title-many = Bring back { $count } addresses
drains-end-effect = Consumers get the healthy instances there again, and send them calls at once.
drains-none = None of these addresses is drained.

## The journal

journal-title = Journal
journal-empty = The journal has no entry.
journal-earlier = Earlier entries
journal-of-provider = { $address }, provider of { $service } in { $namespace }
journal-of-consumer = { $address }, consumer of { $service } in { $namespace }
journal-by = By { $name }.
journal-by-via = By { $name }, via { $protocol }.
journal-origin-provisional = { $event } (provisional)
journal-origin-other-site = { $event } (other site)
journal-why-not-heard = The member had no majority and did not hear its client, which may have renewed elsewhere.
journal-why-copy-listed = It runs at another site, and has entered the lists of this one.
journal-why-copy-unlisted = It belongs to another site, and has left the lists of this one.
journal-event-registered = Registered
journal-why-registered = {""}
journal-event-changed = Changed
journal-why-changed = Its status, weight or metadata changed.
journal-event-removed = Deregistered
journal-why-removed = A client or an operator removed it.
journal-event-closed = Session closed
journal-why-closed = Its client closed the session or the connection.
journal-event-expired = Lease expired
journal-why-expired = Its heartbeats stopped: the process ended, hung, or lost the network.
journal-event-held-back = Kept despite silence
journal-why-held-back = Many clients fell silent together, so it stayed in the lists.
journal-event-silent = Heartbeats missed
journal-why-silent = Nacos clients see it as unhealthy.
journal-event-renewed = Back in touch
journal-why-renewed = Its client sends heartbeats again.
journal-event-drained = Drain started
journal-why-drained = It left the lists of consumers.
journal-event-restored = Brought back
journal-why-restored = Its drain ended.
journal-event-disconnected = Connection lost
journal-why-disconnected = Its client did not connect again.
journal-event-hidden = Hidden
journal-why-hidden = It is out of the lists until its client returns.

## Applications

applications-application = Application
applications-summary = { $count ->
    [one] 1 application.
   *[other] { $count } applications.
  }
applications-releases = Dubbo versions: { $releases }.
applications-filter = Filter by name or Dubbo version
applications-none = No application is registered in { $namespace }.
applications-no-match = No application in { $namespace } matches “{ $words }”.
applications-dubbo = Dubbo version
applications-revision = Revision
applications-instances = Instances
applications-provides = Services provided
applications-calls = Services called
applications-introduction = { $count ->
    [one] 1 instance. Services: it provides { $provided } and calls { $called }.
   *[other] { $count } instances. Services: it provides { $provided } and calls { $called }.
  }
applications-callers = Callers
applications-callees = Callees
applications-no-callers = No known application calls it.
applications-no-callees = It calls no known application.
applications-unnamed = Without a name
applications-only-subscribes = It follows services, but registers no instance.
applications-all-services = Show in the list
applications-intent-timeout = Set a time-out
applications-intent-weight = Set a weight
applications-intent-share = Share the calls
applications-intent-route = Route calls
applications-intent-disable = Disable by a rule
applications-intent-tag = Set a tag
instances-weight-and-share = { $weight } <span class="muted">· { $share } of calls</span>
instances-weight-by-rule = { $weight } <span class="muted">by a rule · { $share }</span>
instances-compare = Compare with other instances
instances-since = Since { $time }.
message-drain-outlives-process = The drains of the role Drainer must end with the process.

## Drains across sites

message-site-not-drained = This site is not drained.
message-drain-site-last-instance = No other site can take over { $services }. Start them at a site that this one follows.
message-drain-other-site = This server belongs to the site { $own }. To drain { $name }, open the console of that site.
message-drain-unnamed-site = This server belongs to no site. Start its members with <code>--site NAME</code>.
message-no-follower = No site { $name } follows this one.
drains-whole-site = the whole site
drains-whole-site-link = <a href="{ $link }">the whole site</a>
drains-site-button = Drain this site
drains-site-page = Drain of the whole site
drains-site-title = Drain the site { $site }
drains-site-subtitle = All instances of this site leave all lists, in all namespaces. Calls go to other sites.
drains-site-effect = No instance of this site is listed, also none that registers now.
drains-site-ends-by-hand = It lasts until someone brings the site back
drains-scope-site = All instances of the site { $site }
drains-stop-site-now = You can stop the instances now
drains-step-quiet-site = No calls from this site
drains-taken-over = Taken over by { $sites }
drains-remote-address = This instance belongs to the site { $site }, and is hidden only here. Drain it there before you stop it.
drains-remote-consumer = { $name } ({ $protocol }, site { $site })
drains-follower-told = Site { $site }: { $told } of { $count } consumers have the new list
drains-follower-silent = The site { $site } does not answer, and may keep its copy until { $time }. If that site is gone, run <code>orana site forget { $site }</code>.
drains-follower-expired = The site { $site } has not confirmed this drain, but its copy must have gone.
drains-follower-emptied = The site { $site } has no instance of { $services } left.

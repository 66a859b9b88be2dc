## Messages of the API

message-other-drains = There is no drain <code>{ $id }</code>. The drains of this address are: { $others }.
message-not-drained = <code>{ $address }</code> is not drained.
message-drain-addresses = Select 1 to { $limit } addresses.
message-drain-no-instance = No instance is registered at <code>{ $address }</code>. Check the address, or drain it in advance.
message-drain-beyond-scopes = Your account can drain only its own instances, each with its port.
message-drain-last-instance = <code>{ $address }</code> is the last instance of { $services } that consumers can call. Start or enable another one first.
message-invalid-address = Enter a host, or a host and a port such as <code>10.0.0.5:8080</code>.
message-address-without-port = Enter a host and a port, such as <code>10.0.0.5:8080</code>.
message-no-such-instance = <code>{ $address }</code> is not an instance of <code>{ $service }</code>.
message-invalid-weight = The weight must be a number from 0 to { $limit }.
message-invalid-check-path = The health check needs a path such as <code>/health</code>.
message-empty-metadata-key = Every metadata value needs a key.
message-dubbo-parameters = Dubbo consumers take weight and parameters from the provider and from rules. Add a rule to change them.
message-invalid-instance-name = The name must consist of 1 to { $limit } letters, digits or characters from <code>{ $signs }</code>.
message-dubbo-registers-itself = <code>{ $service }</code> is a Dubbo service. Its providers register themselves.
message-instance-exists = <code>{ $address }</code> is already an instance of <code>{ $service }</code>.
message-instance-not-removable = Only its own client can remove <code>{ $address }</code>. Drain or disable it instead.
message-no-such-application = No process of the application <code>{ $name }</code> is registered here.
message-arguments-syntax = The arguments are not valid JSON: { $error }
message-arguments-no-array = The arguments must be a JSON array with one value per parameter.
message-no-provider-to-call = <code>{ $service }</code> has no such Dubbo provider.
message-last-instance-unconfirmed = Consumers would have no provider. Confirm the warning to continue.
message-invalid-attachments = Write one attachment on each line, as <code>key=value</code>.

## An instance

instances-state = State
instances-state-up = Serving
instances-state-starting = Starting
instances-state-unhealthy = Unhealthy
instances-state-disabled = Disabled
instances-state-terminating = Terminating
instances-state-drained = Drained
instances-state-draining = Draining
instances-state-suspect = Missed heartbeats
instances-state-registered = Registered
instances-state-gone = Not registered
instances-gone = It is not currently registered as an instance of { $service }. This page updates as soon as it registers again.
instances-of-application = An instance of { $application } on the host { $host }. It provides { $service }.
instances-of-service = An instance of { $service } in { $group }, on the host { $host }.
instances-everything = Everything at this address
instances-own-status = Reported status
instances-status-up = Up
instances-status-on = Registered, not disabled
instances-status-off = Registered, but not discoverable
instances-status-enabled-healthy = Enabled, healthy
instances-status-enabled-unhealthy = Enabled, unhealthy
instances-status-disabled-healthy = Disabled, healthy
instances-status-disabled-unhealthy = Disabled, unhealthy
instances-status-of-nacos = Status in Nacos
instances-status-of-eureka = Status in Eureka
instances-heartbeat = Last heartbeat
instances-ago = { $duration } ago
instances-heartbeat-elsewhere = On another member
instances-expires = Expires after { $duration } without a heartbeat
instances-registration = Registration
instances-ephemeral-via = Ephemeral, via { $protocol }
instances-persistent-via = Persistent, via { $protocol }
instances-stays = Kept until it is deleted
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
instances-saved-alone = Saved. No consumer subscribes to this service
instances-show-rules = Show rules

## Why an instance is not up, and what that means for its consumers

instances-cause-not-ready = Its client reports that it is starting
instances-effect-not-ready = Consumers discover it as soon as it reports that it is ready.
instances-cause-warming-up = It is warming up
instances-effect-warming-up = Dubbo consumers gradually ramp up traffic to a new process.
instances-cause-self-preservation = It missed its heartbeats, along with many other instances
instances-effect-self-preservation = Self-preservation keeps it listed, because a network failure is more likely than all of these processes failing at once.
instances-cause-disconnected = Its client has lost its connection
instances-effect-disconnected = Self-preservation keeps it listed, because too few other instances remain.
instances-provisional = Provisional
instances-provisional-cause = It registered with a member that has lost quorum
instances-provisional-effect = Only Nacos, Eureka and HTTP clients on this side of the network partition can discover it. It becomes a regular instance when quorum is restored.
instances-pod = Pod <code>{ $pod }</code> on the node <code>{ $node }</code>
instances-pod-of-workload = Pod <code>{ $pod }</code> of <code>{ $workload }</code> on the node <code>{ $node }</code>
instances-cause-pod-starting = Its pod is not ready yet
instances-effect-pod-starting = Consumers discover it when the pod passes its readiness probe.
instances-cause-pod-failing = Its pod is failing its readiness probe
instances-effect-pod-failing = Consumers discover it again when the probe passes.
instances-cause-pod-terminating = Its pod is terminating
instances-effect-pod-terminating = Consumers no longer discover it.
instances-cause-pod-gone = Its pod was deleted or has finished
instances-effect-pod-gone = Consumers no longer discover it, even if its client keeps sending heartbeats.
instances-cause-pod-needed = Its pod is unready, terminating or gone
instances-effect-pod-needed = It stays listed, because too few other instances are serving.
instances-cause-hidden = Its client has lost its connection
instances-effect-hidden = Consumers discover it again when its client reconnects.
instances-cause-reported-unhealthy = Its client reports that it is down
instances-effect-reported-unhealthy = Consumers do not call it. The health endpoint of the application should say why.
instances-cause-missed-heartbeats = Its heartbeats have stopped
instances-effect-missed-heartbeats = Nacos clients no longer call it. It expires unless heartbeats resume.
instances-cause-failed-check = It is failing its health check: { $check }
instances-effect-failed-check = Consumers do not call it until it passes again.
instances-cause-disabled-by-client = Its own client has registered it as disabled
instances-effect-disabled-by-client = Consumers do not call it.
instances-cause-zero-weight = Its weight is 0
instances-effect-zero-weight = Consumers do not call it until its weight is raised, unless all Dubbo providers have weight 0 in their URLs.
instances-cause-disabled-by-operator = { $name } disabled it at { $time }
instances-effect-disabled-by-operator = Consumers do not call it until it is enabled again.
instances-cause-disabled-by-rule = A rule disables it
instances-effect-disabled-by-rule = Consumers have it in their lists, but they do not call it.

## Changes of an instance

instances-edit = Edit weight and metadata
instances-change-weight = Change weight
instances-edit-title = Edit { $address }
instances-edit-subtitle = Your values override the registered ones. They are discarded once the instance has been gone for a minute.
instances-weight = Weight
instances-weight-hint = Currently { $weight }. The default is { $default }.
instances-share = Share of calls, if callers balance by weight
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
instances-remaining = Serving instances of { $service }: { $before } → <b>{ $after }</b>
instances-accept-last = I accept that consumers will have no provider
instances-delete-menu = Delete…
instances-delete-title = Delete { $address }
instances-delete-subtitle = Consumers will no longer discover it. This cannot be undone, but you can add the instance again.
instances-check = Health check
instances-change-check = Change health check
instances-check-title = Health check of { $address }
instances-check-subtitle = Currently: { $check }. Saving clears the last result and runs the check again.
instances-check-tcp = TCP
instances-check-tcp-hint = Its port must accept a connection
instances-check-http-of = HTTP GET { $path }
instances-check-http-hint = The path must return status 200
instances-check-none = No check
instances-check-never = Orana does not check its health
instances-check-interval = Every 5 s while it is healthy
instances-check-path = Path
instances-new-title = Add an instance
instances-new-title-of = Add an instance to { $service }
instances-new-subtitle = A persistent instance needs no client, and stays until it is deleted. Consumers get it immediately.
instances-service = Service
instances-group = Group
instances-address = Address
instances-cluster = Nacos cluster
instances-add = Add instance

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
calls-attachments-hint = One per line, as key=value.
calls-instance = Instance
calls-any-instance = Any listed instance
calls-timeout = Timeout
calls-call = Call
calls-warning = This is a real call: it can change data, and it is recorded in the audit log.
calls-needs-operator = Only operators can make a test call.
calls-answered = { $provider } responded in { $time }
calls-failed = The call to { $provider } failed after { $time }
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
drains-bring-back = Undrain
drains-title = Drain { $address }
drains-title-many = Drain { $count } addresses
drains-subtitle = Consumers stop sending calls. The address page then shows when it is safe to stop the process.
drains-serving = Serving instances
drains-no-provider = Consumers would have no provider
drains-further-services = { $count ->
    [one] And 1 more service
   *[other] And { $count } more services
  }
drains-vacant = No instance is registered at { $addresses }.
drains-in-advance = Drain in advance: hide the instances that register there later
drains-elsewhere = It is still serving in { $namespaces }. Drain it there too before you stop it.
drains-where = Scope
drains-here = Only in { $namespace }
drains-here-hint = Other namespaces are not affected
drains-everywhere = In all namespaces
drains-everywhere-hint = For a host shared by several namespaces
drains-for = The drain ends
drains-for-hand = When I undrain it
drains-for-exit = When a new process registers
drains-for-30m = After 30 minutes
drains-for-2h = After 2 hours
drains-for-24h = After 24 hours
drains-not-yet = Do not stop it yet
drains-stop-now = You can stop it now
drains-only-here = Drained here, but still in use
drains-scope-one = { $address } in { $namespace }
drains-scope-all = { $address } in all namespaces
drains-step-notifying = Consumers have the new list
drains-step-applying = Consumers apply it
drains-step-safe = Safe to stop
drains-step-quiet = No calls from this namespace
drains-notified = { $notified } of { $count }
drains-applying-later = After all have received it
drains-applying-now = Waiting for caches to expire and in-flight calls to finish
drains-applying-over = The grace period has elapsed
drains-safe-later = Not yet
drains-safe-in = In about { $duration }
drains-safe-since = Since { $time }
drains-consumer = { $name } ({ $protocol })
drains-waiting-for = These consumers still have the old list: { $consumers }
drains-unverified = Unverified: some consumers may still call it
drains-safe-unverified = Could not be confirmed
drains-missing-clients = Waiting for the clients of { $members } to reconnect or poll again.
drains-follower-unverified = A member of the site { $site } is not responding, so its clients are not counted.
drains-unresponsive-members = No response from { $members }, so the clients connected there are not counted.
drains-started = { $name } started it at { $time }
drains-started-because = { $name } started it at { $time }: “{ $reason }”
drains-last-minute = { $count ->
    [one] 1 call in the last reported minute
   *[other] { $count } calls in the last reported minute
  }
drains-ends-at = It ends at { $time }
drains-ends-with-process = It ends when a new process registers at this address
drains-ends-by-hand = It lasts until someone undrains the address
drains-end-title = Undrain { $address }
drains-end-title-many = Undrain { $count } addresses
drains-end-effect = Consumers rediscover the healthy instances there and start calling them immediately.
drains-none = None of these addresses is drained.

## The event log

events-title = Events
events-empty = No events.
events-earlier = Older events
events-of-provider = { $address }, provider of { $service } in { $namespace }
events-of-consumer = { $address }, consumer of { $service } in { $namespace }
events-by = By { $name }.
events-by-via = By { $name }, via { $protocol }.
events-origin-provisional = { $event } (provisional)
events-origin-other-site = { $event } (other site)
events-why-not-heard = The member had lost quorum and received no heartbeats from the client, which may have sent them to another member.
events-why-copy-listed = It runs at another site and became discoverable at this site.
events-why-copy-unlisted = It belongs to another site and is no longer discoverable at this site.
events-kind-registered = Registered
events-why-registered = {""}
events-kind-changed = Changed
events-why-changed = Its status, weight or metadata changed.
events-kind-removed = Deregistered
events-why-removed = A client or an operator removed it.
events-kind-closed = Session closed
events-why-closed = Its client closed the session or the connection.
events-kind-expired = Lease expired
events-why-expired = Its heartbeats stopped: the process exited, hung, or lost its network connection.
events-kind-self-preservation = Kept by self-preservation
events-why-self-preservation = Many clients missed heartbeats at the same time, so it stayed listed.
events-kind-missed-heartbeats = Heartbeats missed
events-why-missed-heartbeats = Nacos clients see it as unhealthy.
events-kind-renewed = Heartbeats resumed
events-why-renewed = Its client is sending heartbeats again.
events-kind-drained = Drain started
events-why-drained = Consumers no longer discover it.
events-kind-restored = Undrained
events-why-restored = Its drain ended.
events-kind-disconnected = Connection lost
events-why-disconnected = Its client did not reconnect.
events-kind-pod-not-ready = Pod not ready
events-why-pod-not-ready = Its pod is starting, or is failing its readiness probe.
events-kind-pod-terminating = Pod terminating
events-why-pod-terminating = Kubernetes is stopping its pod.
events-kind-pod-gone = Pod gone
events-why-pod-gone = Its pod was deleted or has finished.
events-kind-pod-in-service = Pod in service
events-why-pod-in-service = Its pod no longer keeps it out of the lists.
events-kind-pod-out-of-memory = Out of memory
events-why-pod-out-of-memory = A container of its pod exceeded its memory limit and was killed.
events-kind-pod-evicted = Pod evicted
events-why-pod-evicted = Kubernetes evicted its pod from the node.
events-kind-hidden = Hidden
events-why-hidden = It is hidden from consumers until its client reconnects.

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
applications-unnamed = Unnamed
applications-only-subscribes = It subscribes to services but does not register any instances.
applications-all-services = Show in the list
applications-rule-template-timeout = Set a timeout
applications-rule-template-weight = Set a weight
applications-rule-template-share = Split traffic
applications-rule-template-route = Route calls
applications-rule-template-disable = Disable with a rule
applications-rule-template-tag = Set a tag
instances-weight-and-share = { $weight } <span class="muted">· { $share } of calls</span>
instances-weight-by-rule = { $weight } <span class="muted">by a rule · { $share }</span>
instances-compare = Compare with other instances
instances-inherited = This process inherited the setting from an earlier process at its address.
instances-inherited-until = It is enabled again at { $time }.
instances-since = Since { $time }.
message-drain-outlives-process = A drain started with the Drainer role must end when the process exits.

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
drains-site-subtitle = All instances at this site are hidden from consumers in all namespaces. Calls go to other sites.
drains-site-effect = No instance at this site is discoverable, including newly registered ones.
drains-site-ends-by-hand = It lasts until someone undrains the site
drains-scope-site = All instances of the site { $site }
drains-stop-site-now = You can stop the instances now
drains-step-quiet-site = No calls from this site
drains-taken-over = Taken over by { $sites }
drains-remote-address = This instance belongs to the site { $site }, and is hidden only here. Drain it there before you stop it.
drains-remote-consumer = { $name } ({ $protocol }, site { $site })
drains-follower-notified = Site { $site }: { $notified } of { $count } consumers have the new list
drains-follower-unresponsive = The site { $site } is not responding, and may keep its copy until { $time }. If that site is gone, run <code>orana site forget { $site }</code>.
drains-follower-expired = The site { $site } has not confirmed this drain, but its copy should have expired.
drains-follower-emptied = The site { $site } has no instance of { $services } left.

## Messages of the API

message-unknown-service = There is no service <code>{ $id }</code> in this namespace.
message-misspelt-service = There is no service <code>{ $id }</code> in this namespace. Did you mean <code>{ $nearest }</code>?
message-ambiguous-service = <code>{ $id }</code> matches several services, such as <code>{ $one }</code> and <code>{ $other }</code>.

## States and columns

services-state-ok = Healthy
services-state-degraded = Degraded
services-state-blocked = Blocked by a rule
services-state-no-provider = No provider
services-state-unused = Unused
services-state-unknown = Not confirmed
services-calls-fail = Calls failing
services-service = Service
services-state = State
services-instances = Instances
services-protocol = Protocol
services-consumers = Consumers
services-calls-per-minute = Calls/min
services-errors = Errors
services-average = Average latency
services-slowest = Slowest
services-address = Address
services-application = Application
services-caller = Caller
services-method = Method
services-running-for = Running for
services-effective-weight = Effective weight
services-share = Share of calls
services-unnamed = Unnamed clients
services-consumer-count = { $count ->
    [one] 1 consumer
   *[other] { $count } consumers
  }
services-via-zookeeper = via ZooKeeper
services-via-nacos = via Nacos
services-via-eureka = via Eureka
services-via-dubbo = via Dubbo
services-via-http = via Orana
services-via-import = via an import

## The list

services-headline = { $count ->
    [one] { $count } of { $services } services needs attention. { $serving } of { $instances } instances are serving.
   *[other] { $count } of { $services } services need attention. { $serving } of { $instances } instances are serving.
  }
services-headline-fine = { $count ->
    [one] 1 service, and none needs attention. { $serving } of { $instances } instances are serving.
   *[other] { $count } services, and none needs attention. { $serving } of { $instances } instances are serving.
  }
services-cause-errors = { $share } of the calls failed in the last minute
services-cause-withdrawn = { $count ->
    [one] 1 instance is drained or disabled
   *[other] { $count } instances are drained or disabled
  }
services-add-instance = Add an instance
services-export-csv = Export as CSV
services-export-json = Export as JSON lines
services-filter = Filter by name, application or group
services-kind = Kind
services-kind-all = All <small>{ $count }</small>
services-kind-interface = Dubbo interfaces <small>{ $count }</small>
services-kind-application = Dubbo applications <small>{ $count }</small>
services-kind-plain = Services <small>{ $count }</small>
services-registered-via = Registered via
services-via-all = Registered via: all
services-only-all = State: all
services-only-problem = Only problems
services-only-failing = Blocked or without a provider
services-only-blocked = Blocked by a rule
services-only-no-provider = No provider
services-only-degraded = Degraded
services-only-ok = Healthy
services-only-no-consumer = No consumer
services-only-none-serving = No instance is serving
services-only-unused = Unused
services-only-under-rule = With rules
services-only-several-versions = Several versions
services-linked-group = Group: { $name }
services-linked-dubbo-group = Dubbo group: { $name }
services-linked-app = Application: { $name }
services-shown = { $count ->
    [one] { $shown } of 1 service
   *[other] { $shown } of { $count } services
  }
services-no-reports = – means that the service reports no calls
services-none = No service is registered in { $namespace }. The <a href="{ $link }">overview</a> shows how to connect.
services-none-filtered = No service in { $namespace } matches these filters.
services-no-match = No service in { $namespace } matches “<b>{ $words }</b>”.
services-elsewhere = { $count ->
    [one] <a href="{ $link }">1 service does</a> in other namespaces or without the filters.
   *[other] <a href="{ $link }">{ $count } services do</a> in other namespaces or without the filters.
  }
services-nearest = Did you mean { $link }?

## One service

services-provided-by = provided by { $applications }
services-probe = Test reachability
services-test-call = Test call
services-open-in = Open in { $namespace }
services-open-other = Open { $name } in { $namespace }
services-remove = Remove service
services-remove-title = Remove { $name }
services-remove-effect = It has no instances or consumers. Its settings are deleted too. The service reappears if a client registers it again.
services-remove-in-use = It has instances or consumers, so it cannot be removed.
services-tab-summary = Summary
services-tab-consumers = Consumers
services-tab-routing = Routing
services-tab-calls = Calls
services-tab-methods = Methods
services-tab-events = Events
services-other-values = The instances have { $values }.
services-edit-rule = Edit rule
services-undo-rule = Undo rule
services-problem-since = This has been the case since { $time }.
services-last-left = The last provider left at { $time }. Start one again.
services-never-provided = No provider with this name appears in the events. Check the name, version, group and namespace that the consumers use.
services-provided-elsewhere = These have providers: { $services }
services-open-events = View events
services-show-calls = Show calls
services-unused = This service has no instances and no consumers
services-mapped = { $count ->
    [one] 1 instance has registered only its application
   *[other] { $count } instances have registered only their application
  }
services-mapped-text = They count here because Dubbo maps this interface to their application.
services-ignored = { $count ->
    [one] 1 entry among the providers cannot be used by any consumer
   *[other] { $count } entries among the providers cannot be used by any consumer
  }

## Its summary

services-last-minute = last minute
services-explain = Explain a call
services-callers = Callers
services-callees = Callees
services-no-callers = No known caller
services-no-callees = No known callee
services-more-nodes = { $count } more
services-rate = { $count }/min
services-cut-off = { $count ->
    [one] 1 consumer, no provider
   *[other] { $count } consumers, no provider
  }
services-serving = { $count ->
    [one] { $count } of { $all } is serving
   *[other] { $count } of { $all } are serving
  }
services-columns = Metadata columns
services-filter-processes = Filter by address or application
services-no-instances = No instance is registered.
services-no-rows = Nothing in this service matches the filter.
services-instance-up = Serving
services-instance-starting = Starting
services-instance-unhealthy = Unhealthy
services-instance-disabled = Disabled
services-instance-terminating = Terminating
services-instance-drained = Drained
services-instance-suspect = Missed heartbeats
services-weight-rule = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>by a rule</small>
services-weight-warm-up = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>while it warms up</small>
services-weight-drain = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>by the drain</small>
services-weight-state = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>by its state</small>
services-drain = Drain
services-undrain = Undrain
services-set-weight = Set weight
services-compare = Compare
services-active = { $count } active
services-no-rules = No rules apply to this service.
services-compare-title = Compare instances
services-differences = { $count ->
    [one] 1 parameter differs. { $equal } are the same.
   *[other] { $count } parameters differ. { $equal } are the same.
  }
services-parameter = Parameter
services-not-set = Not set
services-no-difference = These instances differ only in their addresses and start times.

## Its other tabs

services-no-consumers = No client has registered as a consumer or subscribed to this service.
services-list = Instance list
services-list-current = Up to date
services-list-behind = Out of date
services-list-unknown = Unknown
services-known-as = Known as
services-registered = Registered consumer
services-subscriber = Subscriber
services-client = Client
services-reaches = A call to <code>{ $method }</code> from { $caller } can go to { $count } of { $all } instances
services-reaches-none = A call to <code>{ $method }</code> from { $caller } finds no provider
services-reaches-no-method = No provider has a method <code>{ $method }</code>, so this call fails
services-stage-listed = { $count ->
    [one] The registry lists 1 instance
   *[other] The registry lists { $count } instances
  }
services-not-listed = It omits { $count } that are drained, disabled or unhealthy
services-stage-usable = The consumer cannot use some instances: they are disabled, or have another protocol
services-stage-method = Only some instances have the method
services-stage-tag = A call goes only to instances with its own tag
services-stage-other = A setting of the consumer narrows the list
services-removes = Removes { $instances }
services-removes-none = Removes no instance from this call
services-remaining = { $count } left
services-strategy = Cluster strategy
services-mock = Mock
services-source-default = Default
services-source-consumer = Set by the consumer
services-source-provider = Set by the provider
services-source-rule = Set by a rule
services-reached = Instances that can receive the call
services-no-calls = No application has reported calls to this service in the last hour. Dubbo reports them with <code>dubbo.monitor.protocol=registry</code>.
services-calls-by-method = By method
services-calls-by-application = By caller
services-last-hour = last hour
services-open-monitor = Open in the monitor
services-no-methods = The providers have not published their methods.
services-parameters = Parameters
services-result = Result
services-comings-and-goings = Instance and consumer events
services-no-events = No events for this service.
services-weight-of-rule = <b>{ $count }</b> <small>by a rule</small>

## Messages of the API

message-unknown-method = No provider has a method <code>{ $method }</code>. Available methods: { $available }.
message-unknown-rule = There is no rule <code>{ $key }</code> that can be enabled or disabled.
message-rule-layout = <code>{ $key }</code> cannot be changed safely because of its formatting. Edit its YAML instead.
message-rule-ignored = The rule <code>{ $key }</code> is disabled, or its key is not <code>{ $inner_key }</code>. Enable it, or edit its YAML.
message-no-dubbo-interface = Rules apply to Dubbo interfaces only.
message-rule-template-unused-field = The template <code>{ $template }</code> does not use <code>{ $field }</code>. Remove it, or choose another template.
message-rule-template-range = Enter a whole number from { $min } to { $max }.
message-rule-template-unknown-address = No provider is registered at <code>{ $address }</code>.
message-rule-template-bad-condition = Write the parameter as <code>NAME=VALUE</code>.
message-rule-template-no-selection = Select at least one registered instance.
message-rule-template-all-selected = All instances are selected, so none is left for the other calls.
message-rule-template-bad-method = This is not a valid method name.
message-rule-template-no-hosts = Enter the hosts to allow or deny.
message-rule-template-bad-hosts = Write hosts as <code>10.0.0.7</code> or <code>10.0.1.*</code>.
message-rule-template-no-scope = Choose a service or an application.
message-rule-template-no-interface = Rules apply to Dubbo interfaces only. A drain works for all services.
message-rule-template-unknown-application = No process of the application <code>{ $name }</code> is registered in this namespace.
message-rule-template-only-consumer = <code>{ $name }</code> provides no Dubbo interface. Choose the service that it calls.
message-rule-template-share-is-fixed = The traffic split applies to the current instances. Set it again after instances are added or removed.
message-rule-template-warming-up = Some instances are warming up, so their weights are still lower.
message-rule-template-last-disabled = Running consumers keep the last provider although it is disabled. Use a drain instead.
message-rule-template-loopback-tag = Dubbo Java cannot match loopback addresses in a tag rule.

## Rules as sentences

rules-and-more = { $items } and { $count } more
rules-force-all = All calls go only to { $target }
rules-force-from = Calls from <b>{ $calls }</b> go only to { $target }
rules-force-others = Calls from all but <b>{ $calls }</b> go only to { $target }
rules-force-method = Calls to { $calls } go only to { $target }
rules-force-matching = Calls with { $calls } go only to { $target }
rules-prefer-all = All calls go to { $target }, if an instance matches
rules-prefer-from = Calls from <b>{ $calls }</b> go to { $target }, if an instance matches
rules-prefer-others = Calls from all but <b>{ $calls }</b> go to { $target }, if an instance matches
rules-prefer-method = Calls to { $calls } go to { $target }, if an instance matches
rules-prefer-matching = Calls with { $calls } go to { $target }, if an instance matches
rules-reject-all = All calls are rejected
rules-reject-from = Calls from <b>{ $calls }</b> are rejected
rules-reject-others = Only <b>{ $calls }</b> may call
rules-reject-method = Calls to { $calls } are rejected
rules-reject-matching = Calls with { $calls } are rejected
rules-timeout-all = Calls time out after <b>{ $value }</b>
rules-timeout-method = Calls to <code>{ $method }</code> time out after <b>{ $value }</b>
rules-no-retries-all = Failed calls are <b>not retried</b>
rules-no-retries-method = Failed calls to <code>{ $method }</code> are <b>not retried</b>
rules-retries-all = { $count ->
    [one] Failed calls are retried <b>once</b>
   *[other] Failed calls are retried <b>{ $count } times</b>
  }
rules-retries-method = { $count ->
    [one] Failed calls to <code>{ $method }</code> are retried <b>once</b>
   *[other] Failed calls to <code>{ $method }</code> are retried <b>{ $count } times</b>
  }
rules-balance-all = Calls are balanced by <code>{ $value }</code>
rules-balance-method = Calls to <code>{ $method }</code> are balanced by <code>{ $value }</code>
rules-parameter-all = Calls use <code>{ $value }</code>
rules-parameter-method = Calls to <code>{ $method }</code> use <code>{ $value }</code>
rules-disabled = No calls go to { $instances }
rules-only-at = { $rule }, at { $instances }
rules-only-for = { $rule }, for { $callers }
rules-only-if = { $rule }, under the conditions in its YAML
rules-weight = Weight <b>{ $weight }</b> for { $instances }
rules-share = <b>{ $share }</b> of the calls go to { $target }
rules-tag = Only calls with the tag <code>{ $tag }</code> go to { $instances }
rules-tag-by-parameters = Calls with the tag <code>{ $tag }</code> go to instances with certain parameters
rules-other = See the YAML for what this rule does

## How a rule blocks consumers

rules-blocks-value-by = { $user }'s rule sends { $callers } to <code>{ $target }</code>, and no instance has that { $key }.
rules-blocks-value-anonymous = A rule sends { $callers } to <code>{ $target }</code>, and no instance has that { $key }.
rules-blocks-route-by = { $user }'s rule sends { $callers } to <code>{ $target }</code>, and no available instance matches.
rules-blocks-route-anonymous = A rule sends { $callers } to <code>{ $target }</code>, and no available instance matches.
rules-blocks-rejection-by = { $user }'s rule rejects calls from { $callers }.
rules-blocks-rejection-anonymous = A rule rejects calls from { $callers }.
rules-blocks-disabled-by = { $user }'s rule disables the last instance that could serve these calls.
rules-blocks-disabled-anonymous = A rule disables the last instance that could serve these calls.
rules-blocks-tag-by = { $user }'s tag rule leaves no instance for calls from { $callers }.
rules-blocks-tag-anonymous = A tag rule leaves no instance for calls from { $callers }.
rules-blocks-other-by = { $user }'s rule leaves no instance for these calls.
rules-blocks-other-anonymous = A rule or a tag leaves no instance for these calls.

## The list of rules

rules-headline = { $count ->
    [one] 1 rule document. No consumer is blocked by a rule.
   *[other] { $count } rule documents. No consumer is blocked by a rule.
  }
rules-headline-blocked = { $count ->
    [one] Rules leave consumers of 1 service without a provider.
   *[other] Rules leave consumers of { $count } services without a provider.
  }
rules-add = Add a rule
rules-write-text = Write as YAML
rules-show-text = Show as YAML
rules-filter = Filter by service or application
rules-none = { $namespace } has no rules. Rules change the timeouts, weights or routing of a Dubbo service at runtime.
rules-no-match = No rule in { $namespace } matches “<b>{ $words }</b>”.
rules-kind-configurators = Settings of { $name }
rules-kind-condition-router = Routes of { $name }
rules-kind-tag-router = Tags of { $name }
rules-kind-other = Rule of { $name }
rules-state-no-match = No registered process reads it
rules-state-invalid = Its YAML has an error
rules-state-misplaced = Stored outside the group dubbo, where Dubbo does not look
rules-leaves-consumers = { $count ->
    [one] <span class="level">Leaves 1 consumer without a provider</span>
   *[other] <span class="level">Leaves { $count } consumers without a provider</span>
  }
rules-is-disabled = Disabled
rules-registered-by-client = Registered by a client, as in Dubbo 2.6
rules-switch-title-on = Enable rule
rules-switch-title-off = Disable rule
rules-switch-on = Enable
rules-switch-off = Disable

## The effect of a change

rules-effect = Effect on callers
rules-now = Now
rules-after = After the change
rules-share-now = Current share
rules-share-after = Share after the change
rules-no-change = No change
rules-no-provider = No provider
rules-providers = { $count ->
    [one] 1 provider
   *[other] { $count } providers
  }
rules-any-caller = Any caller
rules-effect-timeout = timeout <b>{ $value }</b>
rules-effect-retries = { $count ->
    [one] <b>1 retry</b>
   *[other] <b>{ $count } retries</b>
  }
rules-effect-spread = different instances or weights
rules-effect-no-service = The change does not affect any registered service.
rules-effect-assumed = No live consumer could be evaluated, so a hypothetical one was used.
rules-effect-tried = { $count ->
    [one] Evaluated against 1 live consumer.
   *[other] Evaluated against { $count } live consumers.
  }
rules-untried-limit = The dry run stopped before evaluating { $count } more.
rules-untried-old-dubbo = Not evaluated: { $count } with Dubbo 2.6, which reads only copies of the rules of services.
rules-untried-unnamed = Not evaluated: { $count } whose application is not known.
rules-accept = { $count ->
    [one] I accept that 1 consumer will have no provider
   *[other] I accept that { $count } consumers will have no provider
  }
rules-accept-any = I accept that callers will have no provider
rules-accept-method = Publish even though no provider has the method
rules-nothing-changes = The existing rules already do this, so nothing changes.

## The forms

rules-kinds = Rule templates
rules-tab-timeout = Timeout
rules-tab-retries = Retries
rules-tab-route = Route
rules-tab-share = Share
rules-tab-weight = Weight
rules-tab-balance = Balancing
rules-tab-tag = Tag
rules-tab-access = Access
rules-tab-disable = Disable
rules-title-timeout = Set a timeout
rules-title-retries = Set retries
rules-title-route = Route calls
rules-title-share = Split traffic
rules-title-weight = Set a weight
rules-title-balance = Choose load balancer
rules-title-tag = Tag instances
rules-title-access = Restrict callers
rules-title-disable = Disable instances
rules-remove-timeout = Remove the timeout that a rule sets
rules-remove-retries = Remove the retries that a rule sets
rules-remove-route = Remove the route of these calls
rules-remove-share = Remove the share, with all weights that rules set
rules-remove-weight = Remove the weights that a rule gives these instances
rules-remove-balance = Remove the load balancer that a rule sets
rules-remove-tag = Remove this tag
rules-remove-access = Remove both lists
rules-remove-disable = Enable these instances again
rules-for-service = Applies to calls to { $name }
rules-for-services = Applies to calls to { $count } services. The options come from the first service.
rules-for-application = Applies to calls to all services of { $name }. The options come from the first service.
rules-field-timeout = Timeout in milliseconds
rules-field-retries = Retries after a failure
rules-field-balance = Load balancer
rules-field-weight = New weight
rules-field-percent = Percentage of calls
rules-field-tag = Tag name
rules-field-allow = Allowed hosts
rules-field-deny = Denied hosts
rules-field-when = Which calls
rules-field-then = Go to
rules-field-where = Instances with a parameter
rules-field-instances = Or individual instances
rules-field-force = If no instance matches
rules-force-keep = Same as the other rules
rules-force-off = Ignore the rule
rules-force-on = Fail the call
rules-own-conditions = Custom conditions
rules-field-own-when = Condition on the call
rules-field-own-then = Condition on the instance
rules-field-revert = Undo automatically
rules-revert-never = Never
rules-revert-in = After { $duration }
rules-choose = Choose…
rules-all-methods = All methods
rules-all-calls = All calls
rules-calls-from = Calls from { $name }
rules-calls-of = Calls to { $name }
rules-group = { $count ->
    [one] { $condition } (1 instance)
   *[other] { $condition } ({ $count } instances)
  }
rules-instance-now = <span class="mono">{ $address }</span> <small>now weight { $weight }, { $share } of the calls</small>
rules-balancer-random = random: weighted random
rules-balancer-roundrobin = roundrobin: weighted round robin
rules-balancer-leastactive = leastactive: fewest active calls
rules-balancer-shortestresponse = shortestresponse: shortest response time
rules-balancer-consistenthash = consistenthash: by the first argument
rules-present-default = Currently: <b>{ $value }</b>, the Dubbo default.
rules-present-consumer = Currently: <b>{ $value }</b>, set by the consumer.
rules-present-provider = Currently: <b>{ $value }</b>, set by the provider.
rules-present-rule = Currently: <b>{ $value }</b>, set by a rule.
rules-present-clause = Currently: { $rule }.
rules-present-none = Currently: no rule of this kind.
rules-effect-hint = Fill in the form to see what changes for each caller.
rules-preview = Preview
rules-publish = Publish
rules-continue = Continue
rules-no-interfaces = Rules apply to Dubbo interfaces, and this namespace has none.
rules-more-services = These are the first 1,000. For another service, add the rule on its page.

## Changes of rules

rules-change-added = “{ $new }”
rules-change-removed = removed “{ $old }”
rules-change-replaced = “{ $new }” instead of “{ $old }”
message-rule-weights-return = The instances return to their own weights. The table cannot show those, because the instances have registered the weights of the rule.

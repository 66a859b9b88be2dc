## Messages of the API

message-unknown-method = No provider has a method <code>{ $method }</code>. They have: { $available }.
message-unknown-rule = There is no rule <code>{ $key }</code> that can be switched.
message-rule-layout = The layout of <code>{ $key }</code> allows no safe change. Edit its text instead.
message-rule-ignored = The rule <code>{ $key }</code> is switched off, or its key is not <code>{ $inner_key }</code>. Switch it on, or edit its text.
message-no-dubbo-interface = Rules apply to Dubbo interfaces only.
message-intent-range = Enter a whole number from { $min } to { $max }.
message-intent-unknown-address = No provider is registered at <code>{ $address }</code>.
message-intent-bad-condition = Write the parameter as <code>NAME=VALUE</code>.
message-intent-no-selection = Select at least one registered instance.
message-intent-all-selected = All instances are selected, so none is left for the other calls.
message-intent-bad-method = This is not the name of a method.
message-intent-no-hosts = Name the hosts that may call, or those that may not.
message-intent-bad-hosts = Write hosts as <code>10.0.0.7</code> or <code>10.0.1.*</code>.
message-intent-no-scope = Choose a service or an application.
message-intent-no-interface = Rules apply to Dubbo interfaces only. A drain works for all services.
message-intent-unknown-application = No process of the application <code>{ $name }</code> is registered in this namespace.
message-intent-only-consumer = <code>{ $name }</code> provides no Dubbo interface. Choose the service that it calls.
message-intent-share-is-fixed = The share holds for the present instances. Set it again after instances have come or gone.
message-intent-warming-up = Some instances are warming up, so their weights are still lower.
message-intent-last-disabled = Running consumers keep the last provider although it is disabled. Use a drain instead.
message-intent-loopback-tag = Dubbo Java cannot match loopback addresses in a tag rule.

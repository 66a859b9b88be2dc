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

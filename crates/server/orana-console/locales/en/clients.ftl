## Messages of the API

message-unknown-client = There is no client <code>{ $name }</code>. It may have disconnected.
message-several-clients = { $count } clients have the address <code>{ $name }</code>.
message-invalid-node-path = A path looks like <code>/dubbo/config</code>.
message-unknown-node = There is no node <code>{ $path }</code>.
message-protected-node = The access list of <code>{ $path }</code> does not let you read it. An administrator can.

## Messages of the API

message-unknown-service = 此命名空间中没有服务 <code>{ $id }</code>。
message-misspelt-service = 此命名空间中没有服务 <code>{ $id }</code>。你是否要找 <code>{ $nearest }</code>？
message-ambiguous-service = <code>{ $id }</code> 对应多个服务，例如 <code>{ $one }</code> 和 <code>{ $other }</code>。

## Messages of the API

message-unknown-service = There is no service <code>{ $id }</code> in this namespace.
message-misspelt-service = There is no service <code>{ $id }</code> in this namespace. Did you mean <code>{ $nearest }</code>?
message-ambiguous-service = <code>{ $id }</code> names several services, such as <code>{ $one }</code> and <code>{ $other }</code>.

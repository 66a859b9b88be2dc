## Messages of the API

message-unknown-client = 没有客户端 <code>{ $name }</code>，它可能已断开连接。
message-several-clients = 有 { $count } 个客户端使用地址 <code>{ $name }</code>。
message-invalid-node-path = 路径的格式应类似 <code>/dubbo/config</code>。
message-unknown-node = 节点 <code>{ $path }</code> 不存在。
message-protected-node = <code>{ $path }</code> 的访问列表不允许你读取，只有管理员可以。

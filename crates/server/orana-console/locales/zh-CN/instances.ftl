## Messages of the API

message-other-drains = 没有摘流 <code>{ $id }</code>。该地址的摘流有：{ $others }。
message-not-drained = <code>{ $address }</code> 未被摘流。
message-drain-addresses = 请选择 1 到 { $limit } 个地址。
message-drain-no-instance = <code>{ $address }</code> 上没有注册的实例。请检查地址，或提前摘流。
message-drain-beyond-patterns = 你的账号只能摘流自己的实例，且须带端口。
message-drain-last-instance = <code>{ $address }</code> 是 { $services } 最后一个可调用的实例。请先启动或上线另一个实例。
message-invalid-address = 请输入主机，或主机和端口，如 <code>10.0.0.5:8080</code>。
message-address-without-port = 请输入主机和端口，如 <code>10.0.0.5:8080</code>。
message-no-such-instance = <code>{ $address }</code> 不是 <code>{ $service }</code> 的实例。
message-invalid-weight = 权重是 0 到 { $limit } 之间的数字。
message-invalid-check-path = 健康检查需要一个路径，如 <code>/health</code>。
message-empty-metadata-key = 元数据的每个值都需要一个键。
message-dubbo-parameters = Dubbo 消费者从提供者和规则中获取权重与参数。请通过添加规则来修改。
message-invalid-instance-name = 该名称由 1 到 { $limit } 个字母、数字或 <code>{ $signs }</code> 中的符号组成。
message-dubbo-registers-itself = <code>{ $service }</code> 是 Dubbo 服务，其提供者会自行注册。
message-instance-exists = <code>{ $address }</code> 已是 <code>{ $service }</code> 的实例。
message-instance-not-removable = 只有它自己的客户端才能移除 <code>{ $address }</code>。请改为摘流或下线。
message-no-such-application = 此处没有注册应用 <code>{ $name }</code> 的进程。
message-arguments-syntax = 参数不是有效的 JSON：{ $error }
message-arguments-no-array = 参数应为 JSON 数组，每个形参对应一个值。
message-no-provider-to-call = <code>{ $service }</code> 没有这样的 Dubbo 提供者。

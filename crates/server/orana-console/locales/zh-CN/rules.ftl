## Messages of the API

message-unknown-method = 没有提供者具有方法 <code>{ $method }</code>。现有方法：{ $available }。
message-unknown-rule = 没有可以开关的规则 <code>{ $key }</code>。
message-rule-layout = <code>{ $key }</code> 的格式无法安全地修改，请直接编辑其文本。
message-rule-ignored = 规则 <code>{ $key }</code> 已关闭，或其 key 不是 <code>{ $inner_key }</code>。请先开启它，或编辑其文本。
message-no-dubbo-interface = 规则仅适用于 Dubbo 接口。
message-intent-range = 请输入 { $min } 到 { $max } 之间的整数。
message-intent-unknown-address = <code>{ $address }</code> 上没有已注册的提供者。
message-intent-bad-condition = 请按 <code>名称=值</code> 的格式填写参数。
message-intent-no-selection = 请至少选择一个已注册的实例。
message-intent-all-selected = 已选择全部实例，其余调用将没有实例可用。
message-intent-bad-method = 这不是有效的方法名。
message-intent-no-hosts = 请填写允许或禁止调用的主机。
message-intent-bad-hosts = 请按 <code>10.0.0.7</code> 或 <code>10.0.1.*</code> 的格式填写主机。
message-intent-no-scope = 请选择一个服务或应用。
message-intent-no-interface = 规则仅适用于 Dubbo 接口。摘流适用于所有服务。
message-intent-unknown-application = 此命名空间中没有应用 <code>{ $name }</code> 的已注册进程。
message-intent-only-consumer = <code>{ $name }</code> 不提供 Dubbo 接口，请选择它所调用的服务。
message-intent-share-is-fixed = 该占比仅针对当前实例。实例增减后请重新设置。
message-intent-warming-up = 部分实例正在预热，其权重暂时较低。
message-intent-last-disabled = 即使最后一个提供者被禁用，运行中的消费者仍会使用它。请改用摘流。
message-intent-loopback-tag = Dubbo Java 无法在标签规则中匹配回环地址。

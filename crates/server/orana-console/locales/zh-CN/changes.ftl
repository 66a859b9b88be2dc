## Messages of the API

message-change-too-large = 此变更的内容过多，请分批进行。
message-rule-not-for-dubbo-2-6 = 此规则包含的地址过多，Dubbo 2.6 不会收到它。
message-change-without-effect = 所有已注册消费者的提供者、权重、超时和重试次数均不变。
message-change-weights-ignored = 部分消费者使用 <code>consistenthash</code>，它会忽略权重。
message-unknown-change = 没有变更 { $id }。
message-undo-without-versions = 此变更没有写入内容，或其版本已不再保留。
message-undo-binary = <code>{ $key }</code> 的上一版本不是 UTF-8 文本，请用 ZooKeeper 客户端重新写入。
message-undo-changed-again = <code>{ $key }</code> 之后又被修改过。请先撤销之后的变更，或直接编辑内容。

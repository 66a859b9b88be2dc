## Messages of the API

message-invalid-syntax = 第 { $line } 行不是有效的 { $syntax }：{ $reason }
message-invalid-text = 第 { $line } 行有错误：{ $reason }
message-syntax-not-checked = 内容过大，未检查语法。
message-unknown-config = 分组 <code>{ $group }</code> 中没有配置 <code>{ $key }</code>。
message-unknown-version = <code>{ $key }</code> 的版本 { $number } 已不再保留。
message-version-without-text = 版本 { $number } 没有内容。
message-version-binary = 版本 { $number } 不是 UTF-8 文本，请用 ZooKeeper 客户端重新写入。
message-config-only-gray = 只有灰度客户端能获取此配置。
message-config-protected = <code>{ $key }</code> 受 ZooKeeper 访问列表保护，只有管理员和持有其密码的 ZooKeeper 客户端可以使用。
message-config-replaced = <code>{ $key }</code> 已被他人修改。
message-config-contested = 其他客户端正在不断修改 <code>{ $key }</code>，请重试。
message-config-too-large = 内容有 { $count } 字节，上限为 10 MB。
message-configs-not-selected = 请选择 1 至 { $count } 个配置。
message-too-many-drafts = { $all } 份草稿中有 { $own } 份属于你，请先发布或丢弃一些。
message-draft-too-large = 草稿最多 { $count } 字节。
message-gray-not-an-address = <code>{ $address }</code> 不是 IP 地址。
message-gray-not-a-label = 标签的格式如 <code>zone=canary</code>。
message-gray-no-audience = 请选择监听者（最多 { $count } 个）或一个标签，二者择一。
message-gray-unmatched = 当前没有 Nacos 监听者匹配 <code>{ $selector }</code>。
message-gray-not-open = <code>{ $key }</code> 没有灰度发布。

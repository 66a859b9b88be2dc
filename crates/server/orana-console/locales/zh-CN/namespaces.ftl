## Errors

message-namespace-id = 命名空间 ID 最多 { $limit } 个字符，只能包含字母、数字、连字符和下划线。
message-namespace-label = 请输入一行文字，最多 { $limit } 个字符。
message-namespace-name-taken = 已有其他命名空间名为 { $name }。
message-namespace-exists = 命名空间 { $namespace } 已存在。
message-namespace-default = 未指定命名空间的客户端都使用 { $namespace }，因此不能删除。
message-namespace-not-empty = 只能删除空的命名空间，而 { $namespace } 还有 { $services } 个服务和 { $configs } 个配置。
message-transfer-too-large = 一次最多传输 { $count } 个配置和 10 MiB 文本。请按分组分批处理。
message-clone-onto-itself = 请选择其他命名空间或其他分组。
message-transfer-aborted = 有 { $count } 个配置已存在且内容不同，因此未写入任何内容。请选择跳过或覆盖。
message-transfer-missing = 分组 { $group } 中没有配置 { $key }。
message-transfer-nothing-selected = { $scope } 中没有配置。
message-transfer-outdated = { $key } 在预览之后被修改过。请重新查看预览。
message-transfer-duplicate = 多个配置将在分组 { $group } 中使用同一名称 { $key }。
message-archive-unreadable = 无法读取该 ZIP 文件（{ $reason }）。
message-archive-metadata = 文件 .metadata.yml 有误（{ $reason }）。
message-archive-empty = 未找到配置。每个配置须为文本文件 GROUP/KEY，分组之外不能再套文件夹。

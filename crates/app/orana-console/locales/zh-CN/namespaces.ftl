## Errors

message-namespace-id = 命名空间 ID 最多 { $limit } 个字符，只能包含字母、数字、连字符和下划线。
message-namespace-label = 请输入一行文字，最多 { $limit } 个字符。
message-namespace-name-taken = 已有其他命名空间名为 { $name }。
message-namespace-stray = { $namespace } 既是命名空间 { $meant } 的名称，又是另一个仅因客户端使用而存在的命名空间的 ID。请写入 { $meant }；如果确实要写入后者，请先重命名 { $meant }。
message-namespace-exists = 命名空间 { $namespace } 已存在。
message-namespace-default = 未指定命名空间的客户端都使用 { $namespace }，因此不能删除。
message-namespace-not-empty = 只能删除空的命名空间，而 { $namespace } 还有 { $services } 个服务和 { $configs } 个配置。
message-namespace-has-drains = { $namespace } 还有 { $drains } 个地址处于摘流状态，请先结束摘流再删除。
message-transfer-too-large = 一次最多传输 { $count } 个配置和 10 MiB 内容。请按分组分批处理。
message-clone-onto-itself = 请选择其他命名空间或其他分组。
message-transfer-aborted = 有 { $count } 个配置已存在且内容不同，因此未写入任何内容。请选择跳过或覆盖。
message-transfer-missing = 分组 { $group } 中没有配置 { $data_id }。
message-transfer-nothing-selected = { $scope } 中没有配置。
message-transfer-outdated = { $data_id } 在预览之后被修改过。请重新查看预览。
message-transfer-duplicate = 多个配置将在分组 { $group } 中使用同一名称 { $data_id }。
message-archive-unreadable = 该文件既不是可读取的 ZIP 文件，也不是包含 config_info 表的 SQL 文件（{ $reason }）。
message-dump-malformed = SQL 文件第 { $line } 行有误：{ $reason }。
message-dump-empty = SQL 文件中没有可导入的配置。文件须包含 MySQL 或 PostgreSQL 中 config_info 表的数据。
message-dump-too-large = SQL 文件不能超过 16 MiB，最多包含 1,000 个命名空间、5,000 个配置和 10 MiB 配置内容。请只导出 config_info、tenant_info 和 config_tags_relation 表，或分批导出。
message-dump-other-namespaces = SQL 文件中没有 { $namespace } 的配置。请切换到 public 以导入整个文件，或切换到以下命名空间之一：{ $namespaces }。
message-archive-metadata = 文件 .metadata.yml 有误（{ $reason }）。
message-archive-empty = 未找到配置。每个配置须为文本文件 GROUP/DATA_ID，分组之外不能再套文件夹。

## Namespaces

namespaces-lead = 名称和颜色给人看，客户端使用 ID。只有空的命名空间才能删除。
namespaces-id = ID
namespaces-id-hint = 客户端在配置中填写此 ID，创建后不可更改。留空则随机生成。
namespaces-description = 描述
namespaces-state = 状态
namespaces-instances = 实例
namespaces-problems = { $count } 个问题
namespaces-healthy = 正常
namespaces-empty = 空
namespaces-new = 新建命名空间
namespaces-new-hint = 其中的服务、配置和规则与其他命名空间相互隔离。
namespaces-create = 创建
namespaces-edit = 编辑 { $namespace }
namespaces-edit-hint = ID { $id } 保持不变，客户端不受影响。
namespaces-save = 保存
namespaces-delete = 删除 { $namespace }
namespaces-delete-hint = 其中没有服务和配置。如果客户端再次使用该 ID，它会重新出现，但不再有名称。

## Import, export and clone

transfer-data-id = Data ID
transfer-group = 分组
transfer-preview = 预览
transfer-skipped = { $count } 个文件不会被处理
transfer-skipped-name = { $path } 的名称不符合 GROUP/DATA_ID 格式，或不能用作文件名。
transfer-skipped-binary = { $path } 是隐藏的二进制文件。
transfer-skipped-empty = { $path } 为空。
transfer-skipped-missing = 元数据中列出了 { $path }，但没有该文件。
transfer-skipped-protected = { $path } 受 ZooKeeper ACL 保护。
transfer-skipped-generated = { $path } 由 Dubbo 应用自行写入。
transfer-skipped-superseded = { $path } 在空 tenant 和 public 下的内容不同，以 public 为准。
import-dump-title = 导入到 SQL 文件中的命名空间
import-title = 导入到 { $namespace }
import-hint = 请选择由 Nacos 或 Orana 导出的 ZIP 文件，或 Nacos 的 MySQL 或 PostgreSQL 导出文件。写入之前会先显示预览。
import-file = ZIP 文件或 SQL 文件
import-directory = 命令行还可以导入目录：
export-title = 从 { $namespace } 导出
export-hint = 该 ZIP 文件可导入 Orana 和 Nacos。其中的密码为明文，不含标签、历史版本和灰度发布。
export-button = 下载 { $count } 个配置
clone-title = 从 { $namespace } 克隆
clone-plan-title = 从 { $from } 克隆到 { $to }
clone-hint = 已选择 { $count } 个配置。类型、描述、应用和标签会一并复制。
clone-hint-all = 将复制所有配置和规则，包括类型、描述、应用和标签。
clone-to = 目标命名空间
clone-keep-group = 保持原分组

## The plan of an import or a clone

plan-summary = 来自 { $source } 的 { $count } 个配置：{ $new } 个新增，{ $changed } 个有变更，{ $same } 个相同。
plan-new-namespaces = 将创建以下命名空间：{ $namespaces }。
plan-valid = 未发现语法错误。
plan-invalid = 其中 { $count } 个有语法错误，会被原样写入。
plan-error-line = 第 { $line } 行有错误
plan-canary-stays = 灰度发布保持不变
plan-status = 状态
plan-status-new = 新增
plan-status-changed = 有变更
plan-status-same = 相同
plan-status-absent = 已移除
plan-difference = 差异
plan-lines = { $count } 行
plan-lines-differ = { $count } 行不同
plan-attributes-differ = 仅属性不同
plan-show-difference = 查看 { $key } 的差异
plan-present = 当前
plan-outcome = 操作
plan-nothing = 无
plan-create = 创建
plan-create-followed = 创建 · { $count } 个监听者
plan-overwrite-followed = 覆盖 · { $count } 个监听者
plan-stops = 导致终止
plan-policy = 如果 Data ID 已存在且内容不同
plan-policy-abort = 终止导入
plan-policy-skip = 跳过
plan-policy-overwrite = 覆盖
plan-policy-hint-abort = 不写入任何内容
plan-policy-hint-skip = 保留当前内容
plan-policy-hint-overwrite = 旧内容保留在历史版本中
plan-aborts = { $count } 个配置内容不同，因此不会写入任何内容。请选择跳过或覆盖。
plan-changes-nothing = 不会有任何变更。
plan-no-client = 不影响任何运行中的客户端。
plan-clients = { $count } 个监听者将收到新内容。
plan-clients-at-least = 至少 { $count } 个监听者将收到新内容。
plan-button-create = 创建 { $count } 个
plan-button-overwrite = 覆盖 { $count } 个
plan-button-both = 创建 { $count } 个，覆盖 { $changed } 个

## Comparison

compare-title = 比较命名空间
compare-button = 比较
compare-heading = { $first } 与 { $second } 的比较
compare-with = 比较对象
compare-headline = { $different } 个不同，{ $single } 个仅存在于一方，{ $same } 个相同。
compare-all-same = 两边的内容完全相同。
compare-nothing = 两个命名空间中都没有可比较的配置。
compare-no-other = 没有其他命名空间。
compare-different = 不同
compare-only = 仅在 { $namespace } 中
compare-secrets-differ = 仅敏感信息不同
compare-show = 查看
compare-clone = 克隆到 { $namespace }…
compare-all = 比较全部

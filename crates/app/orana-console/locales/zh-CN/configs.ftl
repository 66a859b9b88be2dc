## Messages of the API

message-invalid-syntax = 第 { $line } 行不是有效的 { $syntax }：{ $reason }
message-octal-number = 第 { $line } 行的数字以 0 开头，Spring 会按八进制读取。加上引号即可保留原样。
message-invalid-content = 第 { $line } 行有错误：{ $reason }
message-syntax-not-checked = 内容过大，未检查语法。
message-unknown-config = 分组 <code>{ $group }</code> 中没有配置 <code>{ $data_id }</code>。
message-unknown-version = <code>{ $data_id }</code> 的版本 { $number } 已不再保留。
message-version-without-text = 版本 { $number } 没有内容。
message-not-utf8 = <code>{ $key }</code> 不是有效的 UTF-8，Nacos 客户端会认为该配置不存在。如需供其读取，请先转换编码。
message-content-read-only = 配置内容不是 UTF-8 文本，在浏览器中编辑会损坏内容。请使用 <code>orana config edit</code>，它会保留所有字节。
message-config-only-canary = 只有灰度客户端能获取此配置。
message-revision-in-use = { $application } 的实例正在使用元数据版本 { $revision }。删除后，之后启动的消费者将无法调用这些实例。
message-config-protected = <code>{ $key }</code> 受 ZooKeeper ACL 保护，只有管理员和持有其密码的 ZooKeeper 客户端可以使用。
message-config-replaced = <code>{ $key }</code> 已被他人修改。
message-config-contested = 其他客户端正在不断修改 <code>{ $key }</code>，请重试。
message-config-too-large = 内容有 { $count } 字节，上限为 10 MB。
message-configs-not-selected = 请选择 1 至 { $count } 个配置。
message-too-many-drafts = { $all } 份草稿中有 { $own } 份属于你，请先发布或丢弃一些。
message-draft-too-large = 草稿最多 { $count } 字节。
message-canary-not-an-address = <code>{ $address }</code> 不是 IP 地址。
message-canary-not-a-label = 标签的格式如 <code>zone=canary</code>。
message-canary-no-audience = 请选择监听者（最多 { $count } 个）或一个标签，二者择一。
message-canary-unmatched = 当前没有 Nacos 监听者匹配 <code>{ $selector }</code>。
message-canary-outdated = <code>{ $data_id }</code> 在灰度期间又被发布过，请先合并两处变更。
message-config-name-invalid = 名称不能为空，也不能包含斜杠。
message-config-exists = 此分组中已存在 <code>{ $data_id }</code>。

## The list

configs-data-id = Data ID
configs-group = 分组
configs-type = 类型
configs-application = 应用
configs-tag = 标签
configs-tags = 标签
configs-description = 描述
configs-version = 版本
configs-changed = 变更时间
configs-any-group = 分组：全部
configs-any-type = 类型：全部
configs-any-application = 应用：全部
configs-any-tag = 标签：全部
configs-filter = 按 Data ID 或内容筛选
configs-filter-names = 按 Data ID 或分组筛选
configs-headline-behind = { $count } 个监听者尚未获取最新内容。
configs-headline-count = 共 { $count } 个配置。
configs-headline-current = 共 { $count } 个配置，所有监听者已是最新。
configs-headline-canary = 有 { $count } 个灰度发布进行中。
configs-listeners-none = 无
configs-listeners-behind = { $behind } 个落后，{ $count } 个已是最新
configs-listeners-canary = { $canary } 个灰度，{ $count } 个已是最新
configs-listeners-current = { $count } 个已是最新
configs-none = { $namespace } 中还没有配置。可以新建，或从 Nacos 导入。
configs-no-match = { $namespace } 中没有符合筛选条件的配置。
configs-incomplete = 未能搜索全部内容。请选择分组或类型以缩小范围。
configs-your-draft = 你的草稿
configs-new = 新建配置
configs-import = 导入
configs-export = 导出
configs-export-all = 全部导出
configs-clone = 克隆到…
configs-compare = 对比
configs-compare-with = 与 { $namespace } 对比
configs-compare-versions = 对比历史版本
configs-delete = 删除…

## Deleting and restoring

configs-deleted = 已删除
configs-deleted-title = 已删除的配置
configs-deleted-intro = 只要历史中仍保留其版本，就可以恢复。
configs-deleted-none = { $namespace } 中没有找到已删除的配置。
configs-restore = 恢复
configs-canary-history = 灰度发布记录
configs-canary-event = 事件
configs-canary-audience = 客户端
configs-canary-event-started = 已开始
configs-canary-event-updated = 已更新
configs-canary-event-stopped = 已停止
configs-canary-event-promoted = 已全量发布
configs-restored = 已恢复
configs-restore-title = 恢复 { $key } 的版本 { $version }
configs-can-be-restored = 版本 { $version } 是它最后的内容。
configs-delete-title = 删除 { $key }
configs-delete-several = 删除 { $count } 个配置
configs-delete-hint = 之后可以撤销，或在“已删除”中恢复。
configs-delete-listeners = { $count } 个客户端正在监听此配置
configs-delete-effect = 它们将被告知此配置不存在。
configs-delete-type = 输入 <code class="value">{ $key }</code> 以确认
configs-delete-wrong = 名称不符，未删除任何内容。
configs-delete-accept = 有 { $count } 个客户端正在监听，仍要删除。它们将被告知配置不存在。

## One configuration

configs-content = 内容
configs-listeners = 监听者
configs-canary = 灰度发布
configs-history = 历史版本
configs-attributes = 属性
configs-about = 关于此配置
configs-all = 全部
configs-is-deleted = 此配置已删除。
configs-is-new = 分组 { $group } 中的新配置，发布前任何客户端都看不到。
configs-published = 版本 { $version }，由 { $user } 于 { $time } 发布。
configs-published-earlier = 历史中没有此版本。
configs-nobody-listens = 没有客户端监听。
configs-some-behind = { $all } 个监听者中有 { $count } 个尚未获取。
configs-some-canary = { $all } 个监听者中有 { $count } 个使用灰度内容。
configs-all-have-it = { $count } 个监听者均已获取。
configs-version-number = 版本 { $version }
configs-read-only = 只读
configs-show-secrets = 显示敏感值
configs-hide-secrets = 隐藏敏感值
configs-text-of = { $key } 的内容
configs-valid = 有效的 { $syntax }
configs-try = 预览变更

## Listeners

configs-reported-address = 上报地址
configs-through = 经由 { $address }
configs-has = 当前持有
configs-connection = 连接
configs-labels = 客户端标签
configs-sdk = SDK
configs-long-poll = 长轮询
configs-grpc = gRPC
configs-has-older = 落后
configs-has-tag = tag { $tag } 的内容
configs-has-nothing = 无内容
configs-has-present = 已是最新
configs-no-listeners = 没有客户端监听命名空间 <code>{ $namespace }</code>、分组 <code>{ $group }</code> 中的 <code>{ $key }</code>。客户端的这三项设置必须完全一致。

## History

configs-change = 变更
configs-live = 生效中
configs-first-version = 首个版本
configs-rolled-back = 已回滚：{ $values }
configs-no-versions = 历史中没有此配置的版本。
configs-roll-back = 回滚
configs-roll-back-to-this = 回滚到此版本
configs-roll-back-title = 将 { $key } 回滚到版本 { $version }
configs-what-changed = 版本 { $version } 的变更
configs-from-to = 从版本 { $old } 到版本 { $new }
configs-compare-live = 与当前版本对比
configs-open-in-editor = 在编辑器中打开
configs-older-version = 起始版本
configs-newer-version = 目标版本

## The editor

configs-new-title = 新建配置
configs-new-hint = 客户端通过 Data ID 和分组获取配置。
configs-to-editor = 编写内容
configs-open-draft = 打开你的草稿
configs-is-editing = { $user } 正在编辑
configs-draft-saved = 草稿，保存于 { $time }
configs-no-draft = 编辑中
configs-draft-unsaved = 未保存为草稿。{ $reason }
configs-save-draft = 保存草稿
configs-discard = 丢弃草稿
configs-review = 确认并发布
configs-review-canary = 确认灰度内容
configs-preview = 预览
configs-key-leave = <kbd>Esc</kbd> <kbd>Tab</kbd> 离开编辑区
configs-key-review = <kbd>Ctrl Enter</kbd> 确认

## Publishing and merging

configs-publish = 发布
configs-publish-to = 发布到 { $count } 个客户端
configs-publish-title = 发布 { $key } 到
configs-review-hint = 分组 { $group } · 之后可以撤销
configs-check-valid = 内容是有效的 { $syntax }
configs-check-newest = 版本 { $version } 仍是最新版本
configs-check-no-canary = 没有进行中的灰度发布
configs-check-is-canary = 灰度发布将结束，灰度客户端已持有此内容
configs-check-attribute = { $name }将设为“{ $value }”
configs-check-cleared = { $name }将被清空
configs-revert-after = 自动撤销
configs-revert-never = 从不
configs-revert-5m = 5 分钟后
configs-revert-30m = 30 分钟后
configs-revert-2h = 2 小时后
configs-revert-24h = 24 小时后
configs-published-meanwhile = { $user } 在此期间发布了版本 { $version }
configs-deleted-meanwhile = 此配置在此期间已被删除
configs-merged = 你的修改已合并到最新状态。发布前请再次检查差异。
configs-edit-merged = 编辑合并后的内容
configs-merge-title = 合并 { $key }
configs-merge = 合并并确认
configs-conflicts = 你们修改了相同的 { $count } 处内容，双方的其他修改都会保留。
configs-conflict-at = 第 { $line } 行保留哪一方？
configs-side-draft = <b>你的草稿</b>
configs-keep-published = 已发布的内容
configs-keep-edited = 我的内容
configs-keep-both = 两者都保留，我的在后

## Canary releases

configs-canary-text = 灰度内容
configs-side-canary = <b>灰度内容</b>
configs-canary-show = 查看
configs-canary-open-for = 已进行 { $duration }
configs-canary-none = 暂无灰度。可先让少数监听者试用草稿，再全量发布。
configs-canary-closed = 当前没有进行中的发布
configs-canary-how = 请先编写草稿，然后在确认页选择自动分批发布，或在此选择由哪些 Nacos 客户端接收。后者在 Nacos 中称为灰度发布或 Beta 发布。
configs-canary-write = 编写草稿
configs-canary-instead = 改为灰度发布
configs-canary-state = { $all } 个客户端中有 { $count } 个持有灰度内容
configs-canary-started = 已进行 { $duration }。
configs-canary-started-by = 由 { $user } 发起，已进行 { $duration }。
configs-canary-for-label = 面向标签 <code>{ $label }</code>。
configs-canary-who = 哪些监听者接收你的草稿？
configs-canary-who-has = 哪些监听者接收灰度内容？
configs-canary-by = 监听者的选择方式
configs-canary-by-address = 按地址
configs-canary-by-label = 按标签
configs-canary-other-addresses = 其他地址
configs-canary-label = 标签
configs-canary-label-hint = 客户端通过 <code>-Dnacos.app.conn.labels=zone=canary</code> 设置
configs-canary-label-count = { $count } 个监听者
configs-canary-no-listeners = 当前没有 Nacos 客户端监听。只有 Nacos 客户端能接收灰度发布。
configs-canary-apply = 应用选择
configs-canary-start = 开始灰度发布
configs-canary-change = 更新灰度发布
configs-canary-edit = 编辑灰度内容
configs-canary-publish = 确认并全量发布
configs-canary-stop = 中止灰度发布
configs-canary-title = 灰度发布 { $key }
configs-canary-hint = 其他客户端使用当前生效的版本。
configs-canary-accept-nobody = 没有运行中的客户端会收到，仍要继续。之后启动的客户端将会收到。
configs-canary-stop-title = 停止 { $key } 的灰度
configs-canary-stop-hint = 灰度客户端将重新获取当前版本，灰度内容不会保留。

## Findings of a write

message-ends-canary-release = 这会结束 <code>{ $data_id }</code> 的灰度发布，撤销也无法恢复。
message-canary-release-stays = <code>{ $data_id }</code> 的灰度发布仍会保留，灰度客户端不会收到此变更。
message-adds-mask = <code>{ $key }</code> 的第 { $line } 行是只读用户看到的掩码，而不是真实的密钥。客户端会收到该掩码。
message-doubtful-syntax = 第 { $line } 行可能不是有效的 { $syntax }：{ $reason }
configs-listeners-incomplete = 集群中有节点未响应，监听者列表不完整。

## Messages of the API

message-change-too-large = 此变更的内容过多，请分批进行。
message-rule-not-for-dubbo-2-6 = 此规则包含的地址过多，Dubbo 2.6 不会收到它。
message-change-without-effect = 所有已注册消费者的提供者、权重、超时和重试次数均不变。
message-change-weights-ignored = 部分消费者使用 <code>consistenthash</code>，它会忽略权重。
message-unknown-change = 没有变更 { $id }。
message-undo-without-versions = 此变更没有写入内容，或其版本已不再保留。
message-rule-not-utf8 = <code>{ $data_id }</code> 不是有效的 UTF-8，无法自动修改。请使用 <code>orana rule edit</code>。
message-undo-changed-again = <code>{ $data_id }</code> 之后又被修改过。请先撤销之后的变更，或直接编辑内容。

## Differences

changes-diff = 差异
changes-diff-none = 内容相同。
changes-diff-unchanged = { $count } 行未变
changes-diff-hidden = 另有 { $count } 行未显示
changes-before = <b>变更前</b>
changes-after = <b>变更后</b>
changes-side-missing = <b>当前</b> · 不存在
changes-side-live = <b>版本 { $version }</b> · 当前生效
changes-side-next = <b>版本 { $version }</b> · 变更后
changes-side-deleted = <b>已删除</b> · 变更后

## The review of a change

changes-nothing = 没有任何变化：内容和属性均与当前相同。
changes-hidden-writes = 另有 { $count } 个配置未显示，也未计入。
changes-no-receivers = 没有运行中的客户端会收到此变更
changes-receivers = { $count } 个客户端将收到此变更
changes-more = 另有 { $count } 个
changes-checks = 检查
changes-accept-not-utf8 = 即使 Nacos 客户端无法读取，仍然发布
changes-accept-revision-in-use = 即使仍有实例使用该元数据版本，仍然删除
changes-accept-invalid = 内容无效，仍要发布。客户端可能无法读取。
changes-undo-title = 撤销 { $namespaces } 中的变更

## After a change

changes-notice-done = 变更已完成
changes-notice-replaced = 此变更之后已有新的变更
changes-notice-unheard = 版本 { $version } 已生效，暂无客户端监听
changes-notice-version = { $count } 个客户端中有 { $reached } 个已获取版本 { $version }
changes-notice-reached = { $count } 个监听者中有 { $reached } 个已收到此变更
changes-revert-at = 服务器将在 { $time } 自动撤销此变更。

## The log

changes-intro = 谁通过哪种协议改了什么，以及哪些请求被拒绝。
changes-export = 导出为 CSV
changes-filter = 按用户、名称或变更的行筛选
changes-everywhere = 所有命名空间及服务器
changes-period = 时间范围
changes-period-all = 全部时间
changes-period-1h = 最近 1 小时
changes-period-24h = 最近 24 小时
changes-period-7d = 最近 7 天
changes-period-30d = 最近 30 天
changes-none = 没有符合筛选条件的变更。
changes-older = 更早的变更
changes-one = 变更
changes-time = 时间
changes-from = 来源
changes-versions-gone = 历史中已不再保留此变更的全部版本。

## Changed values

changes-with-values = { $sentence }：{ $values }
changes-added = 新增 <code>{ $new }</code>
changes-removed = 移除 <code>{ $old }</code>
changes-secret = <code>{ $name }</code> 已修改（值已隐藏）
changes-value = <code>{ $name }</code> { $old } → { $new }
changes-lines = <code>{ $old }</code> → <code>{ $new }</code>
changes-configs = <a href="{ $link }">{ $count } 个配置</a>
changes-instance = { $service } 的 { $address }

## One sentence for each action of the audit log

changes-rejected = <b>{ $user }</b> 的请求被拒绝：<code>{ $action } { $subject }</code>
changes-rejected-login = <b>{ $user }</b> 以 { $subject } 登录失败
changes-did-other = <b>{ $user }</b> 执行了 <code>{ $action } { $subject }</code>
changes-did-write = <b>{ $user }</b> 发布了 { $subject }
changes-did-delete = <b>{ $user }</b> 删除了 { $subject }
changes-did-undo = <b>{ $user }</b> 撤销了 { $subject } 的一次变更
changes-did-revert = <b>{ $user }</b> 结束了 { $subject } 的临时变更
changes-revert-failed = <b>{ $user }</b> 未能自动撤销临时变更 { $subject }
changes-did-roll-back = <b>{ $user }</b> 回滚了 { $subject }
changes-did-restore = <b>{ $user }</b> 恢复了 { $subject }
changes-did-import = <b>{ $user }</b> 导入了 { $subject }
changes-did-clone = <b>{ $user }</b> 克隆了 { $subject }
changes-did-weight = <b>{ $user }</b> 修改了 { $subject } 的权重
changes-did-share = <b>{ $user }</b> 修改了 { $subject } 的流量占比
changes-did-balance = <b>{ $user }</b> 修改了 { $subject } 的负载均衡
changes-did-timeout = <b>{ $user }</b> 修改了 { $subject } 的超时
changes-did-retries = <b>{ $user }</b> 修改了 { $subject } 的重试次数
changes-did-disable = <b>{ $user }</b> 修改了 { $subject } 被禁用的实例
changes-did-access = <b>{ $user }</b> 修改了 { $subject } 的访问名单
changes-did-tag = <b>{ $user }</b> 修改了 { $subject } 的实例标签
changes-did-route = <b>{ $user }</b> 修改了 { $subject } 的路由
changes-did-drain = <b>{ $user }</b> 对 { $subject } 摘流
changes-did-end-drain = <b>{ $user }</b> 结束了 { $subject } 的摘流
changes-did-disable-instance = <b>{ $user }</b> 下线了 { $subject }
changes-did-enable-instance = <b>{ $user }</b> 上线了 { $subject }
changes-did-change-instance = <b>{ $user }</b> 编辑了 { $subject }
changes-did-add-instance = <b>{ $user }</b> 添加了持久化实例 { $subject }
changes-did-remove-instance = <b>{ $user }</b> 移除了持久化实例 { $subject }
changes-did-change-service = <b>{ $user }</b> 修改了 { $subject } 的设置
changes-did-remove-service = <b>{ $user }</b> 移除了服务 { $subject }
changes-did-call = <b>{ $user }</b> 在 { $address } 上调用了 { $subject } 的 <code>{ $method }</code>
changes-did-release-suspects = <b>{ $user }</b> 释放了 { $subject } 的可疑提供者
changes-did-release-all-suspects = <b>{ $user }</b> 释放了所有服务的可疑提供者
changes-did-create-namespace = <b>{ $user }</b> 创建了命名空间 { $subject }
changes-did-change-namespace = <b>{ $user }</b> 编辑了命名空间 { $subject }
changes-did-delete-namespace = <b>{ $user }</b> 删除了命名空间 { $subject }
changes-did-log-in = <b>{ $user }</b> 已登录
changes-did-change-password = <b>{ $user }</b> 修改了自己的密码
changes-did-set-up = <b>{ $user }</b> 创建了首个管理员 { $subject }
changes-did-add-user = <b>{ $user }</b> 添加了用户 { $subject }
changes-did-change-user = <b>{ $user }</b> 修改了用户 { $subject }
changes-did-remove-user = <b>{ $user }</b> 移除了用户 { $subject }
changes-did-add-token = <b>{ $user }</b> 为 { $subject } 生成了第二个令牌
changes-did-remove-token = <b>{ $user }</b> 吊销了 { $subject } 的一个令牌
changes-did-add-service-account = <b>{ $user }</b> 创建了服务账号 { $subject }
changes-did-change-service-account = <b>{ $user }</b> 修改了服务账号 { $subject }
changes-did-remove-service-account = <b>{ $user }</b> 删除了服务账号 { $subject }
changes-did-add-rule-url = <b>{ $user }</b> 为 { $subject } 添加了规则 <code>{ $value }</code>
changes-did-remove-rule-url = <b>{ $user }</b> 删除了 { $subject } 的规则 <code>{ $value }</code>
changes-did-add-mapping = <b>{ $user }</b> 把 { $subject } 映射到了应用 <code>{ $value }</code>
changes-did-remove-mapping = <b>{ $user }</b> 从 { $subject } 的映射中移除了应用 <code>{ $value }</code>
changes-did-change-routing = <b>{ $user }</b> 对 { $subject } 的规则 URL 和映射做了 { $changes } 处变更
changes-did-add-group = <b>{ $user }</b> 创建了用户组 { $subject }
changes-did-change-group = <b>{ $user }</b> 修改了用户组 { $subject }
changes-did-remove-group = <b>{ $user }</b> 删除了用户组 { $subject }
changes-did-set-acl = <b>{ $user }</b> 设置了 <code>{ $subject }</code> 的 ACL
changes-did-back-up = <b>{ $user }</b> 创建了备份
changes-did-export = <b>{ $user }</b> 导出了配置
changes-id = ID
changes-did-enable-rule = <b>{ $user }</b> 启用了 { $subject }
changes-did-disable-rule = <b>{ $user }</b> 停用了 { $subject }
changes-did-create-config = <b>{ $user }</b> 创建了 { $subject }
message-undo-already-undone = 此变更已被撤销。
changes-unknown-receivers = 无法确定哪些客户端会收到
changes-did-import-stats = <b>{ $user }</b> 从 <code>{ $subject }</code> 导入了序号计数、版本号和时间
changes-did-add-site = <b>{ $user }</b> 让本站点跟随 { $subject }
changes-did-change-site = <b>{ $user }</b> 修改了与站点 { $subject } 的连接
changes-did-remove-site = <b>{ $user }</b> 移除了与站点 { $subject } 的连接
changes-did-copy-metadata = <b>{ $user }</b> 从其他站点复制了 { $subject }
changes-did-forget-follower = <b>{ $user }</b> 让摘流不再等待站点 { $subject }

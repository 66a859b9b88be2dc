## Messages of the API

message-other-drains = 没有摘流 <code>{ $id }</code>。该地址的摘流有：{ $others }。
message-not-drained = <code>{ $address }</code> 未被摘流。
message-drain-addresses = 请选择 1 到 { $limit } 个地址。
message-drain-no-instance = <code>{ $address }</code> 上没有注册的实例。请检查地址，或提前摘流。
message-drain-beyond-scopes = 你的账号只能摘流自己的实例，且须带端口。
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
message-last-instance-unconfirmed = 消费者将没有可用的提供者。请勾选警告后继续。
message-invalid-attachments = 每行填写一个附件，格式为 <code>key=value</code>。

## An instance

instances-state = 状态
instances-state-up = 可用
instances-state-starting = 启动中
instances-state-unhealthy = 不健康
instances-state-disabled = 已下线
instances-state-drained = 已摘流
instances-state-draining = 摘流中
instances-state-suspect = 心跳超时
instances-state-registered = 已注册
instances-state-gone = 未注册
instances-gone = 它目前不是 { $service } 的实例。重新注册后，本页会自动显示。
instances-of-application = { $application } 的实例，位于主机 { $host }，提供 { $service }。
instances-of-service = { $group } 中 { $service } 的实例，位于主机 { $host }。
instances-everything = 该地址上的全部内容
instances-own-status = 自身状态
instances-status-up = 正常
instances-status-on = 已注册，未下线
instances-status-off = 已注册，但不接收调用
instances-status-enabled-healthy = 已上线，健康
instances-status-enabled-unhealthy = 已上线，不健康
instances-status-disabled-healthy = 已下线，健康
instances-status-disabled-unhealthy = 已下线，不健康
instances-status-of-nacos = Nacos 中的状态
instances-status-of-eureka = Eureka 中的状态
instances-heartbeat = 最近心跳
instances-ago = { $duration }前
instances-heartbeat-elsewhere = 在其他节点上
instances-expires = { $duration }内无心跳则过期
instances-registration = 注册方式
instances-ephemeral-via = 临时实例，经 { $protocol }
instances-persistent-via = 持久化实例，经 { $protocol }
instances-stays = 删除前一直保留
instances-clients-of-host = <a href="{ $link }">该主机上的客户端</a>
instances-effective-weight = 实际权重
instances-weight-registered = 注册时为 { $weight }
instances-weight-set = 已设为 { $set }，注册时为 { $weight }
instances-running-for = 运行时长
instances-registered-for = 注册时长
instances-revision = 版本 { $revision }
instances-release = Dubbo { $release }
instances-in-cluster = Nacos 集群 { $cluster }
instances-in-zone = 可用区 { $zone }
instances-tls-port = TLS 端口 { $port }
instances-metadata = 元数据
instances-no-metadata = 该实例没有元数据。
instances-key = 键
instances-value = 值
instances-override = 覆盖
instances-overridden = 由运维人员设置，原为 { $value }
instances-added-by-operator = 由运维人员设置
instances-timeline = 时间线
instances-saved = 已保存。{ $count } 个消费者中有 { $current } 个已获得新列表
instances-saved-alone = 已保存。没有消费者订阅该服务
instances-show-rules = 查看规则

## Why an instance is not up, and what that means for its consumers

instances-cause-not-ready = 其客户端报告正在启动
instances-effect-not-ready = 报告就绪后，消费者即可获得它。
instances-cause-warming-up = 正在预热
instances-effect-warming-up = Dubbo 消费者会逐步增加发往新进程的调用。
instances-cause-self-preservation = 其心跳已超时，许多其他实例也是如此
instances-effect-self-preservation = 自我保护使它仍保留在列表中，因为更可能是网络故障，而非这些进程同时故障。
instances-cause-disconnected = 其客户端已断开连接
instances-effect-disconnected = 其他实例太少，因此它仍保留在列表中。
instances-provisional = 暂存
instances-provisional-cause = 该实例注册在失去多数派的节点上
instances-provisional-effect = 仅本节点及与其连通的节点上的 Nacos、Eureka 和 HTTP 客户端能发现它。多数派恢复后，它会自动转为正式实例。
instances-cause-hidden = 其客户端已断开连接
instances-effect-hidden = 客户端恢复连接后，消费者会重新获得它。
instances-cause-reported-unhealthy = 其客户端报告自身不可用
instances-effect-reported-unhealthy = 消费者不会调用它。应用的健康检查端点应能说明原因。
instances-cause-missed-heartbeats = 其心跳已停止
instances-effect-missed-heartbeats = Nacos 客户端不再调用它。心跳若不恢复，它将过期。
instances-cause-failed-check = 未通过健康检查：{ $check }
instances-effect-failed-check = 重新通过检查前，消费者不会调用它。
instances-cause-disabled-by-client = 其客户端将它注册为下线状态
instances-effect-disabled-by-client = 消费者不会调用它。
instances-cause-zero-weight = 它的权重为 0
instances-effect-zero-weight = 调高权重前，消费者不会调用它，除非所有 Dubbo 提供者 URL 中的权重都为 0。
instances-cause-disabled-by-operator = { $name } 于 { $time } 将其下线
instances-effect-disabled-by-operator = 重新上线前，消费者不会调用它。
instances-cause-disabled-by-rule = 某条规则禁用了它
instances-effect-disabled-by-rule = 它在消费者的列表中，但不会被调用。

## Changes of an instance

instances-edit = 编辑权重和元数据
instances-change-weight = 修改权重
instances-edit-title = 编辑 { $address }
instances-edit-subtitle = 你设置的值会覆盖注册值；实例消失一分钟后失效。
instances-weight = 权重
instances-weight-hint = 当前为 { $weight }，默认权重为 100。
instances-weight-hint-nacos = 当前为 { $weight }，Nacos 的默认权重为 1。
instances-share = 调用占比（调用方按权重负载均衡时）
instances-what-changes = 变更项
instances-before = 变更前
instances-after = 变更后
instances-not-set = 未设置
instances-key-number = 键 { $count }
instances-value-number = 值 { $count }
instances-value-of = { $key } 的值
instances-remove-key = 移除 { $key }
instances-restore-key = 恢复 { $key } 的注册值
instances-add-key = 添加键
instances-reset = 重置为注册值
instances-preview = 预览
instances-save = 保存
instances-enable = 上线
instances-enable-title = 上线 { $address }
instances-enable-subtitle = 只要它健康且未被摘流，消费者就会重新调用它。
instances-disable = 下线
instances-disable-title = 下线 { $address }
instances-disable-subtitle = 该服务的消费者将不再调用它。若要确认何时可以停止进程，请改用摘流。
instances-remaining = { $service } 的可用实例：{ $before } → <b>{ $after }</b>
instances-accept-last = 我已知晓消费者将没有可用的提供者
instances-delete-menu = 删除…
instances-delete-title = 删除 { $address }
instances-delete-subtitle = 它将从所有列表中移除。无法撤销，但可以重新添加。
instances-check = 健康检查
instances-change-check = 修改健康检查
instances-check-title = { $address } 的健康检查
instances-check-subtitle = 当前：{ $check }。保存后将清除上次结果并重新检查。
instances-check-tcp = TCP
instances-check-tcp-hint = 其端口须能建立连接
instances-check-http-of = HTTP GET { $path }
instances-check-http-hint = 某个路径须返回状态码 200
instances-check-none = 不检查
instances-check-never = Orana 不检测它是否可用
instances-check-interval = 健康时每 5 秒一次
instances-check-path = 路径
instances-new-title = 添加实例
instances-new-title-of = 为 { $service } 添加实例
instances-new-subtitle = 持久化实例不需要客户端，删除前一直保留。消费者会立即获得它。
instances-service = 服务
instances-group = 分组
instances-address = 地址
instances-cluster = Nacos 集群
instances-add = 添加实例

## The test call

calls-title = 测试调用
calls-introduction = 调用 { $namespace } 中 { $service } 的方法。
calls-method = 方法
calls-methods = 方法
calls-no-methods = 没有提供者发布其方法。
calls-types = 参数类型
calls-arguments = 参数
calls-arguments-hint = JSON 数组，每个形参对应一个值。
calls-attachments = 附件
calls-attachments-hint = 每行一个，格式为 key=value。
calls-instance = 实例
calls-any-instance = 任一列表中的实例
calls-timeout = 超时
calls-call = 调用
calls-warning = 这是真实调用：可能修改数据，并会记入审计日志。
calls-needs-operator = 只有运维人员可以发起测试调用。
calls-answered = { $provider } 已响应，耗时 { $time }
calls-failed = 调用 { $provider } 失败，耗时 { $time }
calls-response-attachments = 响应附件

## An address

addresses-summary = 所有命名空间中共有 { $count } 条注册。
addresses-nothing = 目前所有命名空间中都没有此处的注册。
addresses-whole-host = 查看整台主机
addresses-departure = 最后一个事件（{ $time }）：{ $event }
addresses-registrations = 注册
addresses-side = 角色
addresses-side-provider = 提供者
addresses-side-consumer = 消费者
addresses-via = 注册途径
addresses-expires-in = 剩余 { $duration }

## Drains

drains-drain = 摘流
drains-bring-back = 恢复流量
drains-title = 摘流 { $address }
drains-title-many = 摘流 { $count } 个地址
drains-subtitle = 消费者将停止发送调用。随后该地址的页面会显示何时可以停止进程。
drains-serving = 可用实例
drains-no-provider = 消费者将没有提供者
drains-further-services = 另有 { $count } 个服务
drains-vacant = { $addresses } 上没有注册的实例。
drains-in-advance = 提前摘流：隐藏之后在此注册的实例
drains-elsewhere = 它在 { $namespaces } 中仍在接收调用。停止前请在那里也摘流。
drains-where = 范围
drains-here = 仅 { $namespace }
drains-here-hint = 不影响其他命名空间
drains-everywhere = 所有命名空间
drains-everywhere-hint = 适用于多个命名空间共用的主机
drains-for = 结束时机
drains-for-hand = 手动恢复时
drains-for-exit = 新进程注册时
drains-for-30m = 30 分钟后
drains-for-2h = 2 小时后
drains-for-24h = 24 小时后
drains-not-yet = 暂时不要停止
drains-stop-now = 现在可以停止
drains-only-here = 此处已摘流，但仍在使用
drains-scope-one = { $namespace } 中的 { $address }
drains-scope-all = 所有命名空间中的 { $address }
drains-step-notifying = 消费者已获得新列表
drains-step-applying = 消费者应用新列表
drains-step-safe = 可安全停止
drains-step-quiet = 本命名空间已无调用
drains-notified = { $notified } / { $count }
drains-applying-later = 等待全部获得后
drains-applying-now = 等待缓存过期、进行中的调用结束
drains-applying-over = 已留足时间
drains-safe-later = 尚未
drains-safe-in = 约 { $duration }后
drains-safe-since = 自 { $time } 起
drains-consumer = { $name }（{ $protocol }）
drains-waiting-for = 以下消费者仍持有旧列表：{ $consumers }
drains-unverified = 未经验证：部分消费者可能仍在调用
drains-safe-unverified = 无法确认
drains-missing-clients = 正在等待 { $members } 的客户端重新连接或再次轮询。
drains-follower-unverified = 站点 { $site } 有节点无响应，其客户端未计入。
drains-unresponsive-members = { $members } 无响应，其客户端未计入。
drains-started = { $name } 于 { $time } 发起
drains-started-because = { $name } 于 { $time } 发起：“{ $reason }”
drains-last-minute = 最近上报的一分钟内有 { $count } 次调用
drains-ends-at = 将于 { $time } 结束
drains-ends-with-process = 新进程在该地址注册时结束
drains-ends-by-hand = 持续到有人恢复流量为止
drains-end-title = 恢复 { $address } 的流量
drains-end-title-many = 恢复 { $count } 个地址的流量
drains-end-effect = 消费者将重新获得这些地址上的健康实例，并立即向其发送调用。
drains-none = 这些地址均未被摘流。

## The event log

events-title = 事件
events-empty = 暂无事件。
events-earlier = 更早的事件
events-of-provider = { $address }，{ $namespace } 中 { $service } 的提供者
events-of-consumer = { $address }，{ $namespace } 中 { $service } 的消费者
events-by = 来自 { $name }。
events-by-via = 来自 { $name }，经 { $protocol }。
events-origin-provisional = { $event }（暂存）
events-origin-other-site = { $event }（其他站点）
events-why-not-heard = 该节点失去多数派，且未收到其客户端的心跳；客户端可能在其他节点上续约。
events-why-copy-listed = 它运行在其他站点，现已进入本站点的列表。
events-why-copy-unlisted = 它属于其他站点，现已离开本站点的列表。
events-kind-registered = 已注册
events-why-registered = {""}
events-kind-changed = 已变更
events-why-changed = 其状态、权重或元数据发生了变化。
events-kind-removed = 已注销
events-why-removed = 客户端或运维人员移除了它。
events-kind-closed = 会话已关闭
events-why-closed = 其客户端关闭了会话或连接。
events-kind-expired = 租约过期
events-why-expired = 心跳停止：进程已退出、卡住或网络中断。
events-kind-self-preservation = 因自我保护而保留
events-why-self-preservation = 大量客户端同时心跳超时，因此它仍保留在列表中。
events-kind-missed-heartbeats = 心跳超时
events-why-missed-heartbeats = Nacos 客户端会将其视为不健康。
events-kind-renewed = 心跳恢复
events-why-renewed = 其客户端恢复了心跳。
events-kind-drained = 开始摘流
events-why-drained = 它已从消费者的列表中移除。
events-kind-restored = 已恢复流量
events-why-restored = 摘流已结束。
events-kind-disconnected = 连接断开
events-why-disconnected = 其客户端没有重新连接。
events-kind-hidden = 已隐藏
events-why-hidden = 客户端恢复前，它不在列表中。

## Applications

applications-application = 应用
applications-summary = 共 { $count } 个应用。
applications-releases = Dubbo 版本：{ $releases }。
applications-filter = 按名称或 Dubbo 版本筛选
applications-none = { $namespace } 中没有注册的应用。
applications-no-match = { $namespace } 中没有与“{ $words }”匹配的应用。
applications-dubbo = Dubbo 版本
applications-revision = 版本
applications-instances = 实例
applications-provides = 提供的服务
applications-calls = 调用的服务
applications-introduction = { $count } 个实例，提供 { $provided } 个服务，调用 { $called } 个服务。
applications-callers = 调用方
applications-callees = 被调用方
applications-no-callers = 没有已知的应用调用它。
applications-no-callees = 它没有调用已知的应用。
applications-unnamed = 未命名
applications-only-subscribes = 它订阅了服务，但没有注册实例。
applications-all-services = 在列表中查看
applications-rule-template-timeout = 设置超时
applications-rule-template-weight = 设置权重
applications-rule-template-share = 分配流量
applications-rule-template-route = 路由调用
applications-rule-template-disable = 用规则禁用
applications-rule-template-tag = 设置标签
instances-weight-and-share = { $weight } <span class="muted">· 流量占比 { $share }</span>
instances-weight-by-rule = { $weight } <span class="muted">由规则设置 · { $share }</span>
instances-compare = 与其他实例对比
instances-since = 自 { $time } 起。
message-drain-outlives-process = 摘流专用角色发起的摘流必须随进程退出而结束。

## Drains across sites

message-site-not-drained = 本站点未被摘流。
message-drain-site-last-instance = 没有其他站点能接管 { $services }。请先在本站点跟随的站点上启动它们。
message-drain-other-site = 此服务器属于站点 { $own }。要摘流 { $name }，请打开该站点的控制台。
message-drain-unnamed-site = 此服务器不属于任何站点。请使用 <code>--site NAME</code> 启动各节点。
message-no-follower = 没有名为 { $name } 的站点跟随本站点。
drains-whole-site = 整个站点
drains-whole-site-link = <a href="{ $link }">整个站点</a>
drains-site-button = 摘流本站点
drains-site-page = 整个站点的摘流
drains-site-title = 摘流站点 { $site }
drains-site-subtitle = 本站点所有命名空间的实例都将从列表中移除，调用转到其他站点。
drains-site-effect = 本站点的实例都不在列表中，新注册的实例也一样。
drains-site-ends-by-hand = 持续到有人恢复站点流量为止
drains-scope-site = 站点 { $site } 的所有实例
drains-stop-site-now = 现在可以停止这些实例
drains-step-quiet-site = 本站点已无调用
drains-taken-over = 由 { $sites } 接管
drains-remote-address = 该实例属于站点 { $site }，仅在本站点被隐藏。停止前请在其所属站点摘流。
drains-remote-consumer = { $name }（{ $protocol }，站点 { $site }）
drains-follower-notified = 站点 { $site }：{ $notified } / { $count } 个消费者已获得新列表
drains-follower-unresponsive = 站点 { $site } 无响应，其副本可能保留到 { $time }。如果该站点已下线，请运行 <code>orana site forget { $site }</code>。
drains-follower-expired = 站点 { $site } 未确认此次摘流，但其副本应已过期。
drains-follower-emptied = 站点 { $site } 已没有 { $services } 的实例。

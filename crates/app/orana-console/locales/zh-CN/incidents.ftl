## Names that do not resolve

message-near-namespace = 客户端在命名空间 <code>{ $requested }</code> 中请求 <code>{ $name }</code>，但它位于 <code>{ $actual }</code>。请检查两端的命名空间 ID。
message-near-cluster = 客户端在集群 <code>{ $requested }</code> 中请求 <code>{ $name }</code>，但只有 <code>{ $actual }</code> 中有可用实例。请检查两端的集群名称。
message-near-group = 客户端在分组 <code>{ $requested }</code> 中请求 <code>{ $name }</code>，但它位于 <code>{ $actual }</code>。请检查两端的分组。
message-near-version = 客户端请求 <code>{ $name }</code> 的版本 <code>{ $requested }</code>，但提供的版本是 <code>{ $actual }</code>。请检查两端的 <code>version</code>。
message-near-dubbo-group = 客户端请求 <code>{ $name }</code> 的 Dubbo 分组 <code>{ $requested }</code>，但提供的分组是 <code>{ $actual }</code>。请检查两端的 <code>group</code>。
message-near-extension = <code>{ $requested }</code> 不存在，但存在 <code>{ $actual }</code>。请检查客户端配置的文件扩展名。
message-near-name = 客户端请求的是 <code>{ $requested }</code>，但实际名称是 <code>{ $actual }</code>。请检查拼写、包名或 profile。
message-near-register-mode = <code>{ $actual }</code> 只做了应用级注册，Dubbo 2 消费者无法由此发现 <code>{ $name }</code>。请在提供者上设置 <code>register-mode=all</code>。
message-near-no-mapping = 没有指向 Dubbo 3 应用 <code>{ $actual }</code> 的映射。如果它提供 <code>{ $name }</code>，请为它配置元数据中心，或在消费者上设置 <code>provided-by</code>。
message-caution-hidden-application = 映射到的应用 <code>{ $application }</code> 不在你的权限范围内，因此未计入它可能有的提供者。
message-caution-only-tagged = 每个实例都带有标签（如 <code>{ $tag }</code>），不带匹配标签的 Dubbo 调用找不到提供者。
message-caution-only-triple = 每个实例都只提供 Triple 协议，<code>{ $application }</code> 无法用 Dubbo { $release } 调用。
message-caution-vip-address = 每个实例的 Eureka VIP 地址都是另一个名称（如 <code>{ $vip }</code>），而 Spring Cloud 按该名称查找。请检查 <code>eureka.instance.virtual-host-name</code>。
message-fault-disabled-by-client = { $address } 将自身注册为禁用或停止服务。
message-fault-disabled-by-operator = { $address } 已被 { $user } 禁用。
message-fault-drained = { $address } 已摘流。
message-fault-starting = { $address } 仍在启动。
message-fault-zero-weight = { $address } 的权重为 0。
message-explain-canary-release = 灰度发布正在进行。即使之后有新的变更，灰度客户端仍获取灰度内容。
message-explain-blocked = 规则 <code>{ $rule }</code> 使 <code>{ $id }</code> 的消费者没有可用的提供者。
message-explain-client-absent = <code>{ $client }</code> 没有订阅或监听 <code>{ $name }</code>。
message-explain-client-stale = <code>{ $client }</code> 超过一分钟仍未收到 <code>{ $name }</code> 的变更。
message-explain-config-exists = <code>{ $id }</code> 存在。
message-explain-name-missing = 命名空间 <code>{ $namespace }</code> 的分组 <code>{ $group }</code> 中没有名为 <code>{ $name }</code> 的实例或配置。
message-explain-partial = 以下节点无响应，因此缺少其客户端：{ $members }。
message-explain-service-lost = <code>{ $name }</code> 在命名空间 <code>{ $namespace }</code> 中已没有任何实例。
message-explain-serving = <code>{ $id }</code> 的 { $total } 个实例中有 { $serving } 个可用。
message-share-needs-weights = 这些比例只适用于按权重负载均衡的调用方。Spring Cloud 默认的负载均衡器会平均分配调用。
message-share-warm-up = 使用接口级服务发现的 Dubbo 3 消费者可能忽略预热，立即把全部份额分给新实例。
services-share-estimate = 占比根据权重估算，适用于预热结束后 Dubbo 的随机和轮询负载均衡。
search-kind-client = 客户端
search-kind-former-service = 已消失的服务

## Problems of clients and lost instances

overview-muted-outage = 有服务不可用，但相关问题已被静默。
overview-not-shown = 另有 { $count } 项未显示，可运行 <code>orana problems</code> 查看。
overview-no-failures = 没有消费者缺少提供者。
overview-trend-serving = 服务中的实例
overview-trend-without-provider = 没有提供者的订阅者
overview-trend-clients = 客户端进程
overview-trend-earlier = { $age }前为 { $count }
overview-trend-start = { $member } 已启动
services-cause-crashed = 最后一个实例未注销即停止
message-fault-last-lost = 其最后一个实例 { $address } 未注销即停止。
message-hint-member-crashed = 节点 { $member } 在同一时段崩溃后重启。请检查客户端能否连接集群。
message-hint-member-restarted = 节点 { $member } 在同一时段重启。请检查客户端能否连接集群。
message-hint-member-unreachable = 节点 { $member } 无响应。请检查客户端是否配置了其他节点的地址。
problem-lost-together = { $count } 个实例同时丢失
problem-instances-lost = { $total } 个服务不可用
problem-cause-instances-lost = 它们未注销即停止，可能是主机或网络故障。
problem-headline-instances-lost = { $total } 个服务不可用。
problem-action-instances-lost = 查看时间线
problem-service-down = 不可用
problem-service-warn = 部分可用
problem-service-serving = { $total } 个中 { $count } 个可用
problem-cannot-find = { $application } 找不到 { $name }
problem-client-cannot-find = 有客户端找不到 { $name }
problem-unresolved-subscription = 订阅无结果
problem-cause-unresolved-subscription = { $count } 个进程得到的实例列表为空。
problem-headline-unresolved-subscription = { $subject }。
problem-action-unresolved-subscription = 查看客户端
problem-config-not-found = 配置不存在
problem-cause-config-not-found = { $count } 个进程在监听不存在的配置。
problem-headline-config-not-found = { $subject }。
problem-action-config-not-found = 查看客户端
problem-stale-client = 数据过期
problem-cause-stale-client = { $count } 个进程超过一分钟未收到 <code>{ $reason }</code> 的变更，可能已卡住。
problem-action-stale-client = 查看客户端
problem-client-rejected = 请求被拒绝
problem-cause-client-rejected = 请检查其凭据和权限。最近的原因：{ $reason }。
problem-action-client-rejected = 查看审计日志
problem-client-reconnecting = 反复重连
problem-cause-client-reconnecting = 十分钟内其注册丢失了 { $count } 次。请检查进程重启、长时间停顿和代理超时。
problem-action-client-reconnecting = 查看时间线
problem-address-conflict = 地址冲突
problem-cause-address-conflict = { $count } 台主机上的客户端注册了同一地址：{ $reason }。请为每个客户端指定注册的 IP 地址。
problem-action-address-conflict = 查看客户端
problem-stray-namespace = 名称被用作命名空间 ID
problem-cause-stray-namespace = 有客户端把该名称当作 ID 使用，因而进入了另一个命名空间。请把它们的命名空间改为 { $reason }。
problem-action-stray-namespace = 查看这些服务

## Mutes and retired services

mute = 静默
mute-for-hour = 静默 1 小时
mute-for-day = 静默 24 小时
mute-as-expected = 标记为预期情况…
mute-count = { $count } 个已静默的问题
mute-by = 由 { $user } 静默至 { $until }
mute-hint = 静默期间，该问题不会触发告警或 Webhook，即使它消失后再次出现。
mute-duration = 时长
mute-duration-1h = 1 小时
mute-duration-24h = 24 小时
mute-duration-7d = 7 天
mute-duration-90d = 90 天
mute-title-mute = 静默问题：
mute-title-unmute = 取消静默：
mute-title-retire = 停用服务：
mute-confirm-mute = 静默
mute-confirm-unmute = 取消静默
mute-confirm-retire = 停用所选服务
retire = 停用服务…
retire-by = 由 { $user } 停用
retire-hint = 停用有意关闭的服务。它不再算作不可用，事件会保留，有实例注册时自动恢复。
retire-still-consumed = 仍有 { $count } 个消费者
message-unknown-problem = 问题 <code>{ $id }</code> 不存在，可能已经消失。
message-problem-not-muted = 问题 <code>{ $id }</code> 未被静默。
message-service-not-down = <code>{ $id }</code> 未被报告为没有实例，无需停用。
changes-did-mute = <b>{ $user }</b> 静默了 { $subject } 的问题
changes-did-unmute = <b>{ $user }</b> 取消静默了 { $subject } 的问题
changes-did-retire-service = <b>{ $user }</b> 停用了服务 { $subject }

## The page of a process

clients-process = { $host } 上的 { $application }
clients-has-problems = 它有 { $count } 个问题。
clients-gets-no-instances = 它没有获取到 <code>{ $name }</code> 的任何实例。
clients-one-of = 该应用的 { $count } 个进程之一。
clients-delivered-not-applied = Orana 只知道下发了什么，不知道应用是否已生效
clients-version = 版本 { $count }
clients-open = 打开 { $name }
clients-own-host = 主机
clients-connects-from = 连接来自 { $hosts }
clients-version-held = 持有版本
clients-last-list = 最近的列表
clients-delivered = 送达时间
clients-no-instances = 没有实例
clients-optional = { $count } 个配置不存在，可能是可选配置
clients-recent-events = 最近事件
clients-all-events = 全部事件
clients-received = 收到 { $name }
clients-connected-to = 连接到 { $member }
clients-differences = 差异
clients-this-process = 此进程
clients-most-siblings = 其他 { $count } 个中的多数
clients-rejections = 来自其主机的被拒绝请求
clients-connections = 连接
clients-matched-by = 匹配依据
clients-match-name = 自身标识
clients-match-host = 主机（推断）
clients-match-data-id = Data ID（推断）
clients-may-be-several = 这些连接在多个地址注册了同一服务，可能属于多个进程。

## The timeline

section-events = 事件
timeline-summary = 共 { $count } 个事件，按原因分组。
timeline-unresponsive-members = { $members } 没有响应，因此缺少该节点自身的事件及其客户端的推送记录。
timeline-summary-latest = 最近的 { $count } 个事件，按原因分组。
timeline-most-severe = 最严重的事件发生在 { $time }：{ $event }。
timeline-zone = 时区：<span data-zone>UTC</span>
timeline-and-more = { $names } 及另外 { $count } 个服务
timeline-went-down = { $services } 因此不可用
timeline-filter = 服务、Data ID、IP 地址或用户
timeline-problems-only = 仅显示问题
timeline-histogram = 每 { $step }的事件数
timeline-normal = 正常
timeline-warning = 警告
timeline-critical = 严重
timeline-type = 类型
timeline-type-instance = 实例
timeline-type-config = 配置
timeline-type-rule = 规则
timeline-type-drain = 摘流
timeline-type-cluster = 集群
timeline-count = { $count } 个事件
timeline-lost-together = { $services } 的 { $count } 个实例丢失
timeline-instances-changed = { $services } 的 { $count } 个实例发生变化
timeline-delivered = { $total } 个订阅者中 { $count } 个在 { $time } 内收到通知
timeline-late = { $count } 个延迟：{ $clients }
timeline-member-started = 节点 { $member } 已启动
timeline-member-started-after-crash = 节点 { $member } 在异常关闭后启动
timeline-member-stopped = 节点 { $member } 已关闭
timeline-member-elected = 节点 { $member } 当选为 Leader
timeline-member-quorum-lost = 节点 { $member } 失去多数派
timeline-member-quorum-restored = 节点 { $member } 恢复多数派

## Webhooks

section-webhooks = Webhook
webhooks-subtitle = Leader 会把问题、恢复和变更发送给这些接收方。
webhooks-empty = 还没有 Webhook。
webhooks-no-deliveries = 尚未发送任何消息。
webhooks-notifications = { $count ->
    [0] 测试消息
   *[other] { $count } 条通知
  }
webhooks-delivered = 已送达
webhooks-failed = 失败
webhooks-title-new = 新建 Webhook
webhooks-title-test = 测试 { $name }
webhooks-title-delete = 删除 { $name }
webhooks-hint-new = URL 和密钥保存后无法再次查看。
webhooks-hint-test = 此节点将发送一条测试消息。
webhooks-hint-delete = 接收方将不再收到消息。
webhooks-confirm-new = 创建
webhooks-confirm-test = 发送测试
webhooks-confirm-delete = 删除
webhooks-format = 格式
webhooks-format-standard = Standard Webhooks
webhooks-format-slack = Slack
webhooks-format-dingtalk = 钉钉
webhooks-format-feishu = 飞书
webhooks-format-wecom = 企业微信
webhooks-secret = 签名密钥（如有）
webhooks-proxy = HTTP 代理（如需要）
webhooks-namespaces = 仅限这些命名空间；不选则包含全部命名空间和集群本身
webhooks-changes = 同时发送变更（不含内容）
message-invalid-webhook-name = 请使用 1 到 64 个字母、数字、<code>-</code>、<code>_</code> 或 <code>.</code>。
message-invalid-webhook-url = URL 必须以 <code>https://</code> 或 <code>http://</code> 开头。
message-invalid-webhook-secret = Standard Webhooks 的密钥为 <code>whsec_</code> 加上 24 到 64 字节的 Base64。Slack 和企业微信不使用密钥。
message-unknown-webhook = Webhook <code>{ $name }</code> 不存在。
message-webhook-exists = Webhook <code>{ $name }</code> 已存在，请先删除。
changes-did-add-webhook = <b>{ $user }</b> 创建了 Webhook { $subject }
changes-did-remove-webhook = <b>{ $user }</b> 删除了 Webhook { $subject }

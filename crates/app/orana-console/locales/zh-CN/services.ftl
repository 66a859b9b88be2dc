## Messages of the API

message-unknown-service = 此命名空间中没有服务 <code>{ $id }</code>。
message-misspelt-service = 此命名空间中没有服务 <code>{ $id }</code>。你是否要找 <code>{ $nearest }</code>？
message-ambiguous-service = <code>{ $id }</code> 对应多个服务，例如 <code>{ $one }</code> 和 <code>{ $other }</code>。

## States and columns

services-state-ok = 正常
services-state-degraded = 部分可用
services-state-blocked = 被规则阻断
services-state-no-provider = 无提供者
services-state-unused = 未使用
services-state-unknown = 未确认
services-calls-fail = 调用失败
services-service = 服务
services-state = 状态
services-instances = 实例
services-protocol = 协议
services-consumers = 消费者
services-calls-per-minute = 调用/分钟
services-errors = 错误率
services-average = 平均耗时
services-slowest = 最长耗时
services-address = 地址
services-application = 应用
services-caller = 调用方
services-method = 方法
services-running-for = 运行时长
services-effective-weight = 实际权重
services-share = 流量占比
services-unnamed = 未命名的客户端
services-consumer-count = { $count } 个消费者
services-via-zookeeper = 通过 ZooKeeper
services-via-nacos = 通过 Nacos
services-via-eureka = 通过 Eureka
services-via-dubbo = 通过 Dubbo
services-via-http = 通过 Orana
services-via-import = 通过导入

## The list

services-headline = { $services } 个服务中有 { $count } 个需要处理。{ $instances } 个实例中有 { $serving } 个可用。
services-headline-fine = 共 { $count } 个服务，均无需处理。{ $instances } 个实例中有 { $serving } 个可用。
services-cause-errors = 最近一分钟有 { $share } 的调用失败
services-cause-withdrawn = { $count } 个实例已摘流或已下线
services-add-instance = 添加实例
services-export-csv = 导出为 CSV
services-export-json = 导出为 JSON Lines
services-filter = 按名称、应用或分组筛选
services-kind = 类型
services-kind-all = 全部 <small>{ $count }</small>
services-kind-interface = Dubbo 接口 <small>{ $count }</small>
services-kind-application = Dubbo 应用 <small>{ $count }</small>
services-kind-plain = 普通服务 <small>{ $count }</small>
services-registered-via = 注册方式
services-via-all = 注册方式：全部
services-only-all = 状态：全部
services-only-problem = 仅看问题
services-only-failing = 被阻断或无提供者
services-only-blocked = 被规则阻断
services-only-no-provider = 无提供者
services-only-degraded = 部分可用
services-only-ok = 正常
services-only-no-consumer = 无消费者
services-only-none-serving = 没有可用实例
services-only-unused = 未使用
services-only-under-rule = 有规则
services-only-several-versions = 有多个版本
services-linked-group = 分组：{ $name }
services-linked-dubbo-group = Dubbo 分组：{ $name }
services-linked-app = 应用：{ $name }
services-shown = { $count } 个服务中的 { $shown } 个
services-no-reports = – 表示该服务未上报调用
services-none = { $namespace } 中还没有已注册的服务。<a href="{ $link }">概览</a>中有接入说明。
services-none-filtered = { $namespace } 中没有符合筛选条件的服务。
services-no-match = { $namespace } 中没有匹配“<b>{ $words }</b>”的服务。
services-elsewhere = 在其他命名空间或去掉筛选后有 <a href="{ $link }">{ $count } 个匹配</a>。
services-nearest = 你是否要找 { $link }？

## One service

services-provided-by = 由 { $applications } 提供
services-probe = 测试连通性
services-test-call = 测试调用
services-open-in = 在 { $namespace } 中打开
services-open-other = 打开 { $namespace } 中的 { $name }
services-remove = 删除服务
services-remove-title = 删除服务 { $name }
services-remove-effect = 它没有实例和消费者，其设置将一并删除。客户端再次注册时它会重新出现。
services-remove-in-use = 它仍有实例或消费者，无法删除。
services-tab-summary = 概要
services-tab-consumers = 消费者
services-tab-routing = 路由
services-tab-calls = 调用
services-tab-methods = 方法
services-tab-events = 事件
services-other-values = 现有实例的取值为 { $values }。
services-edit-rule = 编辑规则
services-undo-rule = 撤销规则
services-problem-since = 该情况自 { $time } 起持续至今。
services-last-left = 最后一个提供者于 { $time } 离开。请重新启动提供者。
services-never-provided = 事件中没有此名称的提供者。请检查消费者的名称、版本、分组和命名空间。
services-provided-elsewhere = 以下服务有提供者：{ $services }
services-open-events = 查看事件
services-show-calls = 查看调用
services-unused = 此服务没有实例，也没有消费者
services-mapped = { $count } 个实例仅注册了应用
services-mapped-text = 它们被计入，是因为 Dubbo 将此接口映射到了它们的应用。
services-ignored = 提供者中有 { $count } 个条目无法被任何消费者使用

## Its summary

services-last-minute = 最近一分钟
services-explain = 解释一次调用
services-callers = 调用方
services-callees = 被调用方
services-no-callers = 没有已知的调用方
services-no-callees = 没有已知的被调用方
services-more-nodes = 另外 { $count } 个
services-rate = { $count }/分钟
services-cut-off = { $count } 个消费者，无提供者
services-serving = { $all } 个中有 { $count } 个可用
services-columns = 元数据列
services-filter-processes = 按地址或应用筛选
services-no-instances = 没有已注册的实例。
services-no-rows = 此服务中没有符合筛选条件的内容。
services-instance-up = 可用
services-instance-starting = 启动中
services-instance-unhealthy = 不健康
services-instance-disabled = 已下线
services-instance-terminating = 终止中
services-instance-drained = 已摘流
services-instance-suspect = 心跳超时
services-weight-rule = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>由规则决定</small>
services-weight-warm-up = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>预热中</small>
services-weight-drain = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>因摘流</small>
services-weight-state = <span class="muted">{ $registered } →</span> <b>{ $effective }</b> <small>因其状态</small>
services-drain = 摘流
services-undrain = 恢复流量
services-set-weight = 设置权重
services-compare = 对比
services-active = { $count } 条生效中
services-no-rules = 没有规则影响此服务的调用。
services-compare-title = 对比实例
services-differences = { $count } 个参数不同，{ $equal } 个相同。
services-parameter = 参数
services-not-set = 未设置
services-no-difference = 这些实例仅地址和启动时间不同。

## Its other tabs

services-no-consumers = 没有客户端注册为消费者，也没有客户端订阅实例列表。
services-list = 实例列表
services-list-current = 已是最新
services-list-behind = 列表未更新
services-list-unknown = 未知
services-known-as = 身份
services-registered = 已注册的消费者
services-subscriber = 订阅者
services-client = 客户端
services-reaches = { $caller } 对 <code>{ $method }</code> 的调用可发往 { $all } 个实例中的 { $count } 个
services-reaches-none = { $caller } 对 <code>{ $method }</code> 的调用找不到提供者
services-reaches-no-method = 没有提供者具有方法 <code>{ $method }</code>，此调用会失败
services-stage-listed = 注册中心列出 { $count } 个实例
services-not-listed = 另有 { $count } 个已摘流、已下线或不健康，未列出
services-stage-usable = 消费者无法使用部分实例：它们已被禁用或协议不同
services-stage-method = 只有部分实例具有该方法
services-stage-tag = 调用仅发往标签相同的实例
services-stage-other = 消费者的设置缩小了列表
services-removes = 排除 { $instances }
services-removes-none = 对此调用未排除任何实例
services-remaining = 剩余 { $count } 个
services-strategy = 集群容错
services-mock = 服务降级
services-source-default = 默认值
services-source-consumer = 由消费者设置
services-source-provider = 由提供者设置
services-source-rule = 由规则设置
services-reached = 可接收此调用的实例
services-no-calls = 最近一小时没有应用上报此服务的调用。Dubbo 可通过 <code>dubbo.monitor.protocol=registry</code> 上报。
services-calls-by-method = 按方法
services-calls-by-application = 按调用方
services-last-hour = 最近一小时
services-open-monitor = 在监控中打开
services-no-methods = 提供者未发布其方法。
services-parameters = 参数
services-result = 返回值
services-comings-and-goings = 实例与消费者的上下线记录
services-no-events = 此服务暂无事件。
services-weight-of-rule = <b>{ $count }</b> <small>由规则决定</small>

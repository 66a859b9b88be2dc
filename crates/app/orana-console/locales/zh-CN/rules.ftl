## Messages of the API

message-unknown-method = 没有提供者具有方法 <code>{ $method }</code>。现有方法：{ $available }。
message-unknown-rule = 没有可以开关的规则 <code>{ $key }</code>。
message-rule-layout = <code>{ $key }</code> 的格式无法安全地修改，请直接编辑其内容。
message-rule-ignored = 规则 <code>{ $key }</code> 已关闭，或其 key 不是 <code>{ $inner_key }</code>。请先开启它，或编辑其内容。
message-no-dubbo-interface = 规则仅适用于 Dubbo 接口。
message-rule-template-unused-field = 规则模板 <code>{ $template }</code> 不使用 <code>{ $field }</code>。请删除该字段，或选择其他模板。
message-rule-template-range = 请输入 { $min } 到 { $max } 之间的整数。
message-rule-template-unknown-address = <code>{ $address }</code> 上没有已注册的提供者。
message-rule-template-bad-condition = 请按 <code>名称=值</code> 的格式填写参数。
message-rule-template-no-selection = 请至少选择一个已注册的实例。
message-rule-template-all-selected = 已选择全部实例，其余调用将没有实例可用。
message-rule-template-bad-method = 这不是有效的方法名。
message-rule-template-no-hosts = 请填写允许或禁止调用的主机。
message-rule-template-bad-hosts = 请按 <code>10.0.0.7</code> 或 <code>10.0.1.*</code> 的格式填写主机。
message-rule-template-no-scope = 请选择一个服务或应用。
message-rule-template-no-interface = 规则仅适用于 Dubbo 接口。摘流适用于所有服务。
message-rule-template-unknown-application = 此命名空间中没有应用 <code>{ $name }</code> 的已注册进程。
message-rule-template-only-consumer = <code>{ $name }</code> 不提供 Dubbo 接口，请选择它所调用的服务。
message-rule-template-share-is-fixed = 该占比仅针对当前实例。实例增减后请重新设置。
message-rule-template-warming-up = 部分实例正在预热，其权重暂时较低。
message-rule-template-last-disabled = 即使最后一个提供者被禁用，运行中的消费者仍会使用它。请改用摘流。
message-rule-template-loopback-tag = Dubbo Java 无法在标签规则中匹配回环地址。

## Rules as sentences

rules-and-more = { $items } 及另外 { $count } 个
rules-force-all = 所有调用仅发往 { $target }
rules-force-from = 来自 <b>{ $calls }</b> 的调用仅发往 { $target }
rules-force-others = 除 <b>{ $calls }</b> 以外的调用仅发往 { $target }
rules-force-method = 对 { $calls } 的调用仅发往 { $target }
rules-force-matching = 满足 { $calls } 的调用仅发往 { $target }
rules-prefer-all = 所有调用优先发往 { $target }
rules-prefer-from = 来自 <b>{ $calls }</b> 的调用优先发往 { $target }
rules-prefer-others = 除 <b>{ $calls }</b> 以外的调用优先发往 { $target }
rules-prefer-method = 对 { $calls } 的调用优先发往 { $target }
rules-prefer-matching = 满足 { $calls } 的调用优先发往 { $target }
rules-reject-all = 拒绝所有调用
rules-reject-from = 拒绝来自 <b>{ $calls }</b> 的调用
rules-reject-others = 仅允许 <b>{ $calls }</b> 调用
rules-reject-method = 拒绝对 { $calls } 的调用
rules-reject-matching = 拒绝满足 { $calls } 的调用
rules-timeout-all = 调用在 <b>{ $value }</b> 后超时
rules-timeout-method = 对 <code>{ $method }</code> 的调用在 <b>{ $value }</b> 后超时
rules-no-retries-all = 失败的调用<b>不重试</b>
rules-no-retries-method = 对 <code>{ $method }</code> 的失败调用<b>不重试</b>
rules-retries-all = 失败的调用重试 <b>{ $count } 次</b>
rules-retries-method = 对 <code>{ $method }</code> 的失败调用重试 <b>{ $count } 次</b>
rules-balance-all = 调用使用 <code>{ $value }</code> 负载均衡
rules-balance-method = 对 <code>{ $method }</code> 的调用使用 <code>{ $value }</code> 负载均衡
rules-parameter-all = 调用使用 <code>{ $value }</code>
rules-parameter-method = 对 <code>{ $method }</code> 的调用使用 <code>{ $value }</code>
rules-disabled = 调用不发往 { $instances }
rules-only-at = { $rule }（仅限实例 { $instances }）
rules-only-for = { $rule }（仅限 { $callers }）
rules-only-if = { $rule }（须满足其内容中的条件）
rules-weight = { $instances } 的权重为 <b>{ $weight }</b>
rules-share = <b>{ $share }</b> 的调用发往 { $target }
rules-tag = 仅带标签 <code>{ $tag }</code> 的调用发往 { $instances }
rules-tag-by-parameters = 带标签 <code>{ $tag }</code> 的调用发往具有特定参数的实例
rules-other = 此规则的作用请查看其内容

## How a rule blocks consumers

rules-blocks-value-by = { $user } 的规则将 { $callers } 的调用发往 <code>{ $target }</code>，但没有实例具有该 { $key }。
rules-blocks-value-anonymous = 一条规则将 { $callers } 的调用发往 <code>{ $target }</code>，但没有实例具有该 { $key }。
rules-blocks-route-by = { $user } 的规则将 { $callers } 的调用发往 <code>{ $target }</code>，但没有匹配的可用实例。
rules-blocks-route-anonymous = 一条规则将 { $callers } 的调用发往 <code>{ $target }</code>，但没有匹配的可用实例。
rules-blocks-rejection-by = { $user } 的规则拒绝了 { $callers } 的调用。
rules-blocks-rejection-anonymous = 一条规则拒绝了 { $callers } 的调用。
rules-blocks-disabled-by = { $user } 的规则禁用了最后一个可处理这些调用的实例。
rules-blocks-disabled-anonymous = 一条规则禁用了最后一个可处理这些调用的实例。
rules-blocks-tag-by = { $user } 的标签规则使 { $callers } 的调用没有可用实例。
rules-blocks-tag-anonymous = 一条标签规则使 { $callers } 的调用没有可用实例。
rules-blocks-other-by = { $user } 的规则使这些调用没有可用实例。
rules-blocks-other-anonymous = 一条规则或标签使这些调用没有可用实例。

## The list of rules

rules-headline = { $count } 个规则文档。没有消费者被规则阻断。
rules-headline-blocked = 规则使 { $count } 个服务的消费者没有提供者。
rules-add = 添加规则
rules-write-text = 用 YAML 编写
rules-show-text = 查看 YAML
rules-filter = 按服务或应用筛选
rules-none = { $namespace } 中没有规则。规则可在运行时设置 Dubbo 服务的超时、权重或路由。
rules-no-match = { $namespace } 中没有匹配“<b>{ $words }</b>”的规则。
rules-kind-configurators = { $name } 的动态配置
rules-kind-condition-router = { $name } 的路由
rules-kind-tag-router = { $name } 的标签
rules-kind-other = { $name } 的规则
rules-state-no-match = 没有已注册的进程读取它
rules-state-invalid = 其内容有错误
rules-state-misplaced = 未存放在 dubbo 分组中，Dubbo 不会读取
rules-leaves-consumers = <span class="level">使 { $count } 个消费者没有提供者</span>
rules-is-disabled = 已关闭
rules-registered-by-client = 由客户端以 Dubbo 2.6 的方式注册
rules-switch-title-on = 开启规则
rules-switch-title-off = 关闭规则
rules-switch-on = 开启
rules-switch-off = 关闭

## The effect of a change

rules-effect = 对调用方的影响
rules-now = 当前
rules-after = 变更后
rules-share-now = 当前占比
rules-share-after = 变更后占比
rules-no-change = 无变化
rules-no-provider = 无提供者
rules-providers = { $count } 个提供者
rules-any-caller = 任意调用方
rules-effect-timeout = 超时 <b>{ $value }</b>
rules-effect-retries = 重试 <b>{ $count } 次</b>
rules-effect-spread = 实例或权重有变化
rules-effect-no-service = 此变更不涉及任何已注册的服务。
rules-effect-assumed = 没有可试算的消费者，因此假设了一个。
rules-effect-tried = 已对 { $count } 个在线消费者试算。
rules-untried-limit = 另有 { $count } 个因时间不足未试算。
rules-untried-old-dubbo = 未试算：{ $count } 个使用 Dubbo 2.6，它只读取服务规则的副本。
rules-untried-unnamed = 未试算：{ $count } 个的应用名未知。
rules-accept = 我确认 { $count } 个消费者将没有提供者
rules-accept-any = 我确认调用方将没有提供者
rules-accept-method = 即使没有提供者具有该方法，仍然发布
rules-nothing-changes = 现有规则已是如此，不会有任何变更。

## The forms

rules-kinds = 规则模板
rules-tab-timeout = 超时
rules-tab-retries = 重试
rules-tab-route = 路由
rules-tab-share = 流量占比
rules-tab-weight = 权重
rules-tab-balance = 负载均衡
rules-tab-tag = 标签
rules-tab-access = 访问控制
rules-tab-disable = 禁用
rules-title-timeout = 设置超时
rules-title-retries = 设置重试次数
rules-title-route = 设置路由
rules-title-share = 分配流量
rules-title-weight = 设置权重
rules-title-balance = 选择负载均衡
rules-title-tag = 为实例设置标签
rules-title-access = 限制调用方
rules-title-disable = 禁用实例
rules-remove-timeout = 移除规则设置的超时
rules-remove-retries = 移除规则设置的重试次数
rules-remove-route = 移除这些调用的路由
rules-remove-share = 移除流量占比及规则设置的所有权重
rules-remove-weight = 移除规则为这些实例设置的权重
rules-remove-balance = 移除规则设置的负载均衡
rules-remove-tag = 移除此标签
rules-remove-access = 移除两个名单
rules-remove-disable = 重新启用这些实例
rules-for-service = 适用于对 { $name } 的调用
rules-for-services = 适用于对 { $count } 个服务的调用。选项取自第一个服务。
rules-for-application = 适用于对 { $name } 所有服务的调用。选项取自第一个服务。
rules-field-timeout = 超时（毫秒）
rules-field-retries = 失败后的重试次数
rules-field-balance = 负载均衡
rules-field-weight = 新权重
rules-field-percent = 调用的百分比
rules-field-tag = 标签名称
rules-field-allow = 仅允许这些主机调用
rules-field-deny = 禁止这些主机调用
rules-field-when = 哪些调用
rules-field-then = 发往
rules-field-where = 按参数选择实例
rules-field-instances = 或选择单个实例
rules-field-force = 没有实例匹配时
rules-force-keep = 与其他规则相同
rules-force-off = 忽略该规则
rules-force-on = 调用失败
rules-own-conditions = 自行编写条件
rules-field-own-when = 调用的条件
rules-field-own-then = 实例的条件
rules-field-revert = 自动撤销
rules-revert-never = 不撤销
rules-revert-in = { $duration }后
rules-choose = 请选择…
rules-all-methods = 所有方法
rules-all-calls = 所有调用
rules-calls-from = 来自 { $name } 的调用
rules-calls-of = 对 { $name } 的调用
rules-group = { $condition }（{ $count } 个实例）
rules-instance-now = <span class="mono">{ $address }</span> <small>当前权重 { $weight }，占调用的 { $share }</small>
rules-balancer-random = random：按权重随机
rules-balancer-roundrobin = roundrobin：按权重轮询
rules-balancer-leastactive = leastactive：最少活跃调用
rules-balancer-shortestresponse = shortestresponse：最短响应时间
rules-balancer-consistenthash = consistenthash：按第一个参数哈希
rules-present-default = 当前：<b>{ $value }</b>，Dubbo 的默认值。
rules-present-consumer = 当前：<b>{ $value }</b>，由消费者设置。
rules-present-provider = 当前：<b>{ $value }</b>，由提供者设置。
rules-present-rule = 当前：<b>{ $value }</b>，由规则设置。
rules-present-clause = 当前：{ $rule }。
rules-present-none = 当前：没有此类规则。
rules-effect-hint = 填写表单后即可看到对各调用方的影响。
rules-preview = 预览
rules-publish = 发布
rules-continue = 继续
rules-no-interfaces = 规则适用于 Dubbo 接口，而此命名空间中没有 Dubbo 接口。
rules-more-services = 这里仅列出前 1,000 个。其他服务请在其页面上添加规则。

## Changes of rules

rules-change-added = “{ $new }”
rules-change-removed = 移除了“{ $old }”
rules-change-replaced = 由“{ $old }”改为“{ $new }”
message-rule-weights-return = 实例将恢复自身的权重。由于实例已按规则的权重注册，下表无法显示这些权重。

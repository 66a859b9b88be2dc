## Members and the cluster

no_quorum = 集群已失去多数派。
    .advice = { $provisional_registrations ->
        [none] { $member } 的客户端只能读取，不能写入。
       *[other] Nacos、Eureka 和 HTTP 客户端仍可在 { $member } 注册，已有 { $provisional_registrations } 个注册暂存于内存。ZooKeeper 客户端无法写入，配置无法变更。
    }请启动缺失的节点，或修复它们之间的网络。
unreachable = 节点 { $member } 无响应。
    .advice = 其客户端会转移到其他节点。重新启动后它会自动追平数据；如果磁盘已损坏，请用空目录启动。
read_only = 节点 { $member } 拒绝写入。
    .advice = 其磁盘已满或发生故障。释放空间或修复磁盘后，节点会自动恢复。
slow_disk = 节点 { $member } 每次刷盘需要 { $flush_ms } 毫秒。
    .advice = 每次写入都要等待多数节点刷盘。请为数据目录使用独立的或更快的磁盘。
storage_near_limit = 存储已用 { $percent }%。
    .advice = 达到上限后将拒绝新数据。请删除数据，或调高 `max-state-bytes` 并增加内存。
certificate_expiry = 节点 { $member } 有证书的有效期仅到 { $expires_at }。
    .advice = 请替换证书文件，节点无需重启即可使用新证书。
clock_skew = 节点 { $member } 的时钟偏差 { $seconds } 秒。
    .advice = 请检查其主机的时间同步。
state_outvoted = 节点 { $member } 的状态与多数派不一致。
    .advice = 请对此节点运行 `orana cluster resync`，并报告此缺陷。
state_disputed = 节点 { $member } 的状态与另一节点不一致。
    .advice = 请先完成滚动升级并启动所有节点。若差异仍然存在，请备份每个节点并报告此缺陷。
task_failed = 节点 { $member } 的后台任务发生故障：{ $tasks }。
    .advice = 任务会自动重启。请附上该节点的日志报告此缺陷。
backup_failed = 节点 { $member } 的定时备份失败。
    .advice = 原因：{ $reason }。之前的备份仍然保留。请确保 `backup-directory` 可写，或释放其所在磁盘的空间。
no_administrator = 尚未创建管理员。
    .advice = 用 `orana user setup NAME` 创建管理员之前，服务器所在主机的任何用户都可以修改所有内容。
webhook_failing = Webhook { $webhook } 收不到通知。
    .advice = 通知会自动重试。原因：{ $reason }。
site_link_down = 与站点 { $site } 的连接已中断。
    .advice = { $reason ->
        [none] {""}
       *[other] 原因：{ $reason }。
    }`orana sites` 会显示其实例还能保留多久；`orana site update` 可修改连接。
mirror_failing = Orana 无法镜像 Nacos。
    .advice = { $reason ->
        [none] {""}
       *[other] 原因：{ $reason }。
    }两分钟后，Nacos 会移除已迁到 Orana 的实例；十分钟后，Orana 会移除来自 Nacos 的实例。请检查节点和凭据，可以用 `orana migration start` 替换它们。
pod_watch_failing = Orana 无法监听 Kubernetes 中的 Pod。
    .advice = { $reason ->
        [none] {""}
       *[other] 原因：{ $reason }。
    }不会再有实例因其 Pod 而被隐藏，未就绪的 Pod 会在一分钟后回到列表。带有 Orana 就绪门控的新 Pod 会保持未就绪。请检查 API 服务器，并确认 Orana 有权 list 和 watch Pod。
pod_gate_failing = Orana 无法打开 Pod 的就绪门控，因此滚动更新正在等待。
    .advice = { $reason ->
        [none] {""}
       *[other] 原因：{ $reason }。
    }Orana 需要 patch `pods/status` 的权限。使用 Helm chart 时，请设置 `kubernetes.readinessGate=true`。
undecodable = 无法读取记录 { $record }。
    .advice = 此记录已损坏，或由更新的版本写入。

## Services and their instances

no_provider = { $service } 没有实例。
    .advice = { $consumers ->
        [0] {""}
       *[other] { $consumers } 个消费者正在等待。
    }
none_serving = { $service } 没有可用实例。
    .advice = { $consumers ->
        [0] {""}
       *[other] { $consumers } 个消费者正在等待。
    }
blocked = { $callers_count ->
        [1] { $callers }{" "}
        [2] { $callers }{" "}
       *[other] 消费者
    }无法调用 { $service }。
    .advice = 规则 `{ $rule }` 使{ $consumers ->
        [0] 其消费者
       *[other] {" "}{ $consumers } 个消费者
    }没有可用的提供者。
degraded = { $service } 的 { $total } 个实例中只有 { $serving } 个可用。
error_jump = { $service } 有 { $error_share } 的调用失败。
    .advice = 平时的失败率为 { $usual_share }。{ $method ->
        [none] {""}
       *[other] 错误主要出现在 `{ $method }`。
    }
remote_only = { $service } 的调用正转往 { $sites }。
    .advice = 本站点没有可用实例。
instances_lost = { $down_count } 个服务不可用。
    .advice = { $instances } 个实例几乎同时未注销即停止，{ $down } 已没有实例。请检查它们是否位于同一主机或网络，以及能否连接集群。
expired = 主机 { $host } 的 { $registrations } 个注册已过期。
    .advice = 进程可能已崩溃。
self_preservation = 主机 { $host } 的实例处于自我保护中。
    .advice = 大量客户端同时心跳超时，其实例暂时保留在列表中。请检查网络。
client_reconnecting = { $address } 的注册在十分钟内丢失了 { $times } 次。
    .advice = 请检查进程重启、长时间停顿和代理超时。
address_conflict = 多台主机上的客户端注册了同一地址 { $address }：{ $hosts }。
    .advice = 请为每个客户端指定注册的 IP 地址。
unusual_address = { $service } 的一个实例注册了 { $address }，但其连接来自 { $source }。
    .advice = 其他实例注册的都是其连接的来源地址，因此消费者可能无法访问此实例。请检查 Docker 网桥、VPN 或多网卡，并指定注册的 IP 地址。{ $instances ->
        [1] {""}
       *[other] 共有 { $instances } 个实例受影响。
    }
duplicate_instance_id = { $service } 的多个进程使用了同一个 Eureka 实例 ID `{ $instance_id }`。
    .advice = 它们运行在 { $hosts }，但列表中只有 { $address }。请为每个进程设置不同的 `eureka.instance.instance-id`。
address_reused = { $service } 中 { $address } 属于 `{ $application }`，但该地址上运行的是 `{ $other }`。
    .advice = 这是持久注册（例如 `dynamic=false`），很可能在进程退出后遗留了下来。请将其删除。
unreadable_entry = { $service } 的实例目录中，节点 `{ $entry }` 不是有效的实例。
    .advice = Spring Cloud Zookeeper 和 Dubbo 使用的 Curator 可能因此无法读取整个列表。请删除该节点。
conflicting_rules = `{ $application }` 和 `{ $other }` 都提供 { $service }，但两者的规则对调用的路由结果不同。
    .advice = Dubbo 消费者只使用列表中第一个提供者所属应用的规则，并将其用于所有提供者。请为两个应用配置相同的标签规则和条件规则，或者用 `dubbo.tag` 给实例打标签。
gate_timed_out = { $address } 正在为 { $service } 提供服务，但从未通过就绪探测。
    .advice = 就绪门控已在最长等待时间后将其放行。请检查它是否已启动，以及是否在其注册的地址上监听。{ $instances ->
        [1] {""}
       *[other] 共有 { $instances } 个实例受影响。
    }
inherited_disable = { $service } 的 { $address } 仍被针对之前进程的设置所禁用。
    .advice = 如果原因已不存在，请将其启用。{ $instances ->
        [1] {""}
       *[other] 共有 { $instances } 个实例受影响。
    }
short_pre_stop_sleep = { $workload } 的 Pod 停止时，对 { $service } 的调用可能失败。
    .advice = 其消费者需要 { $needed_seconds } 秒才能移除一个 Pod，但 Pod 在 { $seconds } 秒后就会收到 SIGTERM。请为容器 { $container } 添加 `lifecycle: {"{"}preStop: {"{"}sleep: {"{"}seconds: { $needed_seconds }{"}}}"}`，并为 Pod 添加 `terminationGracePeriodSeconds: { $grace_seconds }`。
instances_unreachable = 无法通过 { $addresses } 访问 { $service }。
    .advice = 本节点可以连接其他 { $reached } 个实例。请检查应用注册的地址、监听的地址以及防火墙。
instances_reachable = 本节点可以连接所尝试的 { $service } 的全部 { $reached } 个实例。
reachability_unknown = 本节点无法连接 { $service } 的任何实例。
    .advice = 这不能说明问题：本节点可能没有到它们的路由，或它们不在 `health-check-networks` 之内。请在消费者所在主机上测试。
drained = { $address } 已摘流。

## Why an instance is not serving

missed_heartbeats = { $address } 已停止续约。
disconnected = { $address } 与注册中心的连接已断开。
reported_down = { $address } 上报自身不可用。
failed_check = { $address } 未通过健康检查。
pod_not_ready = { $address } 所在的 Pod 未通过就绪探测。
pod_out_of_memory = Pod { $pod } 的一个容器因内存不足被终止。
pod_evicted = Pod { $pod } 已被从节点 { $node } 驱逐。
last_instance_crashed = 其最后一个实例 { $address } 未注销即停止。
protect_threshold_reached = 服务已达到保护阈值，因此 Nacos 客户端仍会调用 { $instances } 个不健康的实例。
    .advice = 排空或禁用实例即可停止对它的调用。
disabled_by_client = { $address } 将自身注册为禁用或停止服务。
disabled_by_operator = { $address } 已被 { $user } 禁用。
zero_weight = { $address } 的权重为 0。
starting = { $address } 仍在启动。
pod_terminating = { $address } 所在的 Pod 正在终止或已不存在。

## Configs and rules

invalid = 规则 { $config } 有错误。
    .advice = 消费者会忽略它，或继续使用原有规则。
no_match = 规则 { $config } 未生效。
    .advice = 没有已注册的进程会按这个名称读取此类规则。
misplaced = 规则 { $config } 未生效。
    .advice = Dubbo 只读取 `dubbo` 分组中的规则。
invalid_yaml = 配置 { $config } 不是有效的 YAML。
    .advice = 第 { $line } 行：{ $reason }。运行中的应用会保留原有的值，但下一个启动的应用会失败。请修复或回滚。
doubtful_yaml = 配置 { $config } 可能不是有效的 YAML。
    .advice = 第 { $line } 行：{ $reason }。Spring 的解析器在这一点上比 Orana 宽松，可能会接受它。
octal_number = { $config } 第 { $line } 行的数字以 0 开头，Spring 会按八进制读取。
    .advice = 给该值加上引号即可保留原样。
canary_release = { $config } 的灰度发布正在进行。
    .advice = 即使之后有新的变更，灰度客户端仍获取灰度内容。请全量发布或停止灰度。
rollout_paused = { $config } 的分批发布已暂停。
    .advice = 在操作者继续或中止之前，灰度实例仍使用新内容。
rollout_rolled_back = { $config } 的分批发布已回滚。
canary_not_recovered = 灰度实例 { $hosts } 在 { $config } 回滚后仍未恢复，请重启该实例。
    .advice = 它已恢复原内容，但仍然异常。Spring 会保留绑定失败的状态，直到下次启动。

## Clients

unresolved_subscription = { $application ->
        [none] 有客户端
       *[other] { $application }{" "}
    }找不到 { $service }。
    .advice = { $processes } 个进程得到的实例列表为空。
config_not_found = { $application ->
        [none] 有客户端
       *[other] { $application }{" "}
    }找不到配置 { $config }。
    .advice = { $processes } 个进程在监听它。
stale_client = { $client } 超过一分钟仍未收到 { $name } 的变更。
    .advice = { $processes } 个进程可能已卡住。
client_rejected = { $client } 的请求持续被拒绝。
    .advice = 最近一次来自 { $host }：{ $reason }。请检查其凭据和权限。
token_revoked = { $hosts } 上的客户端仍在使用 { $account } 已吊销的令牌。
    .advice = { $revoked_by } 于 { $revoked_at } 吊销了它。{ $instances_count ->
        [0] {""}
       *[other] 该账号的以下实例随即丢失：{ $instances }。
    }请为它们配置有效的令牌并重启。
grpc_port_blocked = { $hosts } 上的 Nacos 客户端以 { $account } 登录后没有发送任何请求。
    .advice = 它们很可能无法访问 gRPC 端口（9848，即其服务端地址中的端口加 1000）。请在防火墙、安全组、代理和端口映射中开放该端口。
stray_namespace = 有客户端把命名空间名称 { $name } 当作 ID 使用。
    .advice = 它们因此进入了另一个命名空间，可用 `orana instance list -n id:{ $name }` 查看。请把它们的命名空间改为 `{ $namespace_id }`。

## How a name that exists differs from the requested one

near_namespace = 客户端在命名空间 `{ $requested }` 中请求 `{ $name }`，但它位于 `{ $actual }`。
    .advice = 请检查两端的命名空间 ID。
near_group = 客户端在分组 `{ $requested }` 中请求 `{ $name }`，但它位于 `{ $actual }`。
    .advice = 请检查两端的分组。
near_cluster = 客户端在集群 `{ $requested }` 中请求 `{ $name }`，但只有 `{ $actual }` 中有可用实例。
    .advice = 请检查两端的集群名称。
near_version = 客户端请求 `{ $name }` 的版本 `{ $requested }`，但提供的版本是 `{ $actual }`。
    .advice = 请检查两端的 `version`。
near_dubbo_group = 客户端请求 `{ $name }` 的 Dubbo 分组 `{ $requested }`，但提供的分组是 `{ $actual }`。
    .advice = 请检查两端的 `group`。
near_extension = `{ $requested }` 不存在，但存在 `{ $actual }`。
    .advice = 请检查客户端配置的文件扩展名。
near_name = 客户端请求的是 `{ $requested }`，但实际名称是 `{ $actual }`。
    .advice = 请检查拼写、包名或 profile。
near_no_mapping = 没有指向 Dubbo 3 应用 `{ $application }` 的映射。
    .advice = 如果它提供 `{ $interface }`，请为它配置元数据中心，或在消费者上设置 `provided-by`。
near_register_mode = `{ $application }` 只做了应用级注册，Dubbo 2 消费者无法由此发现 `{ $interface }`。
    .advice = 请在提供者上设置 `register-mode=all`。

## What clients get for a name

serving = `{ $service }` 的 { $total } 个实例中有 { $serving } 个可用。
config_exists = 命名空间 `{ $namespace }` 的分组 `{ $group }` 中存在配置 `{ $config }`。
    .advice = { $listeners ->
        [0] 没有客户端监听它，因此运行中的应用收不到它的变更。请检查导入时是否开启了刷新，以及是否有本地容灾文件取代了它。
       *[other] 如果应用已收到它却使用了别的值，说明本地文件、环境变量或其他配置的优先级更高。
    }
service_lost = `{ $name }` 在命名空间 `{ $namespace }` 中已没有任何实例。
    .advice = `orana events` 会显示时间和原因。
name_missing = 命名空间 `{ $namespace }` 的分组 `{ $group }` 中没有名为 `{ $name }` 的实例或配置。
not_registered = { $host } 上的进程在监听 `{ $config }`，但没有注册任何实例。
    .advice = 如果它应当提供该服务，请检查其服务发现配置和日志。
registration_rejected = { $host } 上的客户端尝试注册该服务，但被拒绝：{ $reason }。
    .advice = 请检查其凭据。在 Eureka 的 URL 中，密码里的 `@` 等字符必须做百分号编码。
registry_not_fetched = `{ $client }` 在发送心跳，但最近没有拉取注册表。
    .advice = 请检查 `eureka.client.fetch-registry`。
client_absent = `{ $client }` 没有订阅或监听 `{ $name }`。
    .advice = `orana client get` 会显示它请求的内容。
clients_unknown = 以下节点无响应，因此缺少其客户端：{ $members }。
only_tagged = 每个实例都带有标签（如 `{ $tag }`），不带匹配标签的 Dubbo 调用找不到提供者。
only_triple = 每个实例都只提供 Triple 协议，`{ $application }` 无法用 Dubbo { $release } 调用。
newer_serialization = 所有实例都要求使用 `{ $serialization }` 序列化，而 `{ $application }` 的 Dubbo { $release } 不包含它。
    .advice = 请在提供者上设置 `serialization=hessian2`，或为消费者添加该扩展。
method_missing = { $address } 缺少其他实例提供的方法 `{ $method }`。
    .advice = 它可能运行的是旧版本。Dubbo 2.7 及以上的 Java 消费者仍会把这些调用发给它。
mixed_frameworks = { $address } 是 Dubbo 端口，但 Spring Cloud 调用方会把它和同名的 HTTP 实例一起获取。
    .advice = 请让 `dubbo.application.name` 与 `spring.application.name` 不同，或把 Dubbo 注册到其他分组。
other_vip_address = 每个实例的 Eureka VIP 地址都是另一个名称（如 `{ $vip_address }`），而 Spring Cloud 按该名称查找。
    .advice = 请检查 `eureka.instance.virtual-host-name`。
note = { $message }

## Why calls leave this site, or stay

site_stays_by_policy = `{ $service }` 的策略为 `local`，调用不会离开本站点。
    .advice = 其他站点有 { $instances } 个实例。
site_stays_served = 本站点有可用实例，`{ $service }` 的调用留在本站点。
site_stays_alone = `{ $service }` 的列表中没有其他站点的实例，调用无法转往其他站点。
site_leaves_by_policy = `{ $service }` 的策略为 `both`，调用也会发往 { $sites }。
site_leaves_by_mapping = 使用应用级服务发现的消费者还会调用 `{ $applications }`，因此 `{ $service }` 的调用可能发往 { $sites }。
site_leaves_absent = `{ $service }` 在本站点没有实例，调用转往 { $sites }。
site_leaves_unserved = `{ $service }` 的本地实例均不可用，调用转往 { $sites }。
site_excluded = 与 { $site } 的连接只复制其他命名空间或服务。
site_has_none = { $site } 没有 `{ $service }` 的实例。
site_has_no_usable = { $site } 的实例不可用，或与本地实例地址相同。
site_no_response = { $site } 无响应，无法得知它是否有实例。
site_no_response_with_copies = { $site } 无响应。
    .advice = 它的实例列表是 { $seconds } 秒前的。
site_not_followed = 与 { $site } 的连接处于 `{ $state }` 状态，它的实例可能过时或缺失。
    .advice = 原因见 `orana sites`。

## The server's settings

open_port = 任何能访问 `{ $protocol }` 端口 { $address } 的人都可以写入规则。
    .advice = { $protocol ->
        [nacos] 没有账号的客户端可以读写所有命名空间的实例、规则和配置。
        [dubbo] 没有账号的客户端可以读写 `/dubbo` 下的提供者、消费者和规则。
       *[zookeeper] { $protects_configs ->
            [true] 没有账号的客户端可以读写节点树，包括其中的实例以及 Dubbo 的规则、映射、元数据和 `dubbo.properties`。其他配置和 Dubbo 顶层目录的 ACL 需要登录。
           *[false] 没有账号的客户端可以读写整棵节点树，包括 `public` 的实例、规则和配置。
        }
    }请先创建角色为 `client` 的用户，再从 `anonymous` 中移除此协议。
open_registration = 任何能访问 `{ $protocol }` 端口 { $address } 的人都可以读取、注册和删除实例。
    .advice = { $protocol ->
        [eureka] {""}
       *[http] { $protects_configs ->
            [true] 没有账号的客户端还可以写入映射和元数据，并读取 `public` 中 Dubbo 的规则、映射、元数据和 `dubbo.properties`。其他配置和审计日志需要登录。
           *[false] 没有账号的客户端还可以写入映射和元数据，并读取账号以外的全部内容。
        }
    }请先创建角色为 `client` 的用户，再从 `anonymous` 中移除此协议。
loopback_port = `{ $protocol }` 端口 { $address } 仅监听回环地址。
    .advice = { $has_administrator ->
        [true] 本机的任何进程都可以通过客户端协议读取、注册和写入。
       *[false] 本机的任何进程都拥有运维权限。
    }
protected_port = `{ $protocol }` 端口 { $address } 的客户端需要账号。
    .advice = 它们只能读写其角色和权限范围允许的内容。
no_login_possible = 客户端无法在 `{ $protocol }` 端口 { $address } 登录。
    .advice = { $protocol ->
        [dubbo] 此协议不支持密码。请要求客户端证书，或将 `dubbo` 加入 `anonymous`。
       *[other] 客户端需要登录，但没有 TLS 就无法发送密码。请为此端口启用 TLS，或将其加入 `plain-logins` 或 `anonymous`。
    }
open_monitor = { $address } 的监控服务不支持密码。
    .advice = 其客户端可以上报和读取全部统计数据。请用防火墙限制此端口。
plain_logins = `{ $protocol }` 未使用 TLS 也接受密码和令牌。
    .advice = 链路上的任何主机都能读取它们。请先启用 TLS，再从 `plain-logins` 中移除此协议。
plain_logins_used = { $accounts } 个账号未经 TLS 登录过 `{ $protocol }`。
    .advice = 审计日志中列出了这些登录。请为应用启用 TLS，然后从 `plain-logins` 中移除此协议。
plain_logins_unused = 应用可以不经 TLS 向 `{ $protocol }` 发送密码。
    .advice = 审计日志中没有这类登录。
anonymous_certificates = 没有对应用户的证书会被视为匿名客户端，用户被删除后也是如此。
    .advice = 请设置 `anonymous = "none"`，使每张证书都必须对应一个用户。
development_mode = 服务端运行在开发模式，未开启鉴权。
    .advice = 请去掉 `--dev` 后重启服务端，或为容器设置 `NACOS_AUTH_ENABLE=true`。
few_members = 一台主机故障就会使所有写入停止。
    .advice = 请运行三个节点。
digest_secrets = { $users } 个用户存有 DIGEST-MD5 密钥，其效力等同于密码。
    .advice = 请妥善保护数据目录和备份。
short_passwords = { $users } 个应用使用短密码。
    .advice = 请将这些应用迁移到服务账号。
endless_tokens = { $tokens } 个令牌永不过期。
    .advice = 请为新令牌设置有效期，例如使用 `--for`。
imported_sessions = { $sessions } 个会话来自 ZooKeeper，可能被其他客户端接管。
    .advice = 请择机重启这些应用，新会话的密码无法推算。
direct_writer = { $host } 上的 `{ $protocol }` 客户端未经 API 写入过规则或配置。
    .advice = 审计日志中列出了它的变更。
dubbo_versions = 正在使用的 Dubbo 版本：{ $versions }。
unknown = 更新版本的 Orana 对此有更多说明。

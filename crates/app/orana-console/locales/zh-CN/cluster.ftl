## Messages of the API

message-unknown-member = 集群中没有此节点。
message-unresponsive-member = 此节点没有响应。

## The verdict

cluster-alone = 服务器运行正常，它是唯一的节点。
cluster-alone-read-only = 服务器无法写入，客户端仍可读取。
cluster-stopped = { $total } 个节点中仅 { $up } 个可用，写入已停止。
cluster-only-registrations = { $total } 个节点中仅 { $up } 个可用：注册暂存于内存，其他写入已停止。
cluster-next-failure = { $total } 个节点中 { $up } 个在线，再有一个故障写入就会停止。
cluster-survives = { $total } 个节点中 { $up } 个在线，再有 { $count } 个故障仍可写入。
cluster-subtitle-alone = 它一旦故障，读写都会停止；三个节点可以承受一个故障。当前版本为 { $versions }。
cluster-subtitle = 写入需要 { $count } 个节点。有响应的节点均运行版本 { $versions }。
cluster-subtitle-versions = 写入需要 { $count } 个节点。各节点版本不一致：{ $versions }。

## Problems

cluster-notice-no-quorum = { $member } 已失去多数派
cluster-hint-no-quorum = 自 { $since } 起，其客户端只能读取，不能写入。请启动缺失的节点，或修复它们之间的网络。
cluster-notice-provisional = { $member } 已失去多数派，已暂存 { $count } 个注册
cluster-hint-provisional = 自 { $since } 起，该节点将 Nacos、Eureka、HTTP 和 <code>orana://</code> 客户端的临时实例暂存于内存。ZooKeeper 和 <code>dubbo://</code> 客户端无法注册，配置和规则无法变更。请启动缺失的节点，或修复它们之间的网络。
cluster-notice-unreachable = { $member } 没有响应
cluster-hint-unreachable = 自 { $since } 起失联。重新启动后它会自动追平数据；如果磁盘已损坏，请用空目录启动。
cluster-notice-read-only = { $member } 无法写入
cluster-hint-read-only = 自 { $since } 起，其磁盘已满或发生故障。释放空间或修复磁盘后，节点会自动恢复。
cluster-notice-slow-disk = { $member } 的磁盘每次刷盘需要 { $flush }
cluster-hint-slow-disk = 自 { $since } 起变慢。每次写入都要等待多数节点刷盘。请为数据目录使用独立的或更快的磁盘。
cluster-notice-storage = 数据量已达上限的 { $count } %
cluster-hint-storage = 达到上限后将拒绝新数据。请删除数据，或调高设置 <code>max-state-bytes</code> 并增加内存。
cluster-notice-certificate = { $member } 的证书将于 { $until } 过期
cluster-hint-certificate = 请替换证书文件，节点无需重启即可使用新证书。
cluster-notice-expired = { $member } 的证书已过期
cluster-hint-expired = 自 { $until } 起，新的 TLS 连接都会失败。请替换证书文件，节点无需重启即可使用新证书。

## Members

cluster-members = 节点
cluster-member = 节点
cluster-role-leader = 主节点
cluster-role-follower = 从节点
cluster-role-learner = 加入中
cluster-state-unreachable = 无法连接
cluster-state-read-only = 无法写入
cluster-fact-missing = 失联时间
cluster-fact-uptime = 运行时长
cluster-fact-leading = 担任主节点
cluster-fact-lag = 落后
cluster-fact-clients = 客户端
cluster-fact-memory = 内存
cluster-fact-free = 磁盘剩余
cluster-fact-slow-flush = 刷盘耗时
cluster-entries = { $count } 条日志
cluster-load = 负载
cluster-load-hint = 请求数和推送数为启动以来 ZooKeeper 和 Dubbo 的累计值。
cluster-load-version = 版本
cluster-load-zookeeper = ZooKeeper
cluster-load-nacos = Nacos gRPC
cluster-load-dubbo = Dubbo
cluster-load-leases = 租约
cluster-load-watches = 监听
cluster-load-requests = 请求数
cluster-load-pushes = 推送数
cluster-load-average = 平均耗时
cluster-load-slowest = 最长耗时
cluster-load-disk = 磁盘占用
cluster-all-clients = 全部客户端

## Charts

cluster-last-hour = 最近一小时
cluster-show = 显示
cluster-charts-of = 由 { $member } 测得
cluster-no-samples = 暂无 { $member } 的测量数据。节点将其保存在内存中，启动 10 秒后开始记录。
cluster-chart-requests = 每秒请求数
cluster-chart-errors = 其中 { $errors } 个失败
cluster-chart-commits = 提交耗时 p99
cluster-chart-flush = 刷盘 { $time }
cluster-chart-pushes = 推送延迟 p99
cluster-chart-push-note = 从变更到客户端
cluster-mark-lost = { $member } 失联
cluster-mark-slow = { $member } 变慢

## Storage, backup and self-check

cluster-storage = 存储
cluster-storage-used = 已用 { $share }
cluster-storage-of = <b>已用 { $used }，上限 { $limit }</b> <span class="muted">· 达到 80 % 时告警</span>
cluster-storage-unlimited = <b>已用 { $used }</b>，没有上限
cluster-back-up = 立即备份
cluster-last-backup = 最近一次备份开始于 { $age }前（{ $time }）。
cluster-no-backup = 尚无备份。可运行 <code>orana backup create FILE</code> 进行备份。
cluster-warnings = { $count } 项警告
cluster-all-checks = 全部检查项
cluster-check-elsewhere = 打开全部检查项，可查看端口、登录和令牌的检查结果。

## The card of the overview

cluster-open = 查看
cluster-card-members = { $count } 个节点中 { $up } 个在线
cluster-card-clients = { $count } 个客户端
cluster-card-storage = 存储 { $share }
cluster-notice-clock-skew = { $member } 的时钟存在偏差
cluster-hint-clock-skew = 请检查其主机的时间同步。
cluster-notice-state-outvoted = { $member } 的状态与多数派不一致
cluster-hint-state-outvoted = 请对此节点运行 orana cluster resync，并报告此缺陷。
cluster-notice-state-disputed = { $member } 的状态与另一节点不一致
cluster-hint-state-disputed = 请先完成滚动升级并启动所有节点。若差异仍然存在，请备份每个节点并报告此缺陷。
cluster-notice-task-failed = { $member } 的后台任务发生故障
cluster-hint-task-failed = 受影响的任务会自动重启：{ $reason }。请附上该节点的日志报告此缺陷。
cluster-notice-backup-failed = { $member } 的定时备份失败
cluster-hint-backup-failed = 之前的备份仍然保留，该节点会自动重试。原因：{ $reason }。

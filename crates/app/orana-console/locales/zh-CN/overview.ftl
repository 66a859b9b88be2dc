## The verdict

overview-all-well = 所有服务均可正常调用。
overview-no-services = 此命名空间还没有服务。
overview-more-problems = 另有 { $count } 个问题需要关注。
overview-things-to-do = 有 { $count } 项需要关注。
overview-healthy = { $count } 个服务中有 { $healthy } 个正常。
overview-live = 实时，{ $time }
overview-problems = 问题
overview-since = 自 { $time } 起
overview-changes = 最近变更
overview-all-changes = 全部变更
overview-no-changes = 此命名空间还没有变更记录。
overview-in-progress = 进行中
overview-drain = { $address } 摘流

## Problems of services

problem-blocked = 被规则阻断
problem-cause-blocked = 一条规则使其消费者没有可用的提供者。
problem-headline-blocked = { $named ->
    [0] 消费者无法调用 { $subject }。
   *[other] { $callers } 无法调用 { $subject }。
  }
problem-action-blocked = 查看规则
problem-undo-rule = 撤销规则
problem-no-provider = 无提供者
problem-cause-no-provider = { $count } 个消费者在等待，但没有任何实例注册。
problem-headline-no-provider = { $subject } 没有提供者。
problem-action-no-provider = 查看原因
problem-none-serving = 没有可用实例
problem-cause-none-serving = 其实例已摘流、已下线、不健康、权重为 0 或仍在启动中。
problem-headline-none-serving = { $subject } 没有可用实例。
problem-action-none-serving = 查看实例
problem-degraded = { $total } 个实例中 { $count } 个可用
problem-cause-degraded = 部分实例不健康。
problem-headline-degraded = { $subject } 的 { $total } 个实例中只有 { $count } 个可用。
problem-action-degraded = 查看实例
problem-error-jump = { $share } 的调用失败
problem-cause-error-jump = { $method ->
    [none] 平时的失败率为 { $usual }。
   *[other] 平时的失败率为 { $usual }，错误主要出现在 <code>{ $method }</code>。
  }
problem-headline-error-jump = { $subject } 有 { $share } 的调用失败。
problem-action-error-jump = 查看调用
message-fault-missed-heartbeats = { $address } 已停止续约。
message-fault-disconnected = { $address } 与注册中心的连接已断开。
message-fault-reported = { $address } 上报自身不可用。
message-fault-check = { $address } 未通过健康检查。

## Problems of hosts

problem-expired = 注册已过期
problem-cause-expired = 此主机的 { $count } 个注册因心跳超时而过期，进程可能已崩溃。
problem-action-expired = 查看主机
problem-self-preservation = 已进入自我保护
problem-cause-self-preservation = 大量客户端同时心跳超时，其实例暂时保留在列表中。请检查网络。
problem-action-self-preservation = 查看主机

## Problems of rules and configurations

problem-invalid = 规则有错误
problem-cause-invalid = 消费者会忽略它，或继续使用原有规则。
problem-action-invalid = 编辑规则
problem-no-match = 规则未生效
problem-cause-no-match = 没有已注册的进程会按这个名称读取此类规则。
problem-action-no-match = 查看规则
problem-misplaced = 规则未生效
problem-cause-misplaced = Dubbo 只读取 <code>dubbo</code> 分组中的规则。
problem-action-misplaced = 查看规则
problem-canary-release = 灰度发布进行中
problem-cause-canary-release = 部分客户端获得的内容与其他客户端不同。请全量发布或停止灰度。
problem-action-canary-release = 处理灰度

## Problems of the server

problem-unreachable = 无法连接
problem-cause-unreachable = 此节点无响应，其客户端会转移到其他节点。
problem-headline-unreachable = 节点 { $subject } 无响应。
problem-action-unreachable = 查看集群
problem-read-only = 拒绝写入
problem-cause-read-only = 此节点的磁盘已满或出现故障。
problem-headline-read-only = 节点 { $subject } 拒绝写入。
problem-action-read-only = 查看集群
problem-provisional = 失去多数派
problem-cause-provisional = 响应的节点过少。Nacos、Eureka 和 HTTP 客户端仍可注册，已暂存 { $count } 个注册。ZooKeeper 客户端无法写入，配置无法变更。
problem-headline-provisional = 集群失去多数派：注册暂存于内存，其他写入已停止。
problem-action-provisional = 查看集群
problem-no-quorum = 失去多数派
problem-cause-no-quorum = 响应的节点过少。客户端可以读取，但无法注册或变更。
problem-headline-no-quorum = 集群失去多数派，写入已停止。
problem-action-no-quorum = 查看集群
problem-slow-disk = 磁盘缓慢
problem-cause-slow-disk = 每次刷盘耗时 { $duration }，注册请求需要等待。请为数据目录更换更快的磁盘。
problem-headline-slow-disk = { $subject } 的磁盘拖慢了写入。
problem-action-slow-disk = 查看集群
problem-storage-near-limit = 存储已用 { $count } %
problem-cause-storage-near-limit = 达到上限后将拒绝新数据。请删除数据或调大 <code>max-state-bytes</code>。
problem-headline-storage-near-limit = 存储已用 { $count } %。
problem-action-storage-near-limit = 查看集群
problem-certificate-expiry = 证书即将过期
problem-cause-certificate-expiry = 有效期至 { $until }。请替换证书文件，服务器会自动重新加载。
problem-action-certificate-expiry = 查看集群
problem-no-administrator = 尚无管理员
problem-cause-no-administrator = 创建管理员之前，服务器所在主机的任何用户都可以修改所有内容。
problem-action-no-administrator = 创建管理员
problem-undecodable = 无法读取
problem-cause-undecodable = 此记录已损坏，或由更新的版本写入。
problem-action-undecodable = 查看集群

## The first run

first-run-title = Orana 已启动，还没有任何注册。
first-run-subtitle = 应用继续使用原有的 ZooKeeper、Nacos 或 Eureka 客户端，只需修改地址。
first-run-listening = 监听中
first-run-off = 未启用
first-run-connect = 接入应用
first-run-connect-hint = 第一个实例注册后，本页会立即更新。
first-run-client = 客户端
first-run-waiting = 等待第一个实例
first-run-switch-on = 启动服务器时加上 <code>--{ $protocol } HOST:PORT</code> 即可支持此类客户端。
first-run-import = 迁移数据
first-run-import-hint = 复制运行中的 ZooKeeper、Nacos 或 Eureka，或上传 Nacos 导出文件。导入前可以预览。
first-run-upload = 上传 zip 文件
first-run-no-login = 尚未启用登录

## The search

search-title = 搜索“{ $words }”
search-suggestions = 搜索建议
search-nothing = 所有命名空间中都没有与“{ $words }”匹配的内容。
search-examples = 也可以试试 10.0.2 或 revision=2.4.0
search-in-services = 在服务列表中搜索
search-move = 移动
search-open = 打开
search-kind-address = 主机
search-kind-service = 服务
search-kind-method = 方法
search-kind-application = 应用
search-kind-instance = 实例
search-kind-config = 配置
search-kind-rule = 规则
problem-clock-skew = 时钟偏差
problem-cause-clock-skew = 此节点的系统时钟与集群时间相差 { $count } 秒。
problem-action-clock-skew = 查看集群
problem-state-outvoted = 节点状态不一致
problem-cause-state-outvoted = 此节点的状态与多数派不一致。
problem-action-state-outvoted = 查看集群
problem-state-disputed = 节点之间状态不一致
problem-cause-state-disputed = 此节点的状态与另一节点不一致。
problem-action-state-disputed = 查看集群
problem-task-failed = 后台任务故障
problem-cause-task-failed = 受影响的任务会自动重启：{ $reason }。
problem-action-task-failed = 查看集群
problem-webhook-failing = Webhook 收不到通知
problem-cause-webhook-failing = 通知会自动重试。原因：{ $reason }。
problem-action-webhook-failing = 查看 Webhook
problem-backup-failed = 定时备份失败
problem-cause-backup-failed = 之前的备份仍然保留。原因：{ $reason }。
problem-action-backup-failed = 查看集群
problem-site-link-down = 与该站点的连接已中断
problem-cause-site-link-down = 该站点的实例变更无法同步到本站点。原因：{ $reason }。
problem-action-site-link-down = 查看集群

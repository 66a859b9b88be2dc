## Messages of the API

message-statistics-of-hosts = 主机的统计不区分服务或方法。
message-statistics-period = 时间段的开始须早于结束，且最长 31 天。

## The page

monitor-summary = { $from } 至 { $to } 共 { $count } 次调用，失败率 { $share }。
monitor-no-calls = { $from } 至 { $to } 没有上报的调用。
monitor-period = 时间段
monitor-span-1h = 最近 1 小时
monitor-span-6h = 最近 6 小时
monitor-span-24h = 最近 24 小时
monitor-span-7d = 最近 7 天
monitor-span-30d = 最近 30 天
monitor-span-own = 自选时间段
monitor-side = 上报方
monitor-side-provider = 按提供者上报
monitor-side-consumer = 按消费者上报
monitor-list = 排行
monitor-compare = 与昨天对比
monitor-filter-service = 服务：{ $value }
monitor-filter-method = 方法：{ $value }
monitor-filter-application = 应用：{ $value }
monitor-filter-host = 主机：{ $value }
monitor-remove-filter = 移除此筛选条件
monitor-earlier = 更早
monitor-later = 更晚
monitor-zoom-out = 缩小
monitor-zoom-in = 放大
monitor-as-table = 以表格查看
monitor-time = 时间
monitor-setup = 如何获得调用统计
monitor-setup-reports = Dubbo 2.6 至 3.2 及 Rust SDK 每分钟上报一次。请使用 <code>--monitor 127.0.0.1:7070</code> 启动服务端，并为每个应用添加以下属性。在默认命名空间之外，请改为将 <code>dubbo.monitor.address</code> 设为该地址。
monitor-setup-prometheus = Dubbo 3.3 改为提供 Prometheus 指标。请让 Prometheus 从此处发现进程，并通过设置 <code>prometheus</code> 将其地址告知服务端：

## Charts

monitor-all-calls = 全部调用
monitor-top-methods = 调用最多的 { $count } 个方法
monitor-calls-so-far = 目前共 { $count } 次，暂时无法计算速率
monitor-of-all-methods = 所有方法合计
monitor-chart-calls = 每分钟调用数
monitor-chart-errors = 失败率
monitor-chart-time = 平均耗时
monitor-today = 本时段
monitor-yesterday = 前一天
monitor-mark-release = { $address } 启动
monitor-mark-drain = { $address } 摘流
monitor-mark-end-drain = { $address } 恢复
monitor-mark-undo = 变更已撤销
monitor-mark-change = { $name } 变更

## Top lists

monitor-by-service = 按服务
monitor-by-method = 按方法
monitor-by-application = 按应用
monitor-by-host = 按主机
monitor-by-caller-and-service = 按调用方和服务
monitor-by-caller = 按调用方
monitor-row-service = 服务
monitor-row-method = 方法
monitor-row-application = 应用
monitor-row-host = 主机
monitor-row-caller-and-service = 调用方
monitor-calls = 调用
monitor-per-minute = 调用/分钟
monitor-errors = 错误率
monitor-average = 平均耗时
monitor-slowest = 最长耗时
monitor-concurrent = 最大并发

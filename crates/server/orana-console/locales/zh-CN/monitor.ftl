## Messages of the API

message-statistics-of-hosts = 主机的统计不区分服务或方法。
message-statistics-period = 时间段的开始须早于结束，且最长 31 天。

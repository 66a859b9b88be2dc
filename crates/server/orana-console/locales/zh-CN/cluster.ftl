## Messages of the API

message-unknown-member = 集群中没有此成员。
message-silent-member = 此成员没有响应。

## Messages of the API

message-unknown-member = The cluster has no such member.
message-silent-member = This member does not answer.

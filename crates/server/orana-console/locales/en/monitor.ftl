## Messages of the API

message-statistics-of-hosts = The statistics of a host are not divided by service or method.
message-statistics-period = The period must start before its end, and has at most 31 days.

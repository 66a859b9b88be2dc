# Sites: the links on the Cluster page, and the instances of a service at other sites.

## Remote instances

protocol-site = 其他站点
services-via-site = 来自其他站点
message-remote-instance = <code>{ $address }</code> 注册在站点 <b>{ $site }</b>。请到该站点修改，或在本站点对这个地址摘流。

# Sites: the links on the Cluster page, and the instances of a service at other sites.

## Remote instances

protocol-site = Another site
services-via-site = via another site
message-remote-instance = <code>{ $address }</code> is registered at the site <b>{ $site }</b>. Change it there, or drain its address here.

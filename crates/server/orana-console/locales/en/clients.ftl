## Messages of the API

message-unknown-client = There is no client <code>{ $name }</code>. It may have disconnected.
message-several-clients = { $count } clients have the address <code>{ $name }</code>.
message-invalid-node-path = A path looks like <code>/dubbo/config</code>.
message-unknown-node = There is no node <code>{ $path }</code>.
message-protected-node = The access list of <code>{ $path }</code> does not let you read it. An administrator can.

## The list of clients

clients-none = No client is connected.
clients-all-current = { $count ->
    [one] 1 client is connected, and it has the newest lists and texts.
   *[other] { $count } clients are connected, and all have the newest lists and texts.
  }
clients-some-behind = { $count ->
    [one] 1 client is connected; { $behind } still without the newest list or text.
   *[other] { $count } clients are connected; { $behind } still without the newest list or text.
  }
clients-incomplete = This list is incomplete
clients-silent-members = The clients of { $members } are missing, because no answer came from there.
clients-filter = Filter by address, application or SDK
clients-protocol = Protocol
clients-all = All
clients-everywhere = All namespaces
clients-empty = There is no such client. A client appears here while it is connected, or for 40 s after a poll.
clients-no-match = No client in { $namespace } matches “<b>{ $words }</b>”.
clients-no-match-anywhere = No client in any namespace matches “<b>{ $words }</b>”.
clients-address = Address
clients-application = Application
clients-connection = Connection
clients-sdk = SDK
clients-age = Age
clients-registrations = Registrations
clients-subscriptions = Subscriptions
clients-kind-session = Session
clients-kind-grpc = gRPC
clients-kind-connection = Connection
clients-kind-stream = Event stream
clients-kind-poll = Poll
clients-kind-renewal = Renewals
clients-kind-disconnected = Disconnected

## One client

clients-kind-hint-session = Its ephemeral nodes end with the session.
clients-kind-hint-grpc = Its ephemeral instances end with the connection.
clients-kind-hint-connection = Its registrations end with the connection.
clients-kind-hint-stream = It receives each change over HTTP.
clients-kind-hint-poll = All processes of this host that ask over HTTP count as one client.
clients-kind-hint-renewal = The instances of this host are renewed over HTTP.
clients-kind-hint-disconnected = No member that answers has its connection.
clients-is-current = It has the newest version of all that it follows.
clients-is-behind = { $count ->
    [one] It lacks the newest version of 1 list or text.
   *[other] It lacks the newest version of { $count } lists or texts.
  }
clients-is-disconnected = Its registrations stay until it comes back or its lease expires.
clients-follows-nothing = It follows no list and no configuration.
clients-host = Everything on this host
clients-since = Since
clients-holds = What it registers and follows
clients-holds-nothing = This client registers and follows nothing.
clients-uses = Uses
clients-has = Has
clients-use-registers = Registers
clients-use-calls = Consumer of
clients-use-subscribes = Subscribes to
clients-use-subscribes-to-all = Subscribes to
clients-use-listens = Listens to
clients-use-owns = Owns
clients-use-watches = Watches
clients-all-applications = All applications
clients-instances = { $count ->
    [one] 1 instance
   *[other] { $count } instances
  }
clients-state-takes-calls = Takes calls
clients-state-takes-no-calls = Takes no calls
clients-state-current = Up to date
clients-state-behind = Behind
clients-state-missing = Does not exist

## The tree

tree-subtitle = All ZooKeeper nodes, with their owners and watchers. ZooKeeper clients see only { $namespace }.
tree-nodes = Nodes
tree-go = Go to a /path, or search the children
tree-selected = Selected node
tree-root = The root
tree-more = { $count } more
tree-hidden = { $count ->
    [one] 1 more is hidden from ZooKeeper clients, for example by a drain.
   *[other] { $count } more are hidden from ZooKeeper clients, for example by a drain.
  }
tree-protected = protected
tree-rule-for = Rule for { $address }
tree-ephemeral = Ephemeral
tree-open-config = Open the configuration
tree-open-instance = Open the instance
tree-open-service = Open the service
tree-owner = Owner
tree-no-owner = None: the node does not end with a session
tree-owner-unknown = A lease whose client is not connected, or which you may not see
tree-owner-session = The session of { $client }
tree-owner-disconnected = { $client }, which is disconnected
tree-owner-client = The { $protocol } client { $client }
tree-on-member = on { $member }
tree-created = Created
tree-never-changed = { $created }; never changed
tree-changed = { $created }; last changed at { $changed }
tree-watchers = Watchers
tree-no-watchers = None
tree-watchers-here = { $count } on this node
tree-watchers-above = None on this node, <a href="{ $parent }">{ $above } on its parent</a>
tree-watchers-both = { $count } on this node, <a href="{ $parent }">{ $above } on its parent</a>
tree-decoded = Name, decoded
tree-data = { $count ->
    [one] Data, 1 byte
   *[other] Data, { $count } bytes
  }
tree-hex = Binary, shown as hexadecimal digits
tree-withheld = Your account may not see these data.
tree-no-data = The node has no data.
tree-stat = Stat
tree-versions = Versions
tree-version-numbers = data { $data }, children { $children }, ACL { $acl }
tree-children = Children
tree-access = Access (ACL)
tree-all-rights = All rights
tree-right-c = Create
tree-right-d = Delete
tree-right-r = Read
tree-right-w = Write
tree-right-a = Administer
tree-path = Path, as stored

## Messages of the API

message-invalid-syntax = Line { $line } is not valid { $syntax }: { $reason }
message-invalid-text = Line { $line } has an error: { $reason }
message-syntax-not-checked = The text is too large for a check of its syntax.
message-unknown-config = There is no configuration <code>{ $key }</code> in the group <code>{ $group }</code>.
message-unknown-version = Version { $number } of <code>{ $key }</code> is no longer kept.
message-version-without-text = Version { $number } has no text.
message-version-binary = Version { $number } is no UTF-8 text. Write it again with a ZooKeeper client.
message-config-only-gray = Only the clients of a gray release get this configuration.
message-config-protected = A ZooKeeper access list protects <code>{ $key }</code>. Only administrators, and ZooKeeper clients with its password, can use it.
message-config-replaced = Someone has changed <code>{ $key }</code> in the meantime.
message-config-contested = Other clients keep changing <code>{ $key }</code>. Try again.
message-config-too-large = The text has { $count } bytes. The limit is 10 MB.
message-configs-not-selected = Select from 1 to { $count } configurations.
message-too-many-drafts = You have { $own } of { $all } drafts. Publish or discard some.
message-draft-too-large = A draft has at most { $count } bytes.
message-gray-not-an-address = <code>{ $address }</code> is no IP address.
message-gray-not-a-label = A label has the form <code>zone=canary</code>.
message-gray-no-audience = Choose either listeners, at most { $count }, or a label.
message-gray-unmatched = No Nacos client that listens now has <code>{ $selector }</code>.
message-gray-not-open = <code>{ $key }</code> has no gray release.

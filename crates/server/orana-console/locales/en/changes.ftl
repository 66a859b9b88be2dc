## Messages of the API

message-change-too-large = The change has too many texts. Make it in parts.
message-rule-not-for-dubbo-2-6 = Dubbo 2.6 does not get this rule, because it names too many addresses.
message-change-without-effect = The providers, weights, time-outs and retries of all registered consumers stay the same.
message-change-weights-ignored = Some consumers use <code>consistenthash</code>, which ignores weights.
message-unknown-change = There is no change { $id }.
message-undo-without-versions = This change has written no text, or its versions are no longer kept.
message-undo-binary = The previous version of <code>{ $key }</code> is no UTF-8 text. Write it again with a ZooKeeper client.
message-undo-changed-again = <code>{ $key }</code> was changed again. Undo the later changes first, or edit the text.

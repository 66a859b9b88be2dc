## Errors

message-namespace-id = The id of a namespace has up to { $limit } letters, digits, hyphens and underscores.
message-namespace-label = Enter one line of at most { $limit } characters.
message-namespace-name-taken = Another namespace is called { $name }.
message-namespace-exists = The namespace { $namespace } exists already.
message-namespace-default = { $namespace } is the namespace of all clients that name none, so it cannot be deleted.
message-namespace-not-empty = Only an empty namespace can be deleted, and { $namespace } is in use (services: { $services }, configurations: { $configs }).
message-transfer-too-large = One transfer has at most { $count } configurations and 10 MiB of text. Take one group at a time.
message-clone-onto-itself = Choose another namespace or another group.
message-transfer-aborted = Nothing was written, because some configurations exist with other content ({ $count }). Choose Skip or Overwrite.
message-transfer-missing = There is no configuration { $key } in the group { $group }.
message-transfer-nothing-selected = { $scope } has no configurations.
message-transfer-outdated = { $key } was changed after the preview. Look at the preview again.
message-transfer-duplicate = Several configurations would get the name { $key } in the group { $group }.
message-archive-unreadable = This is no ZIP file that can be read ({ $reason }).
message-archive-metadata = The file .metadata.yml is wrong ({ $reason }).
message-archive-empty = No configuration was found. Each must be a text file GROUP/KEY, without a folder around the groups.

## Errors

message-namespace-id = A namespace ID can contain up to { $limit } letters, digits, hyphens and underscores.
message-namespace-label = Enter one line of at most { $limit } characters.
message-namespace-name-taken = Another namespace is called { $name }.
message-namespace-stray = { $namespace } is the name of the namespace { $meant }, and also the ID of one that exists only because clients use it. Write to { $meant }, or rename that namespace if you mean the other one.
message-namespace-exists = The namespace { $namespace } already exists.
message-namespace-default = { $namespace } is the namespace of all clients that do not specify one, so it cannot be deleted.
message-namespace-not-empty = Only an empty namespace can be deleted, and { $namespace } is in use (services: { $services }, configurations: { $configs }).
message-namespace-has-drains = End the drains of { $namespace } before you delete it (drains: { $drains }).
message-transfer-too-large = A transfer is limited to { $count } configurations and 10 MiB of content. Transfer one group at a time.
message-clone-onto-itself = Choose another namespace or another group.
message-transfer-aborted = Nothing was written, because some configurations exist with different content ({ $count }). Choose Skip or Overwrite.
message-transfer-missing = There is no configuration { $data_id } in the group { $group }.
message-transfer-nothing-selected = { $scope } has no configurations.
message-transfer-outdated = { $data_id } was changed after the preview. Load the preview again.
message-transfer-duplicate = Several configurations would get the name { $data_id } in the group { $group }.
message-archive-unreadable = This is neither a readable ZIP file nor a SQL dump with the table config_info ({ $reason }).
message-dump-malformed = Line { $line } of the SQL dump: { $reason }.
message-dump-empty = The SQL dump has no configs to import. It needs rows of the table config_info from MySQL or PostgreSQL.
message-dump-too-large = A SQL dump is limited to 16 MiB, 1,000 namespaces, 5,000 configs and 10 MiB of content. Dump only the tables config_info, tenant_info and config_tags_relation, or split the dump.
message-dump-other-namespaces = The SQL dump has no configs in { $namespace }. Switch to public to import the whole dump, or to one of { $namespaces }.
message-archive-metadata = The file .metadata.yml is invalid ({ $reason }).
message-archive-empty = No configuration was found. Each must be a text file GROUP/DATA_ID, with no parent folder above the groups.

## Namespaces

namespaces-lead = The name and color are for display; clients use the ID. Only an empty namespace can be deleted.
namespaces-id = ID
namespaces-id-hint = Clients use this ID in their settings, and it cannot be changed. Leave it empty to generate one.
namespaces-description = Description
namespaces-state = State
namespaces-instances = Instances
namespaces-problems = { $count ->
    [one] 1 problem
   *[other] { $count } problems
  }
namespaces-healthy = Healthy
namespaces-empty = Empty
namespaces-new = New namespace
namespaces-new-hint = Its services, configurations and rules are separate from all others.
namespaces-create = Create
namespaces-edit = Edit { $namespace }
namespaces-edit-hint = The ID { $id } does not change, so clients are not affected.
namespaces-save = Save
namespaces-delete = Delete { $namespace }
namespaces-delete-hint = It has no services or configurations. If a client uses its ID again, the namespace is recreated without its name.

## Import, export and clone

transfer-data-id = Data ID
transfer-group = Group
transfer-preview = Preview
transfer-skipped = { $count ->
    [one] 1 file is skipped
   *[other] { $count } files are skipped
  }
transfer-skipped-name = { $path } is not a GROUP/DATA_ID that a file can have.
transfer-skipped-binary = { $path } is a hidden binary file.
transfer-skipped-empty = { $path } is empty.
transfer-skipped-missing = { $path } is named in the metadata, but there is no such file.
transfer-skipped-protected = A ZooKeeper ACL protects { $path }.
transfer-skipped-generated = Dubbo applications write { $path } automatically.
transfer-skipped-superseded = The row of { $path } with an empty tenant differs from its row in public, which is used.
import-dump-title = Import into the namespaces of the SQL dump
import-title = Import into { $namespace }
import-hint = Choose a ZIP file that Nacos or Orana has exported, or a MySQL or PostgreSQL dump of Nacos. You see a preview before anything changes.
import-file = ZIP file or SQL dump
import-directory = The command line also imports a directory:
export-title = Export from { $namespace }
export-hint = Both Orana and Nacos can import the ZIP file. It contains passwords in plain text, and does not include tags, history or canary releases.
export-button = { $count ->
    [one] Download 1 configuration
   *[other] Download { $count } configurations
  }
clone-title = Clone from { $namespace }
clone-plan-title = Clone from { $from } to { $to }
clone-hint = { $count ->
    [one] 1 configuration is selected. Type, description, application and tags are copied too.
   *[other] { $count } configurations are selected. Type, description, application and tags are copied too.
  }
clone-hint-all = All configurations and rules are copied, with type, description, application and tags.
clone-to = Target namespace
clone-keep-group = Keep original groups

## The plan of an import or a clone

plan-summary = { $count ->
    [one] 1 configuration from { $source }: { $new } new, { $changed } changed, { $same } the same.
   *[other] { $count } configurations from { $source }: { $new } new, { $changed } changed, { $same } the same.
  }
plan-new-namespaces = These namespaces will be created: { $namespaces }.
plan-valid = No syntax error was found.
plan-invalid = { $count ->
    [one] 1 has a syntax error, which would be copied too.
   *[other] { $count } have a syntax error, which would be copied too.
  }
plan-error-line = Error in line { $line }
plan-canary-stays = Its canary release continues
plan-status = Status
plan-status-new = New
plan-status-changed = Changed
plan-status-same = Same
plan-status-absent = Absent
plan-difference = Difference
plan-lines = { $count ->
    [one] 1 line
   *[other] { $count } lines
  }
plan-lines-differ = { $count ->
    [one] 1 line differs
   *[other] { $count } lines differ
  }
plan-attributes-differ = Only attributes differ
plan-show-difference = Show diff for { $key }
plan-present = Current
plan-outcome = Action
plan-nothing = None
plan-create = Create
plan-create-followed = { $count ->
    [one] Create · 1 listener
   *[other] Create · { $count } listeners
  }
plan-overwrite-followed = { $count ->
    [one] Overwrite · 1 listener
   *[other] Overwrite · { $count } listeners
  }
plan-stops = Aborts everything
plan-policy = If a data ID exists with different content
plan-policy-abort = Abort
plan-policy-skip = Skip
plan-policy-overwrite = Overwrite
plan-policy-hint-abort = Write nothing at all
plan-policy-hint-skip = Keep the current content
plan-policy-hint-overwrite = The old content is kept in the history
plan-aborts = { $count ->
    [one] 1 configuration differs, so nothing will be written. Choose Skip or Overwrite.
   *[other] { $count } configurations differ, so nothing will be written. Choose Skip or Overwrite.
  }
plan-changes-nothing = Nothing will change.
plan-no-client = No running client is affected.
plan-clients = { $count ->
    [one] 1 listener will receive new content.
   *[other] { $count } listeners will receive new content.
  }
plan-clients-at-least = { $count ->
    [one] At least 1 listener will receive new content.
   *[other] At least { $count } listeners will receive new content.
  }
plan-button-create = Create { $count }
plan-button-overwrite = Overwrite { $count }
plan-button-both = Create { $count }, overwrite { $changed }

## Comparison

compare-title = Compare namespaces
compare-button = Compare
compare-heading = { $first } compared with { $second }
compare-with = Compare with
compare-headline = { $different } different, { $single } in one namespace only, { $same } the same.
compare-all-same = The content is identical in both namespaces.
compare-nothing = Neither namespace has anything to compare.
compare-no-other = There is no other namespace.
compare-different = Different
compare-only = Only in { $namespace }
compare-secrets-differ = Only secrets differ
compare-show = Show
compare-clone = Clone to { $namespace }…
compare-all = Compare all

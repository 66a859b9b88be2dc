## Messages of the API

message-invalid-syntax = Line { $line } is not valid { $syntax }: { $reason }
message-octal-number = Line { $line } has a number with a leading zero, which Spring reads as octal. Quote it to keep its digits.
message-invalid-content = Line { $line } has an error: { $reason }
message-syntax-not-checked = The content is too large for syntax validation.
message-unknown-config = There is no configuration <code>{ $data_id }</code> in the group <code>{ $group }</code>.
message-unknown-version = Version { $number } of <code>{ $data_id }</code> is no longer kept.
message-version-without-text = Version { $number } has no content.
message-not-utf8 = <code>{ $key }</code> is not valid UTF-8, so Nacos clients see it as missing. Convert it if they need it.
message-content-read-only = This content is not UTF-8 text, so editing it in a browser would corrupt it. Use <code>orana config edit</code>, which keeps every byte.
message-config-only-canary = Only the clients of a canary release get this configuration.
message-revision-in-use = Instances of { $application } use the metadata revision { $revision }. Without it, consumers that start later cannot call them.
message-config-protected = A ZooKeeper ACL protects <code>{ $key }</code>. Only administrators, and ZooKeeper clients with its password, can use it.
message-config-replaced = Someone else changed <code>{ $key }</code> in the meantime.
message-config-contested = Other clients keep changing <code>{ $key }</code>. Try again.
message-config-too-large = The content is { $count } bytes. The limit is 10 MB.
message-configs-not-selected = Select from 1 to { $count } configurations.
message-too-many-drafts = You have { $own } of { $all } drafts. Publish or discard some.
message-draft-too-large = A draft is limited to { $count } bytes.
message-canary-not-an-address = <code>{ $address }</code> is not an IP address.
message-canary-not-a-label = A label has the form <code>zone=canary</code>.
message-canary-no-audience = Choose either listeners, at most { $count }, or a label.
message-canary-unmatched = No listening Nacos client matches <code>{ $selector }</code>.
message-canary-outdated = <code>{ $data_id }</code> was published again during its canary release. Merge both changes first.
message-config-name-invalid = A name must not be empty or contain a slash.
message-config-exists = <code>{ $data_id }</code> already exists in this group.

## The list

configs-data-id = Data ID
configs-group = Group
configs-type = Type
configs-application = Application
configs-tag = Tag
configs-tags = Tags
configs-description = Description
configs-version = Version
configs-changed = Changed
configs-any-group = Group: all
configs-any-type = Type: all
configs-any-application = Application: all
configs-any-tag = Tag: all
configs-filter = Filter by data ID or content
configs-filter-names = Filter by data ID or group
configs-headline-behind = { $count ->
    [one] 1 listener has not received the latest content.
   *[other] { $count } listeners have not received the latest content.
  }
configs-headline-count = { $count ->
    [one] 1 configuration.
   *[other] { $count } configurations.
  }
configs-headline-current = { $count ->
    [one] 1 configuration. All listeners are up to date.
   *[other] { $count } configurations. All listeners are up to date.
  }
configs-headline-canary = { $count ->
    [one] One canary release is in progress.
   *[other] { $count } canary releases are in progress.
  }
configs-listeners-none = None
configs-listeners-behind = { $behind } behind, { $count } up to date
configs-listeners-canary = { $canary } canary, { $count } up to date
configs-listeners-current = { $count } up to date
configs-none = { $namespace } has no configuration yet. Create one, or import them from Nacos.
configs-no-match = No configuration in { $namespace } matches these filters.
configs-incomplete = The search timed out before it covered all configurations. Narrow it down by group or type.
configs-your-draft = Your draft
configs-new = New configuration
configs-import = Import
configs-export = Export
configs-export-all = Export all
configs-clone = Clone to…
configs-compare = Compare
configs-compare-with = Compare with { $namespace }
configs-compare-versions = Compare versions
configs-delete = Delete…

## Deleting and restoring

configs-deleted = Deleted
configs-deleted-title = Deleted configurations
configs-deleted-intro = They can be restored as long as the history keeps their versions.
configs-deleted-none = No deleted configuration was found in { $namespace }.
configs-restore = Restore
configs-canary-history = Canary releases
configs-canary-event = Event
configs-canary-audience = Clients
configs-canary-event-started = Started
configs-canary-event-updated = Updated
configs-canary-event-stopped = Stopped
configs-canary-event-promoted = Promoted
configs-restored = Restored
configs-restore-title = Restore version { $version } of { $key } in
configs-can-be-restored = Version { $version } was its last version.
configs-delete-title = Delete { $key } from
configs-delete-several = { $count ->
    [one] Delete 1 configuration from
   *[other] Delete { $count } configurations from
  }
configs-delete-hint = You can undo this, or restore from “Deleted”.
configs-delete-listeners = { $count ->
    [one] 1 client listens to this configuration
   *[other] { $count } clients listen to this configuration
  }
configs-delete-effect = They will be told that it does not exist.
configs-delete-type = Type <code class="value">{ $key }</code> to confirm
configs-delete-wrong = The name does not match. Nothing was deleted.
configs-delete-accept = { $count ->
    [one] Delete even though 1 client is listening. It will be told that the configurations do not exist.
   *[other] Delete even though { $count } clients are listening. They will be told that the configurations do not exist.
  }

## One configuration

configs-content = Content
configs-listeners = Listeners
configs-canary = Canary release
configs-history = History
configs-attributes = Attributes
configs-about = About this configuration
configs-all = All
configs-is-deleted = This configuration is deleted.
configs-is-new = A new configuration in the group { $group }. No client sees it before you publish.
configs-published = Version { $version }, published by { $user } at { $time }.
configs-published-earlier = The history does not have this version.
configs-nobody-listens = No client is listening.
configs-some-behind = { $count ->
    [one] { $count } of { $all } listeners has not received it yet.
   *[other] { $count } of { $all } listeners have not received it yet.
  }
configs-some-canary = { $count ->
    [one] { $count } of { $all } listeners has the canary content instead.
   *[other] { $count } of { $all } listeners have the canary content instead.
  }
configs-all-have-it = { $count ->
    [one] Its listener has it.
   *[other] All { $count } listeners have it.
  }
configs-version-number = Version { $version }
configs-read-only = Read-only
configs-show-secrets = Show secrets
configs-hide-secrets = Hide secrets
configs-text-of = Content of { $key }
configs-valid = Valid { $syntax }
configs-try = Preview a change

## Listeners

configs-reported-address = Reported address
configs-through = through { $address }
configs-has = Status
configs-connection = Connection
configs-labels = Labels
configs-sdk = SDK
configs-long-poll = Long poll
configs-grpc = gRPC
configs-has-older = Behind
configs-has-tag = Content for tag { $tag }
configs-has-nothing = No content
configs-has-present = Up to date
configs-no-listeners = No client listens to the data ID <code>{ $key }</code> in the group <code>{ $group }</code> and the namespace <code>{ $namespace }</code>. A client must match all three exactly.

## History

configs-change = Change
configs-live = Live
configs-first-version = First version
configs-rolled-back = Rolled back: { $values }
configs-no-versions = The history has no version of this configuration.
configs-roll-back = Roll back
configs-roll-back-to-this = Roll back to this
configs-roll-back-title = Roll back { $key } to version { $version } in
configs-what-changed = What version { $version } changed
configs-from-to = From version { $old } to version { $new }
configs-compare-live = Compare with the live version
configs-open-in-editor = Open in the editor
configs-older-version = From version
configs-newer-version = To version

## The editor

configs-new-title = New configuration in
configs-new-hint = Clients request it by data ID and group.
configs-to-editor = Edit content
configs-open-draft = Open your draft
configs-is-editing = { $user } is editing
configs-draft-saved = Draft, saved at { $time }
configs-no-draft = Editing
configs-draft-unsaved = Not saved as a draft. { $reason }
configs-save-draft = Save draft
configs-discard = Discard draft
configs-review = Review and publish
configs-review-canary = Review canary content
configs-preview = Preview
configs-key-leave = <kbd>Esc</kbd> <kbd>Tab</kbd> leaves the field
configs-key-review = <kbd>Ctrl Enter</kbd> review

## Publishing and merging

configs-publish = Publish
configs-publish-to = { $count ->
    [one] Publish to 1 client
   *[other] Publish to { $count } clients
  }
configs-publish-title = Publish { $key } to
configs-review-hint = Group { $group } · you can undo this afterwards
configs-check-valid = The content is valid { $syntax }
configs-check-newest = Version { $version } is still the newest
configs-check-no-canary = No canary release is in progress
configs-check-is-canary = This completes the canary release. Its clients already have this content
configs-check-attribute = { $name } will be “{ $value }”
configs-check-cleared = { $name } will be empty
configs-revert-after = Undo automatically
configs-revert-never = Never
configs-revert-5m = After 5 minutes
configs-revert-30m = After 30 minutes
configs-revert-2h = After 2 hours
configs-revert-24h = After 24 hours
configs-published-meanwhile = { $user } has published version { $version } in the meantime
configs-deleted-meanwhile = The configuration was deleted in the meantime
configs-merged = Your changes were merged into the latest version. Review the diff again before you publish.
configs-edit-merged = Edit merged content
configs-merge-title = Merge { $key } in
configs-merge = Merge and review
configs-conflicts = { $count ->
    [one] There is 1 conflict. All other changes from both sides are kept.
   *[other] There are { $count } conflicts. All other changes from both sides are kept.
  }
configs-conflict-at = Which version do you want to keep at line { $line }?
configs-side-draft = <b>Your draft</b>
configs-keep-published = The published lines
configs-keep-edited = My lines
configs-keep-both = Both, mine last

## Canary releases

configs-canary-text = Canary content
configs-side-canary = <b>Canary content</b>
configs-canary-show = Show
configs-canary-open-for = Running for { $duration }
configs-canary-none = None in progress. Test a draft on a few listeners before you publish it to all.
configs-canary-closed = No rollout is in progress
configs-canary-how = Write a draft first. Then roll it out in automatic stages when you review it, or choose here which Nacos clients receive it. Nacos calls the latter a gray or beta release.
configs-canary-write = Write a draft
configs-canary-instead = Start a canary release instead
configs-canary-state = { $count ->
    [one] { $count } of { $all } clients has the canary content
   *[other] { $count } of { $all } clients have the canary content
  }
configs-canary-started = It has been running for { $duration }.
configs-canary-started-by = { $user } started it { $duration } ago.
configs-canary-for-label = It targets the label <code>{ $label }</code>.
configs-canary-who = Which listeners receive your draft?
configs-canary-who-has = Which listeners receive the canary content?
configs-canary-by = How to select listeners
configs-canary-by-address = By address
configs-canary-by-label = By label
configs-canary-other-addresses = Other addresses
configs-canary-label = Label
configs-canary-label-hint = Clients set it with <code>-Dnacos.app.conn.labels=zone=canary</code>
configs-canary-label-count = { $count ->
    [one] 1 listener
   *[other] { $count } listeners
  }
configs-canary-no-listeners = No Nacos client is listening. Only Nacos clients can receive a canary release.
configs-canary-apply = Apply selection
configs-canary-start = Start canary release
configs-canary-change = Update canary release
configs-canary-edit = Edit canary content
configs-canary-publish = Review and publish to all
configs-canary-stop = Abort canary release
configs-canary-title = Canary release of { $key } in
configs-canary-hint = All other clients get the live version.
configs-canary-accept-nobody = Continue even though no running client will receive it. Matching clients that start later will.
configs-canary-stop-title = Stop the canary release of { $key } in
configs-canary-stop-hint = Its clients get the live version again. The canary content is not kept.

## Findings of a write

message-ends-canary-release = This ends the canary release of <code>{ $data_id }</code>. An undo does not restore it.
message-canary-release-stays = The canary release of <code>{ $data_id }</code> continues, so its clients do not receive this change.
message-adds-mask = Line { $line } of <code>{ $key }</code> has the mask that viewers see instead of a secret. Clients would get the mask.
message-doubtful-syntax = Line { $line } may not be valid { $syntax }: { $reason }
configs-listeners-incomplete = The list of listeners is incomplete, because a member of the cluster is not responding.

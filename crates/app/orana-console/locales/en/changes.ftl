## Messages of the API

message-change-too-large = The change includes too many configurations. Split it into smaller changes.
message-rule-not-for-dubbo-2-6 = Dubbo 2.6 does not get this rule, because it lists too many addresses.
message-change-without-effect = The providers, weights, timeouts and retries of all registered consumers stay the same.
message-change-weights-ignored = Some consumers use <code>consistenthash</code>, which ignores weights.
message-unknown-change = There is no change { $id }.
message-undo-without-versions = This change did not write any content, or its versions are no longer kept.
message-rule-not-utf8 = <code>{ $data_id }</code> is not valid UTF-8, so it cannot be changed automatically. Use <code>orana rule edit</code>.
message-undo-changed-again = <code>{ $data_id }</code> was changed again. Undo the later changes first, or edit the content.

## Differences

changes-diff = Differences
changes-diff-none = The content is identical.
changes-diff-unchanged = { $count ->
    [one] 1 unchanged line
   *[other] { $count } unchanged lines
  }
changes-diff-hidden = { $count ->
    [one] 1 more line is not shown
   *[other] { $count } more lines are not shown
  }
changes-before = <b>Before</b>
changes-after = <b>After</b>
changes-side-missing = <b>Now</b> · does not exist
changes-side-live = <b>Version { $version }</b> · live now
changes-side-next = <b>Version { $version }</b> · after this change
changes-side-deleted = <b>Deleted</b> · after this change

## The review of a change

changes-nothing = No changes: the content and attributes are already the same.
changes-hidden-writes = { $count ->
    [one] 1 more configuration is neither shown nor counted.
   *[other] { $count } more configurations are neither shown nor counted.
  }
changes-no-receivers = No running client will receive this
changes-receivers = { $count ->
    [one] 1 client will receive this
   *[other] { $count } clients will receive this
  }
changes-more = and { $count } more
changes-checks = Checks
changes-accept-not-utf8 = Publish even though Nacos clients cannot read this content
changes-accept-revision-in-use = Delete even though instances use this metadata revision
changes-accept-invalid = Publish despite validation errors. Clients may fail to parse the content.
changes-undo-title = Undo a change in { $namespaces }

## After a change

changes-notice-done = Change applied
changes-notice-replaced = This change was superseded by a later one
changes-notice-unheard = Version { $version } is live. No client is listening yet
changes-notice-version = { $count ->
    [one] { $reached } of 1 client has version { $version }
   *[other] { $reached } of { $count } clients have version { $version }
  }
changes-notice-reached = { $count ->
    [one] { $reached } of 1 listener has this change
   *[other] { $reached } of { $count } listeners have this change
  }
changes-revert-at = The server will undo this change at { $time }.

## The log

changes-intro = Who changed what, across all protocols, and which requests were denied.
changes-export = Export as CSV
changes-filter = Filter by user, name or changed line
changes-everywhere = All namespaces and the server
changes-period = Period
changes-period-all = Any time
changes-period-1h = Last hour
changes-period-24h = Last 24 hours
changes-period-7d = Last 7 days
changes-period-30d = Last 30 days
changes-none = No change matches these filters.
changes-older = Older changes
changes-one = Change
changes-time = Time
changes-from = From
changes-versions-gone = The history no longer has all versions of this change.

## Changed values

changes-with-values = { $sentence }: { $values }
changes-added = added <code>{ $new }</code>
changes-removed = removed <code>{ $old }</code>
changes-secret = <code>{ $name }</code> changed (value hidden)
changes-value = <code>{ $name }</code> { $old } → { $new }
changes-lines = <code>{ $old }</code> → <code>{ $new }</code>
changes-configs = <a href="{ $link }">{ $count } configurations</a>
changes-instance = { $address } of { $service }

## One sentence for each action of the audit log

changes-rejected = A request by <b>{ $user }</b> was denied: <code>{ $action } { $subject }</code>
changes-rejected-login = <b>{ $user }</b> failed to log in as { $subject }
changes-did-other = <b>{ $user }</b> made the change <code>{ $action } { $subject }</code>
changes-did-write = <b>{ $user }</b> published { $subject }
changes-did-delete = <b>{ $user }</b> deleted { $subject }
changes-did-undo = <b>{ $user }</b> undid a change to { $subject }
changes-did-revert = <b>{ $user }</b> reverted a temporary change to { $subject }
changes-revert-failed = <b>{ $user }</b> could not revert the temporary change { $subject }
changes-did-roll-back = <b>{ $user }</b> rolled back { $subject }
changes-did-restore = <b>{ $user }</b> restored { $subject }
changes-did-import = <b>{ $user }</b> imported { $subject }
changes-did-clone = <b>{ $user }</b> cloned { $subject }
changes-did-weight = <b>{ $user }</b> changed weights of { $subject }
changes-did-share = <b>{ $user }</b> changed the traffic split of { $subject }
changes-did-balance = <b>{ $user }</b> changed the load balancer of { $subject }
changes-did-timeout = <b>{ $user }</b> changed the timeout of { $subject }
changes-did-retries = <b>{ $user }</b> changed the retries of { $subject }
changes-did-disable = <b>{ $user }</b> changed which instances of { $subject } are disabled
changes-did-access = <b>{ $user }</b> changed who may call { $subject }
changes-did-tag = <b>{ $user }</b> changed tags of the instances of { $subject }
changes-did-route = <b>{ $user }</b> changed a route of { $subject }
changes-did-drain = <b>{ $user }</b> drained { $subject }
changes-did-end-drain = <b>{ $user }</b> undrained { $subject }
changes-did-disable-instance = <b>{ $user }</b> disabled { $subject }
changes-did-enable-instance = <b>{ $user }</b> enabled { $subject }
changes-did-change-instance = <b>{ $user }</b> edited { $subject }
changes-did-add-instance = <b>{ $user }</b> added the persistent instance { $subject }
changes-did-remove-instance = <b>{ $user }</b> removed the persistent instance { $subject }
changes-did-change-service = <b>{ $user }</b> changed the settings of { $subject }
changes-did-remove-service = <b>{ $user }</b> removed the service { $subject }
changes-did-call = <b>{ $user }</b> called <code>{ $method }</code> of { $subject } at { $address }
changes-did-release-suspects = <b>{ $user }</b> released the suspect providers of { $subject }
changes-did-release-all-suspects = <b>{ $user }</b> released the suspect providers of all services
changes-did-create-namespace = <b>{ $user }</b> created the namespace { $subject }
changes-did-change-namespace = <b>{ $user }</b> edited the namespace { $subject }
changes-did-delete-namespace = <b>{ $user }</b> deleted the namespace { $subject }
changes-did-log-in = <b>{ $user }</b> logged in
changes-did-change-password = <b>{ $user }</b> changed their password
changes-did-set-up = <b>{ $user }</b> created the first administrator, { $subject }
changes-did-add-user = <b>{ $user }</b> added the user { $subject }
changes-did-change-user = <b>{ $user }</b> changed the user { $subject }
changes-did-remove-user = <b>{ $user }</b> removed the user { $subject }
changes-did-add-token = <b>{ $user }</b> generated a second token for { $subject }
changes-did-remove-token = <b>{ $user }</b> revoked a token of { $subject }
changes-did-add-service-account = <b>{ $user }</b> created the service account { $subject }
changes-did-change-service-account = <b>{ $user }</b> changed the service account { $subject }
changes-did-remove-service-account = <b>{ $user }</b> deleted the service account { $subject }
changes-did-add-rule-url = <b>{ $user }</b> added the rule <code>{ $value }</code> to { $subject }
changes-did-remove-rule-url = <b>{ $user }</b> removed the rule <code>{ $value }</code> from { $subject }
changes-did-add-mapping = <b>{ $user }</b> mapped { $subject } to the application <code>{ $value }</code>
changes-did-remove-mapping = <b>{ $user }</b> removed the application <code>{ $value }</code> from the mapping of { $subject }
changes-did-change-routing = <b>{ $user }</b> made { $changes } changes to the rule URLs and mappings of { $subject }
changes-did-add-group = <b>{ $user }</b> created the group { $subject }
changes-did-change-group = <b>{ $user }</b> changed the group { $subject }
changes-did-remove-group = <b>{ $user }</b> deleted the group { $subject }
changes-did-set-acl = <b>{ $user }</b> set the ACL of <code>{ $subject }</code>
changes-did-back-up = <b>{ $user }</b> made a backup
changes-did-export = <b>{ $user }</b> exported configurations
changes-id = ID
changes-did-enable-rule = <b>{ $user }</b> enabled { $subject }
changes-did-disable-rule = <b>{ $user }</b> disabled { $subject }
changes-did-create-config = <b>{ $user }</b> created { $subject }
message-undo-already-undone = This change is already undone.
changes-unknown-receivers = Cannot determine which clients will receive this
changes-did-import-stats = <b>{ $user }</b> imported counters, versions and times from <code>{ $subject }</code>
changes-did-add-site = <b>{ $user }</b> made this site follow { $subject }
changes-did-change-site = <b>{ $user }</b> changed the link to the site { $subject }
changes-did-remove-site = <b>{ $user }</b> removed the link to the site { $subject }
changes-did-copy-metadata = <b>{ $user }</b> copied { $subject } from another site
changes-did-forget-follower = <b>{ $user }</b> stopped drains from waiting for site { $subject }

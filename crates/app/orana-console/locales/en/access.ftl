## Findings of the self-check

message-check-open-tree = Every client that can connect may read and write the tree, with its instances and Dubbo's rules, mappings, metadata and <code>dubbo.properties</code>. Other configurations, and the ACLs of Dubbo's top directories, need a user.
message-check-open-whole-tree = Every client that can connect may read and write the whole tree, with the instances, rules and configurations of <code>public</code>.
message-check-open-nacos = Every client that can connect may read and write the instances, rules and configurations of all namespaces.
message-check-open-dubbo = Every client that can connect may read and write the providers, consumers and rules below <code>/dubbo</code>.
message-check-open-eureka = Every client that can connect may read, register and remove the instances of applications.
message-check-open-api = Every client that can connect may read, register and remove instances, write mappings and metadata, and read Dubbo's rules, mappings, metadata and <code>dubbo.properties</code> in <code>public</code>. Other configurations and the audit log need a user.
message-check-open-whole-api = Every client that can connect may read everything but accounts, register and remove instances, and write mappings and metadata.
message-check-loopback-clients = Loopback only. Every process on this host may read, register, and write through the client protocols.
message-check-loopback-operators = Loopback only. Every process on this host is an operator.
message-check-dubbo-rejected = All clients are rejected, because this protocol has no passwords.
message-check-no-login-possible = Clients need a user, but cannot send a password without TLS.
message-check-accounts-needed = Clients need an account. They read and write what its role and scopes allow.
message-check-failing-member = This member is not responding, or cannot write.
message-check-slow-disk = The disk of this member takes { $count } ms to flush.
message-check-certificate = A certificate of this member expires within 30 days, or has expired.
message-check-plain-logins = Passwords and tokens are accepted without TLS. Any host on the network path can read them.
message-check-anonymous-certificates = A certificate without a user is an anonymous client, even after its user was removed.
message-check-digest-md5 = { $count ->
    [one] 1 user has a DIGEST-MD5 secret, which is equivalent to the password.
   *[other] { $count } users have a DIGEST-MD5 secret, which is equivalent to the password.
  }
message-check-endless-tokens = { $count ->
    [one] 1 token never expires.
   *[other] { $count } tokens never expire.
  }
message-check-direct-writer = This client has written rules or configurations through its own protocol (<code>{ $protocol }</code>), without review.
message-check-releases = Versions in use: { $versions }.
message-check-development-mode = The server runs in development mode, without authentication.
message-check-no-administrator = There is no administrator yet.
message-check-state-full = The state holds { $bytes } of { $limit } bytes. Beyond that, new data is rejected.
message-check-few-members = The loss of one host stops all writes.
message-check-open-monitor = The monitor service has no passwords, so its clients may report and read all statistics.
message-hint-close-port = Create users with the Application role, then remove this protocol from the <code>anonymous</code> setting.
message-hint-dubbo-certificates = Require client certificates, or add <code>dubbo</code> to the <code>anonymous</code> setting.
message-hint-allow-logins = Enable TLS for this port, or add it to the <code>plain-logins</code> or <code>anonymous</code> setting.
message-hint-show-members = See the <a href="/cluster">Cluster</a> page for the status of each member.
message-hint-slow-disk = Give the data directory a dedicated or faster disk.
message-hint-certificate = Replace its files. The member uses the new ones without a restart.
message-hint-plain-logins = Enable TLS, then remove this protocol from the <code>plain-logins</code> setting.
message-hint-anonymous-certificates = Set <code>anonymous = "none"</code>, so that each certificate needs a user.
message-hint-digest-md5 = Protect data directories and backups.
message-hint-endless-tokens = Set an expiration on new tokens.
message-hint-direct-writer = See the <a href="/changes">Changes</a> page for what it wrote.
message-hint-development-mode = Restart the server without <code>--dev</code>, or the container with <code>NACOS_AUTH_ENABLE=true</code>.
message-hint-no-administrator = <a href="/setup">Create the administrator</a> with the setup secret.
message-hint-state-full = Delete data, or raise the <code>max-state-bytes</code> setting and the memory.
message-hint-few-members = Run three members.
message-hint-open-monitor = Restrict access to this port with a firewall.

## Errors of accounts

message-invalid-account-name = A name can contain up to 64 letters, digits and <code>._-@</code>.
message-administrator-with-scopes = An administrator cannot be limited to scopes, because administrators can edit their own scopes. Choose the Operator role.
message-digest-needs-password = To enable or disable DIGEST-MD5, you must also set a password.
message-wrong-present-password = The current password is incorrect.
message-unknown-account = There is no account <code>{ $name }</code>.
message-invalid-password = The password must have at least 8 characters and at most 1,024 bytes.
message-last-administrator = <code>{ $name }</code> is the last administrator. Create another one first.
message-account-exists = <code>{ $name }</code> already exists, or has just been changed.
message-login-needed = Authentication is required.
message-wrong-credentials = The username, password or token is incorrect, or the token has expired.
message-too-many-logins = Too many failed logins from this address or for this user. Try again in a minute.
message-plain-login = Passwords and tokens are accepted only over TLS or on a loopback port. Enable TLS, or add this protocol to the <code>plain-logins</code> setting.
message-administrator-needed = Only an administrator can manage users and service accounts.

## The page

access-users = Users
access-service-accounts = Service accounts
access-password = My password
access-self-check = Self-check
access-you-are = You are logged in as <b>{ $name }</b>: { $bindings }
access-anonymous = You are not logged in. Anonymous users have these permissions: { $bindings }
access-binding = { $role } in { $scopes }
access-no-administrator = There is no administrator yet
access-no-administrator-hint = Until you create one, there are no users or tokens, and every process on the server host has operator permissions.
access-filter = Filter by name
access-no-match = Nothing matches “<b>{ $words }</b>”.
access-no-service-accounts = No service accounts yet. An application or a script uses one to log in with a generated token.
access-role = Role
access-bindings = Role bindings
access-token = Token
access-further-role = Other role
access-further-scopes = Scopes of the other role
access-no-role = None
access-further-bindings = Other roles in other scopes
access-everywhere = Everything
access-also-by = Other login methods
access-certificate = Certificate
access-expires = Expires
access-expires-in = In { $time }
access-expired = Expired
access-never-expires = Never expires
access-last-use = Last used
access-never-used = Never

## Forms

access-new-user = New user
access-create-user = Create user
access-change-user = Edit user { $name }
access-save-user = Save user
access-new-service-account = New service account
access-create-service-account = Create service account
access-change-service-account = Edit service account { $name }
access-save-service-account = Save service account
access-rotate = Rotate token
access-rotate-title = Rotate the token of { $name }
access-rotate-effect = A second token is generated. The current one stays valid until you revoke it.
access-revoke = Revoke token
access-revoke-title = Revoke token { $id } of { $name }
access-revoke-effect = Clients that still use this token lose access immediately. This cannot be undone.
access-role-hint-drainer = Can only drain instances within its scopes, and cannot read anything else.
access-role-hint-viewer = Read-only access, with secrets masked.
access-role-hint-reader = Can also read secrets, and read through the client protocols.
access-role-hint-client = Can also register and write through the client protocols.
access-role-hint-operator = Can also drain instances and edit rules and configurations.
access-role-hint-admin = Can also manage accounts and members.
access-scopes = Scopes
access-another-scope = Another scope (optional)
access-scopes-hint = A comma-separated list, such as <code>namespace:dev</code>, <code>service:shop*</code> or <code>read:service:bank</code>.
access-lifetime = Lifetime
access-by-certificate = A client certificate with this name logs in as this user
access-by-digest = ZooKeeper clients may log in with SASL DIGEST-MD5
access-password-stays = Leave empty to keep the current password
access-token-created = Copy the new token of { $name } now
access-token-once = It is shown only once, because the server keeps only its hash.
access-all-service-accounts = All service accounts
access-remove-users = Remove user
access-remove-service-accounts = Delete service account
access-remove-title-users = Remove user { $name }
access-remove-title-service-accounts = Delete service account { $name }
access-remove-effect-users = The user is logged out everywhere, and their clients are disconnected. This cannot be undone.
access-remove-effect-service-accounts = Clients that use its tokens lose access immediately. This cannot be undone.
access-present-password = Current password
access-new-password = New password
access-password-hint = At least 8 characters. Your other sessions will be logged out, and applications that use this password must be updated.
access-change-password = Change password
access-password-changed = Your password was changed
access-password-effect = Your other sessions were logged out.

## The self-check

access-check-clean = No issues found
access-level-danger = Critical
access-level-warning = Warning
access-level-ok = Info
access-subject-users = Users
access-subject-tokens = Tokens
access-subject-certificates = Certificates
access-subject-memory = Storage
access-subject-cluster = Cluster
access-subject-sessions = Sessions
access-subject-monitor = Monitor
message-check-clock-skew = The system clock of this member differs from the time of the cluster by { $count } s.
message-hint-clock-skew = Check the time synchronization of its host.
message-check-state-outvoted = The state of this member differs from that of a quorum.
message-hint-state-outvoted = Run `orana cluster resync` for this member, and report the bug.
message-check-state-disputed = The state of this member differs from that of another member.
message-hint-state-disputed = Finish any rolling upgrade and start all members. If the difference stays, take a backup of each member and report the bug.
message-check-task-failed = Background tasks of this member failed recently: { $reason }.
message-hint-task-failed = They restart automatically. Please report this bug with the log of the member.
message-check-backup-failed = The scheduled backup of this member failed: { $reason }.
message-hint-backup-failed = Make the directory of the <code>backup-directory</code> setting writable, or free space there.
message-check-plain-logins-unused = Applications may send passwords without TLS. The audit log has no such login.
message-check-plain-logins-used = Accounts whose password has crossed the network without TLS: { $count }.
message-hint-plain-logins-used = The audit log shows these logins. Give the applications TLS, then remove this protocol from the <code>plain-logins</code> setting.
message-drainer-is-token = Only a service account can have the Drainer role.
message-drain-needs-namespace = { $address } has instances in several of your namespaces. Drain it in each namespace separately.
message-hint-short-passwords = Move these applications to service accounts.
message-check-short-passwords = Applications with a short password: { $count }.
message-two-tokens = { $name } already has two tokens. Revoke the one that is no longer used first.
message-last-token = This is the only token of { $name }. Rotate it first, or delete the service account.
message-invalid-bindings = An account needs 1 to 32 role bindings. Administrator and Drainer cannot be combined with other roles.
message-drainer-without-scopes = The Drainer role needs a scope: enter the application name, or * for all applications.
message-check-imported-sessions = { $count ->
    [one] 1 session comes from ZooKeeper, and other clients can take it over.
   *[other] { $count } sessions come from ZooKeeper, and other clients can take them over.
  }
message-hint-imported-sessions = Restart their applications when convenient. New sessions have secret passwords.
message-check-site-link = The link to this site is down: { $reason }.
message-hint-site-link = <code>orana sites</code> shows how long its instances stay. <code>orana site update</code> changes the link.

## Single sign-on

access-groups = Groups
access-sso = Single sign-on
access-no-groups = No groups yet. People who log in with OIDC or LDAP get the roles of their groups, and are refused without one.
access-new-group = New group
access-create-group = Create group
access-change-group = Edit group { $name }
access-save-group = Save group
access-group-name-hint = <code>oidc:</code> followed by the name of the group, or <code>ldap:</code> followed by its DN.
access-remove-groups = Delete group
access-remove-title-groups = Delete group { $name }
access-remove-effect-groups = Its members lose these roles immediately. The group in your identity provider is not changed.
access-remove-effect-sso-user = All sessions and personal tokens of this user end. They can log in again unless you also disable them in your identity provider.
access-personal-token = Personal token
access-personal-token-hint = A personal token lets <code>orana login --sso</code> act with your roles until your session expires. Never give it to someone else. Pipelines use service accounts.
access-generate-token = Generate token
access-personal-token-created = Paste this token into your terminal
access-personal-token-once = It is shown only once, and expires in { $time }.
message-invalid-group-name = Enter <code>oidc:NAME</code> or <code>ldap:DN</code>, in at most 512 bytes.
message-unknown-group = There is no group <code>{ $name }</code>.
message-sso-no-role = <code>{ $name }</code> is in no group that has a role. Ask an administrator to give one of your groups a role.
message-sso-rejected = Single sign-on was rejected at the step <code>{ $step }</code>. Start the login again. If it keeps failing, an administrator can find the reason in the audit log.
message-sso-unavailable = Single sign-on is unavailable at the step <code>{ $step }</code>. Local users can still log in, and an administrator can find the cause with <code>orana auth test-login</code>.
message-sso-user-unchangeable = A single sign-on user has the roles of their groups. Edit the group instead.
login-with-sso = Log in with single sign-on
login-or-password = Or use a name and password:
login-test-title = Login test
login-test-hint = Copy the URL of this page into the terminal where you started <code>orana auth test-login</code>. Do not give it to anyone else.

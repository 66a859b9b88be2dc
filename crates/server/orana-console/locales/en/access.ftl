## Findings of the self-check

message-check-open-tree = Every client that can connect may read and write the tree, with its instances and Dubbo's rules, mappings, metadata and <code>dubbo.properties</code>. Other configurations, and the access lists of Dubbo's top directories, need a user.
message-check-open-whole-tree = Every client that can connect may read and write the whole tree, with the instances, rules and configurations of <code>public</code>.
message-check-open-nacos = Every client that can connect may read and write the instances, rules and configurations of all namespaces.
message-check-open-dubbo = Every client that can connect may read and write the providers, consumers and rules below <code>/dubbo</code>.
message-check-open-eureka = Every client that can connect may read, register and remove the instances of applications.
message-check-open-api = Every client that can connect may read, register and remove instances, write mappings and metadata, and read Dubbo's rules, mappings, metadata and <code>dubbo.properties</code> in <code>public</code>. Other configurations and the audit log need a user.
message-check-open-whole-api = Every client that can connect may read everything but accounts, register and remove instances, and write mappings and metadata.
message-check-loopback-clients = Loopback only. Every process on this machine may read, register, and write through the client protocols.
message-check-loopback-operators = Loopback only. Every process on this machine is an operator.
message-check-dubbo-refused = All clients are refused, because this protocol has no passwords.
message-check-no-login-possible = Clients need a user, but cannot send a password without TLS.
message-check-accounts-needed = Clients need an account. They read and write what its role and its patterns allow.
message-check-failing-member = This member does not answer, or cannot write.
message-check-slow-disk = The disk of this member takes { $count } ms for a flush.
message-check-certificate = A certificate of this member expires within 30 days, or has expired.
message-check-plain-logins = Passwords and tokens are accepted without TLS. Any machine on their way can read them.
message-check-anonymous-certificates = A certificate without a user is an anonymous client, also after its user was removed.
message-check-digest-md5 = { $count ->
    [one] 1 user has a DIGEST-MD5 secret, which is as good as the password.
   *[other] { $count } users have a DIGEST-MD5 secret, which is as good as the password.
  }
message-check-endless-tokens = { $count ->
    [one] 1 token never expires.
   *[other] { $count } tokens never expire.
  }
message-check-direct-writer = This client has written rules or configurations through its own protocol (<code>{ $frontend }</code>), without review.
message-check-releases = Versions in use: { $versions }.
message-check-development-mode = The server runs in development mode, without authentication.
message-check-no-administrator = There is no administrator yet.
message-check-state-full = The state holds { $bytes } of { $limit } bytes. Beyond that, new data are refused.
message-check-few-members = The loss of one machine stops all writes.
message-check-open-monitor = The monitor service has no passwords, so its clients may report and read all statistics.
message-advice-close-port = Create users with the role Application, then remove this protocol from the setting <code>anonymous</code>.
message-advice-dubbo-certificates = Require client certificates, or add <code>dubbo</code> to the setting <code>anonymous</code>.
message-advice-allow-logins = Enable TLS for this port, or add it to the setting <code>plain-logins</code> or <code>anonymous</code>.
message-advice-show-members = The page <a href="/cluster">Cluster</a> shows the members.
message-advice-slow-disk = Give the data directory a disk of its own, or a faster one.
message-advice-certificate = Replace its files. The member uses the new ones without a restart.
message-advice-plain-logins = Enable TLS, then remove this protocol from the setting <code>plain-logins</code>.
message-advice-anonymous-certificates = Set <code>anonymous = "none"</code>, so that each certificate needs a user.
message-advice-digest-md5 = Protect data directories and backups.
message-advice-endless-tokens = Give new tokens a lifetime.
message-advice-direct-writer = The page <a href="/changes">Changes</a> shows what it has written.
message-advice-development-mode = Restart the server without <code>--dev</code>, or the container with <code>NACOS_AUTH_ENABLE=true</code>.
message-advice-no-administrator = <a href="/setup">Create the administrator</a> with the setup secret.
message-advice-state-full = Delete data, or raise the setting <code>max-state-bytes</code> and the memory.
message-advice-few-members = Run three members.
message-advice-open-monitor = Limit this port with a firewall.

## Errors of accounts

message-invalid-account-name = A name has at most 64 letters, digits and <code>._-@</code>.
message-administrator-with-patterns = An administrator cannot be limited, because it can change its own limits. Choose the role Operator.
message-digest-needs-password = To switch DIGEST-MD5 on or off, set a password, too.
message-wrong-present-password = This is not the present password.
message-unknown-account = There is no account <code>{ $name }</code>.
message-invalid-password = A password has 8 to 1,024 bytes.
message-last-administrator = <code>{ $name }</code> is the last administrator. Create another one first.
message-account-exists = <code>{ $name }</code> exists already, or has just been changed.
message-login-needed = This needs a login.
message-wrong-credentials = The user, the password or the token is wrong, or the token has expired.
message-too-many-logins = Too many logins have failed from this address or for this user. Try again in a minute.
message-plain-login = Passwords and tokens are accepted only over TLS or on a loopback port. Enable TLS, or add this protocol to the setting <code>plain-logins</code>.
message-administrator-needed = Only an administrator changes users and tokens.

## The page

access-users = Users
access-tokens = Tokens
access-password = My password
access-self-check = Self-check
access-you-are = You are logged in as <b>{ $name }</b>, with the role { $role }.
access-anonymous = You are not logged in. Visitors like you have the role { $role }.
access-your-limits = It applies to { $patterns }.
access-no-administrator = There is no administrator yet
access-no-administrator-hint = Until there is one, every process on the machine of the server is an operator, and there are no users or tokens.
access-filter = Filter by name
access-no-match = Nothing matches “<b>{ $words }</b>”.
access-no-tokens = There is no token. A token lets a script or an application in without the password of a person.
access-role = Role
access-applies = Applies to
access-everywhere = Everything
access-also-by = Also logs in by
access-certificate = Certificate
access-expires = Expires
access-expires-in = In { $time }
access-expired = Expired
access-never-expires = Never expires
access-last-use = Last use
access-never-used = Never

## Forms

access-new-user = New user
access-create-user = Create the user
access-change-user = Change the user { $name }
access-save-user = Change the user
access-new-token = New token
access-create-token = Create the token
access-role-hint-drainer = Only drains the instances of its patterns, and reads nothing else.
access-role-hint-viewer = Reads, with secrets masked.
access-role-hint-client = Also registers and writes through the client protocols.
access-role-hint-operator = Also drains, and changes rules and configurations.
access-role-hint-admin = Also changes users, tokens and members.
access-patterns = Limit to
access-patterns-hint = Patterns with commas between them, such as <code>namespace:dev</code>, <code>service:shop*</code> or <code>read:service:bank</code>.
access-lifetime = Lifetime
access-by-certificate = A client certificate with this name logs in as this user
access-by-digest = ZooKeeper clients may log in with SASL DIGEST-MD5
access-password-stays = Empty keeps the present one
access-token-created = Copy the token { $name } now
access-token-once = It is shown only once, because the server keeps only its hash.
access-all-tokens = All tokens
access-remove-users = Remove the user
access-remove-tokens = Revoke the token
access-remove-title-users = Remove the user { $name }
access-remove-title-tokens = Revoke the token { $name }
access-remove-effect-users = Its sessions end, and its clients lose their connections. This cannot be undone.
access-remove-effect-tokens = Programs with this token are refused from now on. This cannot be undone.
access-present-password = Present password
access-new-password = New password
access-password-hint = At least 8 characters. All your other sessions end, and applications that use your password must get the new one.
access-change-password = Change the password
access-password-changed = Your password is changed
access-password-effect = All your other sessions have ended.

## The self-check

access-check-clean = Nothing needs a decision
access-level-danger = Needs a change now
access-level-warning = Needs a decision
access-level-ok = For information
access-subject-users = Users
access-subject-tokens = Tokens
access-subject-certificates = Certificates
access-subject-memory = Storage
access-subject-cluster = Cluster
access-subject-monitor = Monitor
message-check-backup-failed = The scheduled backup of this member failed: { $reason }.
message-advice-backup-failed = Make the directory of the setting <code>backup-directory</code> writable, or free space there.
message-check-plain-logins-unused = Applications may send passwords without TLS. The audit log has no such login.
message-check-plain-logins-used = Accounts whose password has crossed the network without TLS: { $count }.
message-advice-plain-logins-used = The audit log shows these logins. Give the applications TLS, then remove this protocol from the setting <code>plain-logins</code>.
message-drainer-is-token = Only a token can have the role Drainer.
message-drainer-without-patterns = Limit the role Drainer to the name of its application, or enter * for all.
message-check-imported-sessions = { $count ->
    [one] 1 session comes from ZooKeeper, and other clients can take it over.
   *[other] { $count } sessions come from ZooKeeper, and other clients can take them over.
  }
message-advice-imported-sessions = Restart their applications when it suits you. New sessions have secret passwords.
message-check-site-link = The link to this site is down: { $reason }.
message-advice-site-link = <code>orana sites</code> shows how long its instances stay. <code>orana site update</code> changes the link.

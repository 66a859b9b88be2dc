## Words that many pages use

cancel = Cancel
close = Close
copy = Copy
delete = Delete
edit = Edit
undo = Undo
filter = Filter
search = Search
name = Name
namespace = Namespace
password = Password
reason = Reason
more-actions = More actions
actions = Actions
sections = Sections
select-all = Select all
select-row = Select { $name }
selected = <span data-picked></span> selected
pager-rows = { $first } to { $last } of { $count }
pager-previous = Previous
pager-next = Next
duration-seconds = { $count } s
duration-minutes = { $count } min
duration-hours = { $count } hours
duration-days = { $count } days
protocol-zookeeper = ZooKeeper
protocol-nacos = Nacos
protocol-eureka = Eureka
protocol-dubbo = Dubbo
protocol-http = HTTP
protocol-import = Import
role-drainer = Drainer
role-viewer = Viewer
role-reader = Reader
role-client = Application
role-operator = Operator
role-admin = Administrator

## The frame

section-overview = Overview
section-services = Services
section-applications = Applications
section-configs = Configurations
section-rules = Rules
section-monitor = Monitor
section-changes = Changes
section-clients = Clients
section-tree = Tree
section-cluster = Cluster
section-namespaces = Namespaces
section-access = Access
frame-inspect = Inspect
frame-administer = Administration
frame-skip = Skip to content
frame-navigation = Main navigation
frame-menu = Menu
frame-breadcrumb = Breadcrumb
frame-theme = Toggle dark mode
frame-search-all = Search in all namespaces
frame-search-hint = Search name, IP or content
frame-services = { $count ->
    [one] 1 service
   *[other] { $count } services
  }
frame-manage-namespaces = Manage namespaces
frame-as-command = Equivalent command
frame-show-changes = The list has changed. Refresh
frame-copied = Copied
frame-offline = The server is not responding. Last updated
frame-development-mode = Development mode: no authentication.
frame-development-mode-hint = Anyone who can reach this server can read and change all data. Do not use it in production.
frame-read-only = This member is not accepting changes from operators. Clients can still read.
frame-open-cluster = Open cluster
frame-see-manual = For help, see <code>{ $path }</code> in the manual.
frame-to-overview = Go to overview
frame-keys = Keyboard shortcuts
frame-keys-on = Enable single-key shortcuts
frame-keys-rows = Next and previous row
frame-keys-select = Select row
frame-keys-go = Go to services, configurations, rules

## Login

login-log-in = Log in
login-log-out = Log out
login-set-up = Create administrator
login-secret = Setup secret
login-secret-hint = The setup secret is in the file <code>setup-secret</code> in the data directory of the server.

## The heading of an error, by its code

error-bad-request = Invalid request
error-unauthorized = Login failed
error-forbidden = Permission denied
error-not-found = Not found
error-method-not-allowed = Method not allowed
error-request-timeout = The request timed out
error-conflict = Not possible in the current state
error-last-instance = Consumers would have no provider
error-service-in-use = The service is in use
error-precondition-failed = Modified by someone else
error-payload-too-large = Request too large
error-invalid-field = Invalid value
error-invalid-content = The content has validation errors
error-precondition-required = The version to replace is missing
error-too-many-requests = Too many attempts
error-internal = Internal server error
error-bad-gateway = Invalid response from an upstream server
error-unavailable = Temporarily unavailable
error-other = The request failed

## Messages of the API

message-missing-field = A required field is empty.
message-no-such-page = There is no such page.
message-too-many-fields = A form has at most { $limit } fields. Select fewer rows.
message-unknown-namespace = There is no namespace <code>{ $namespace }</code>.
message-unreadable-value = <code>{ $value }</code> is not valid here.
message-not-permitted = Your account does not have the required role or scope, or an ACL protects this resource. Ask an administrator for access.
message-no-quorum = The cluster has lost quorum. Nothing was changed; try again when quorum is restored.
message-state-full = The storage is full. Delete data, or raise <code>max-state-bytes</code>.
message-quota-exceeded = The namespace <code>{ $namespace }</code> has reached its quota. Delete data, or raise <code>namespace-quotas</code>.
message-outcome-unknown = The change may or may not have been applied. Check the Changes page before you try again.
message-invalid-change-id = This is not a valid change ID.
message-rules-contested = Others keep changing these rules. Try again.
message-rules-too-expensive = The effect of the rules on <code>{ $service }</code> is unknown, because applying them to its providers is too much work. Look for very long rules or provider URLs.
message-compared-instances = Select 2 to 8 instances.

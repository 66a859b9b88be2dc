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
frame-administer = Administer
frame-skip = Skip to the content
frame-navigation = Main navigation
frame-menu = Menu
frame-breadcrumb = Breadcrumb
frame-theme = Light or dark
frame-search-all = Search in all namespaces
frame-search-hint = Search name, IP address or text
frame-services = { $count ->
    [one] 1 service
   *[other] { $count } services
  }
frame-manage-namespaces = Manage namespaces
frame-as-command = The same as a command
frame-show-changes = The list has changed. Show it
frame-copied = Copied
frame-offline = The server does not answer. This page is from
frame-development-mode = Development mode: no authentication.
frame-development-mode-hint = Anyone who can reach this server can read and change all data. Do not use it in production.
frame-read-only = This member accepts no changes from operators now. Clients can still read.
frame-open-cluster = Open the cluster
frame-to-overview = Go to the overview
frame-keys = Keyboard shortcuts
frame-keys-on = Use single keys as shortcuts
frame-keys-rows = Next and previous row
frame-keys-select = Select the row
frame-keys-go = Go to services, configurations, rules

## Login

login-log-in = Log in
login-log-out = Log out
login-set-up = Create the administrator
login-secret = Setup secret
login-secret-hint = The setup secret is in the file <code>setup-secret</code> in the data directory of the server.

## The heading of an error, by its code

error-bad-request = The request cannot be read
error-unauthorized = The login has failed
error-forbidden = Your account may not do this
error-not-found = Not found
error-method-not-allowed = This is not possible here
error-request-timeout = The request took too long
error-conflict = This is not possible now
error-last-instance = Consumers would have no provider
error-service-in-use = The service is in use
error-precondition-failed = Someone else has changed it
error-payload-too-large = This is too large
error-invalid-field = A value is not valid
error-invalid-text = The text has errors
error-precondition-required = The version to replace is missing
error-too-many-requests = Too many attempts
error-internal = The server has failed
error-bad-gateway = Another server did not answer correctly
error-unavailable = The server cannot do this now
error-other = The request has failed

## Messages of the API

message-missing-field = A required field is empty.
message-no-such-page = There is no such page.
message-too-many-fields = A form has at most { $limit } fields. Select fewer rows.
message-unknown-namespace = There is no namespace <code>{ $namespace }</code>.
message-unreadable-value = <code>{ $value }</code> is not valid here.
message-not-permitted = Your account lacks the role or the grant for this, or an access list protects it. An administrator can change that.
message-no-majority = Too few members of the cluster answer. Nothing was changed; try again when they are back.
message-state-full = The storage is full. Delete data, or raise <code>max-state-bytes</code>.
message-quota-exceeded = The namespace <code>{ $namespace }</code> has reached its quota. Delete data, or raise <code>namespace-quotas</code>.
message-outcome-unknown = The change may or may not have been made. Look at the list of changes before you try again.
message-invalid-change-id = This is not the number of a change.
message-rules-contested = Others keep changing these rules. Try again.
message-compared-instances = Select 2 to 8 instances.

## Members and the cluster

no_quorum = The cluster has lost quorum.
    .advice = { $provisional_registrations ->
        [none] Clients of { $member } can read, but not write.
       *[other] Nacos, Eureka and HTTP clients still register at { $member }, which keeps { $provisional_registrations } of their registrations in memory. ZooKeeper clients cannot write, and configs cannot change.
    } Start the missing members, or fix the network between them.
unreachable = Member { $member } is not responding.
    .advice = Its clients move to the other members. Restart it, and it will catch up. If its disk was lost, start it with an empty data directory.
read_only = Member { $member } is rejecting writes.
    .advice = Its disk is full or failing. Free up space or repair the disk, and the member will recover.
slow_disk = A disk flush takes { $flush_ms } ms on member { $member }.
    .advice = Each write waits for a quorum of members to flush. Give the data directory a dedicated or faster disk.
storage_near_limit = Storage is { $percent }% full.
    .advice = At the limit, new data is rejected. Delete data, or raise `max-state-bytes` and the memory.
certificate_expiry = A certificate of member { $member } is valid only until { $expires_at }.
    .advice = Replace its files. The member uses the new ones without a restart.
clock_skew = The clock of member { $member } is off by { $seconds } s.
    .advice = Check the time synchronization of its host.
state_outvoted = The state of member { $member } differs from that of a quorum.
    .advice = Run `orana cluster resync` for this member, and report the bug.
state_disputed = The state of member { $member } differs from that of another member.
    .advice = Finish any rolling upgrade and start all members. If the difference stays, take a backup of each member and report the bug.
task_failed = Background tasks have failed on member { $member }: { $tasks }.
    .advice = They restart automatically. Please report this bug with the log of the member.
backup_failed = The scheduled backup of member { $member } has failed.
    .advice = Reason: { $reason }. Earlier backups are kept. Make `backup-directory` writable, or free space there.
no_administrator = There is no administrator yet.
    .advice = Until you create one with `orana user setup NAME`, any user on the server's host can change everything.
webhook_failing = The webhook { $webhook } gets no notifications.
    .advice = They are retried. Reason: { $reason }.
site_link_down = The link to site { $site } is down.
    .advice = { $reason ->
        [none] {""}
       *[other] Reason: { $reason }.
    } `orana sites` shows how long its instances stay, and `orana site update` changes the link.
mirror_failing = Orana cannot mirror Nacos.
    .advice = { $reason ->
        [none] {""}
       *[other] Reason: { $reason }.
    } Nacos drops the instances that have moved to Orana after two minutes, and Orana drops those of Nacos after ten. Check the nodes and the credentials; `orana migration start` replaces them.
pod_watch_failing = Orana cannot watch the pods in Kubernetes.
    .advice = { $reason ->
        [none] {""}
       *[other] Reason: { $reason }.
    } No further instance is hidden because of its pod, and unready pods are listed again after a minute. New pods with Orana's readiness gate stay unready. Check the API server, and that Orana may list and watch pods.
pod_gate_failing = Orana cannot open the readiness gates of pods, so their rolling updates are waiting.
    .advice = { $reason ->
        [none] {""}
       *[other] Reason: { $reason }.
    } Orana needs the permission to patch `pods/status`. With the Helm chart, set `kubernetes.readinessGate=true`.
undecodable = The record { $record } cannot be read.
    .advice = It is corrupted, or a newer version has written it.

## Services and their instances

no_provider = { $service } has no instances.
    .advice = { $consumers ->
        [0] {""}
        [one] 1 consumer is waiting.
       *[other] { $consumers } consumers are waiting.
    }
none_serving = No instance of { $service } is serving.
    .advice = { $consumers ->
        [0] {""}
        [one] 1 consumer is waiting.
       *[other] { $consumers } consumers are waiting.
    }
blocked = { $callers_count ->
        [1] { $callers }
        [2] { $callers }
       *[other] Consumers
    } cannot call { $service }.
    .advice = The rule `{ $rule }` leaves { $consumers ->
        [0] its consumers
        [one] 1 consumer
       *[other] { $consumers } consumers
    } without a provider.
degraded = Only { $serving } of { $total } instances of { $service } are serving.
error_jump = { $error_share } of calls to { $service } are failing.
    .advice = The usual error rate is { $usual_share }. { $method ->
        [none] {""}
       *[other] Most errors are in `{ $method }`.
    }
remote_only = The calls to { $service } go to { $sites }.
    .advice = No instance at this site is serving.
instances_lost = { $down_count } services are down.
    .advice = At about the same time, { $instances } { $instances ->
        [one] instance
       *[other] instances
    } stopped without deregistering, leaving none for { $down }. Check whether they share a host or a network, and whether they can reach the cluster.
expired = { $registrations ->
        [one] A registration on host { $host } has expired.
       *[other] { $registrations } registrations on host { $host } have expired.
    }
    .advice = A process may have crashed.
self_preservation = Self-preservation keeps the instances on host { $host }.
    .advice = Many clients missed heartbeats at the same time, so their instances stay listed for now. Check the network.
client_reconnecting = { $address } has lost its registration { $times } times in ten minutes.
    .advice = Check for restarts, long pauses and proxy timeouts.
address_conflict = Clients on several hosts register { $address }: { $hosts }.
    .advice = Set the IP address that each one registers.
unusual_address = An instance of { $service } has registered { $address }, but connects from { $source }.
    .advice = Its siblings register the address from which they connect, so consumers may not reach this one. Check for a Docker bridge, a VPN or a second network interface, and set the IP address that it registers. { $instances ->
        [1] {""}
       *[other] { $instances } instances are affected.
    }
duplicate_instance_id = Several processes of { $service } use the Eureka instance ID `{ $instance_id }`.
    .advice = They run at { $hosts }, but only { $address } is listed. Give each one its own `eureka.instance.instance-id`.
address_reused = { $service } lists { $address } for `{ $application }`, but `{ $other }` runs there.
    .advice = The registration is persistent, as with `dynamic=false`, so it has probably outlived its process. Remove it.
unreadable_entry = The node `{ $entry }` among the instances of { $service } is not a valid instance.
    .advice = Curator, which Spring Cloud Zookeeper and Dubbo use, can then fail to read the whole list. Delete the node.
conflicting_rules = `{ $application }` and `{ $other }` both provide { $service }, but their rules route its calls differently.
    .advice = A Dubbo consumer applies only the rules of the first provider in its list, and applies them to all providers. Give both applications the same tag and condition rules, or tag the instances with `dubbo.tag`.
gate_timed_out = { $address } serves { $service }, although it has never passed its readiness probe.
    .advice = The gate has released it after the maximum wait. Check that it has started, and that it listens on the address that it registers. { $instances ->
        [1] {""}
       *[other] { $instances } instances are affected.
    }
inherited_disable = { $address } of { $service } is still disabled by an override for an earlier process.
    .advice = Enable it if the reason no longer applies. { $instances ->
        [1] {""}
       *[other] { $instances } instances are affected.
    }
short_pre_stop_sleep = Calls to { $service } can fail when a pod of { $workload } stops.
    .advice = Its consumers need { $needed_seconds } s to drop a pod, but the pod gets SIGTERM after { $seconds } s. Add `lifecycle: {"{"}preStop: {"{"}sleep: {"{"}seconds: { $needed_seconds }{"}}}"}` to the container { $container }, and `terminationGracePeriodSeconds: { $grace_seconds }` to the pod.
instances_unreachable = { $service } is not reachable at { $addresses }.
    .advice = This member connects to { $reached ->
        [one] 1 other instance
       *[other] { $reached } other instances
    }. Check the address that the application registers, the address on which it listens, and firewalls.
instances_reachable = This member connects to { $reached ->
        [one] the instance
       *[other] all { $reached } instances
    } of { $service } that it has tried.
reachability_unknown = This member connects to no instance of { $service }.
    .advice = That proves nothing, because it may have no route to them, or they may be outside `health-check-networks`. Test from the host of a consumer.
drained = { $address } is drained.

## Why an instance is not serving

missed_heartbeats = { $address } has stopped sending heartbeats.
disconnected = { $address } has lost its connection to the registry.
reported_down = { $address } reports that it is down.
failed_check = { $address } is failing its health check.
pod_not_ready = The pod at { $address } is failing its readiness probe.
pod_out_of_memory = A container of the pod { $pod } ran out of memory and was killed.
pod_evicted = The pod { $pod } was evicted from the node { $node }.
last_instance_crashed = Its last instance, { $address }, stopped without deregistering.
protect_threshold_reached = The service has reached its protect threshold, so Nacos clients still call { $instances ->
        [one] 1 unhealthy instance.
       *[other] { $instances } unhealthy instances.
    }
    .advice = Drain or disable an instance to stop its calls.
disabled_by_client = { $address } has registered itself as disabled or out of service.
disabled_by_operator = { $address } was disabled by { $user }.
zero_weight = { $address } has the weight 0.
starting = { $address } is still starting.
pod_terminating = The pod at { $address } is terminating or gone.

## Configs and rules

invalid = The rule { $config } has an error.
    .advice = Consumers ignore it or keep using the previous version.
no_match = The rule { $config } has no effect.
    .advice = No registered process reads this kind of rule under its name.
misplaced = The rule { $config } has no effect.
    .advice = Dubbo reads rules only in the group `dubbo`.
invalid_yaml = The config { $config } is not valid YAML.
    .advice = Line { $line }: { $reason }. Running applications keep their values, but the next one will fail at startup. Fix it, or roll it back.
doubtful_yaml = The config { $config } may not be valid YAML.
    .advice = Line { $line }: { $reason }. Spring's parser is more lenient than Orana's here, and may accept it.
octal_number = Line { $line } of { $config } has a number with a leading zero, which Spring reads as octal.
    .advice = Quote the value to keep its digits.
canary_release = A canary release of { $config } is in progress.
    .advice = Its clients get its content, also after later changes. Publish it to all clients, or stop the release.
rollout_paused = The rollout of { $config } is paused.
    .advice = The canaries keep the new content until an operator resumes or aborts it.
rollout_rolled_back = The rollout of { $config } was rolled back.
canary_not_recovered = Canary { $hosts } has not recovered from the rollout of { $config }; restart it.
    .advice = It has the previous content again, but still fails. Spring keeps a value that it could not bind until the next start.

## Clients

unresolved_subscription = { $application ->
        [none] A client
       *[other] { $application }
    } cannot find { $service }.
    .advice = { $processes ->
        [one] 1 process gets
       *[other] { $processes } processes get
    } an empty instance list.
config_not_found = { $application ->
        [none] A client
       *[other] { $application }
    } cannot find the config { $config }.
    .advice = { $processes ->
        [one] 1 process listens
       *[other] { $processes } processes listen
    } to it.
stale_client = { $client } has not received a change of { $name } for more than a minute.
    .advice = { $processes ->
        [one] 1 process
       *[other] { $processes } processes
    } may be hanging.
client_rejected = Requests of { $client } keep being rejected.
    .advice = The latest one came from { $host }: { $reason }. Check the credentials and role bindings.
token_revoked = Clients on { $hosts } still use a revoked token of { $account }.
    .advice = { $revoked_by } revoked it at { $revoked_at }. { $instances_count ->
        [0] {""}
       *[other] These instances of the account were lost right after that: { $instances }.
    } Give them a valid token, and restart them.
grpc_port_blocked = Nacos clients on { $hosts } log in as { $account }, and then send no request.
    .advice = They probably cannot reach the gRPC port, which is 9848, or the port in their server address plus 1000. Open it in firewalls, security groups, proxies and port mappings.
stray_namespace = Clients use the namespace name { $name } as an ID.
    .advice = That puts them into a separate namespace, which `orana instance list -n id:{ $name }` shows. Set their namespace to `{ $namespace_id }`.

## How a name that exists differs from the requested one

near_namespace = `{ $name }` is requested in namespace `{ $requested }`, but exists in `{ $actual }`.
    .advice = Check the namespace ID on both sides.
near_group = `{ $name }` is requested in group `{ $requested }`, but exists in `{ $actual }`.
    .advice = Check the group on both sides.
near_cluster = `{ $name }` is requested in cluster `{ $requested }`, but is serving only in `{ $actual }`.
    .advice = Check the cluster name on both sides.
near_version = `{ $name }` is requested with version `{ $requested }`, but provided with `{ $actual }`.
    .advice = Check `version` on both sides.
near_dubbo_group = `{ $name }` is requested with Dubbo group `{ $requested }`, but provided with `{ $actual }`.
    .advice = Check `group` on both sides.
near_extension = `{ $requested }` does not exist, but `{ $actual }` does.
    .advice = Check the file extension in the client's settings.
near_name = `{ $requested }` is requested, but the name is `{ $actual }`.
    .advice = Check the spelling, package or profile.
near_no_mapping = No mapping leads to the Dubbo 3 application `{ $application }`.
    .advice = If it provides `{ $interface }`, give it a metadata center or set `provided-by` on the consumer.
near_register_mode = `{ $application }` registers only as an application, where a Dubbo 2 consumer does not look for `{ $interface }`.
    .advice = Set `register-mode=all` on the provider.

## What clients get for a name

serving = { $serving } of { $total } instances of `{ $service }` are serving.
config_exists = The config `{ $config }` exists in namespace `{ $namespace }`, group `{ $group }`.
    .advice = { $listeners ->
        [0] No client listens to it, so running applications do not get its changes. Check that their import has refresh enabled, and that no local failover file replaces it.
       *[other] If an application that has it uses another value, a local file, an environment variable or another config takes precedence.
    }
service_lost = `{ $name }` has lost all its instances in namespace `{ $namespace }`.
    .advice = `orana events` shows when and why.
name_missing = No instance or config has the name `{ $name }` in namespace `{ $namespace }`, group `{ $group }`.
not_registered = The process on { $host } listens to `{ $config }`, but has registered no instance.
    .advice = If it should provide the service, check its discovery settings and its log.
registration_rejected = A client on { $host } tries to register it, and is rejected: { $reason }.
    .advice = Check its credentials. In a Eureka URL, characters such as `@` in the password must be percent-encoded.
registry_not_fetched = `{ $client }` sends heartbeats, but has not fetched the registry lately.
    .advice = Check `eureka.client.fetch-registry`.
client_absent = `{ $client }` does not subscribe or listen to `{ $name }`.
    .advice = `orana client get` shows what it asks for.
clients_unknown = The clients of these members are missing, because they are not responding: { $members }.
only_tagged = Every instance has a tag, such as `{ $tag }`, so Dubbo calls without a matching tag find no provider.
only_triple = Every instance offers only the Triple protocol, which `{ $application }` cannot call with Dubbo { $release }.
newer_serialization = Every instance asks for the serialization `{ $serialization }`, which Dubbo { $release } of `{ $application }` does not include.
    .advice = Set `serialization=hessian2` on the providers, or add the extension to the consumer.
method_missing = { $address } lacks the method `{ $method }`, which other instances offer.
    .advice = It may run an older build. Java consumers since Dubbo 2.7 still send it those calls.
mixed_frameworks = { $address } is a Dubbo port, but Spring Cloud callers get it with the HTTP instances of this name.
    .advice = Give `dubbo.application.name` another value than `spring.application.name`, or register Dubbo in another group.
other_vip_address = Every instance has another Eureka VIP address, such as `{ $vip_address }`, and Spring Cloud looks up that name.
    .advice = Check `eureka.instance.virtual-host-name`.
note = { $message }

## Why calls leave this site, or stay

site_stays_by_policy = Calls to `{ $service }` stay at this site, because its policy is `local`.
    .advice = Other sites have { $instances } { $instances ->
        [one] instance.
       *[other] instances.
    }
site_stays_served = Calls to `{ $service }` stay at this site, because a local instance is serving.
site_stays_alone = Calls to `{ $service }` cannot leave this site, because its list has no instance of another site.
site_leaves_by_policy = Calls to `{ $service }` can go to { $sites }, because its policy is `both`.
site_leaves_by_mapping = Calls to `{ $service }` can go to { $sites }, because consumers with application discovery also call `{ $applications }`.
site_leaves_absent = Calls to `{ $service }` go to { $sites }, because it has no instance at this site.
site_leaves_unserved = Calls to `{ $service }` go to { $sites }, because no local instance is serving.
site_excluded = The link to { $site } is limited to other namespaces or services.
site_has_none = { $site } has no instance of `{ $service }`.
site_has_no_usable = The instances of { $site } are not serving, or have the address of a local instance.
site_no_response = { $site } is not responding, so this site does not know whether it has instances.
site_no_response_with_copies = { $site } is not responding.
    .advice = The list of its instances is { $seconds } s old.
site_not_followed = The link to { $site } is in the state `{ $state }`, so its instances may be old or missing.
    .advice = `orana sites` says why.

## The server's settings

open_port = Anyone who reaches the `{ $protocol }` port { $address } can write rules.
    .advice = { $protocol ->
        [nacos] Clients without an account may read and write the instances, rules and configs of all namespaces.
        [dubbo] Clients without an account may read and write the providers, consumers and rules below `/dubbo`.
       *[zookeeper] { $protects_configs ->
            [true] Clients without an account may read and write the tree, with its instances and Dubbo's rules, mappings, metadata and `dubbo.properties`. Other configs, and the ACLs of Dubbo's top directories, need a user.
           *[false] Clients without an account may read and write the whole tree, with the instances, rules and configs of `public`.
        }
    } Create users with the role `client`, then remove this protocol from `anonymous`.
open_registration = Anyone who reaches the `{ $protocol }` port { $address } can read, register and remove instances.
    .advice = { $protocol ->
        [eureka] {""}
       *[http] { $protects_configs ->
            [true] Clients without an account may also write mappings and metadata, and read Dubbo's rules, mappings, metadata and `dubbo.properties` in `public`. Other configs and the audit log need a user.
           *[false] Clients without an account may also write mappings and metadata, and read everything but accounts.
        }
    } Create users with the role `client`, then remove this protocol from `anonymous`.
loopback_port = The `{ $protocol }` port { $address } is loopback only.
    .advice = { $has_administrator ->
        [true] Every process on this host may read, register, and write through the client protocols.
       *[false] Every process on this host is an operator.
    }
protected_port = Clients of the `{ $protocol }` port { $address } need an account.
    .advice = They read and write what its role and scopes allow.
no_login_possible = No client can log in at the `{ $protocol }` port { $address }.
    .advice = { $protocol ->
        [dubbo] This protocol has no passwords. Require client certificates, or add `dubbo` to `anonymous`.
       *[other] Clients need a user, but cannot send a password without TLS. Enable TLS for this port, or add it to `plain-logins` or `anonymous`.
    }
open_monitor = The monitor service at { $address } has no passwords.
    .advice = Its clients may report and read all statistics. Restrict access to this port with a firewall.
plain_logins = `{ $protocol }` accepts passwords and tokens without TLS.
    .advice = Any host on the network path can read them. Enable TLS, then remove this protocol from `plain-logins`.
plain_logins_used = { $accounts ->
        [one] 1 account has
       *[other] { $accounts } accounts have
    } logged in to `{ $protocol }` without TLS.
    .advice = The audit log shows these logins. Give the applications TLS, then remove this protocol from `plain-logins`.
plain_logins_unused = Applications may send passwords to `{ $protocol }` without TLS.
    .advice = The audit log has no such login.
anonymous_certificates = A certificate without a user is an anonymous client, even after its user was removed.
    .advice = Set `anonymous = "none"`, so that each certificate needs a user.
development_mode = The server runs in development mode, without authentication.
    .advice = Restart the server without `--dev`, or the container with `NACOS_AUTH_ENABLE=true`.
few_members = The loss of one host stops all writes.
    .advice = Run three members.
digest_secrets = { $users ->
        [one] 1 user has
       *[other] { $users } users have
    } a DIGEST-MD5 secret, which is equivalent to the password.
    .advice = Protect data directories and backups.
short_passwords = { $users ->
        [one] 1 application has
       *[other] { $users } applications have
    } a short password.
    .advice = Move these applications to service accounts.
endless_tokens = { $tokens ->
        [one] 1 token never expires.
       *[other] { $tokens } tokens never expire.
    }
    .advice = Give new tokens an expiration, for example with `--for`.
imported_sessions = Other clients can take over { $sessions ->
        [one] 1 session
       *[other] { $sessions } sessions
    } from ZooKeeper.
    .advice = Restart their applications when convenient. New sessions have secret passwords.
direct_writer = A `{ $protocol }` client on { $host } has written rules or configs without the API.
    .advice = The audit log shows its changes.
dubbo_versions = Dubbo versions in use: { $versions }.
unknown = A newer version of Orana has more to say about this.

# Sites: the links on the Cluster page, and the instances of a service at other sites.

## Remote instances

protocol-site = Another site
services-via-site = via another site
message-remote-instance = <code>{ $address }</code> is registered at the site <b>{ $site }</b>. Change it there, or drain its address here.
sites-registered-at = At the site { $site }
sites-changed-there = Only that site can change or remove it.
sites-last-answer = Last answer of its site

## The links on the Cluster page

sites-title = Sites
sites-site = Site
sites-follows = This site is <b>{ $site }</b>
sites-no-links = This site follows no other. <code>orana site create</code> adds one.
sites-link-connecting = Connecting
sites-link-following = Following
sites-link-no-answer = Does not answer
sites-link-refused = Refused
sites-link-unknown = Unknown
sites-column-lag = Lag
sites-column-age = Since the last answer
sites-column-services = Services
sites-column-instances = Instances
sites-column-shown = In the lists of clients
sites-copies-end = The instances of <b>{ $site }</b> stay until { $time }, unless it answers.
sites-skipped = { $count ->
    [one] { $count } instance of <b>{ $site }< not copied.
   *[other] b> is/{ $count } instances of <b>{ $site }</b> are not copied.
  }
sites-error = <b>{ $site }</b> · { $error }

## The sites of a service

sites-this-site = { $site } <small>this site</small>
sites-list = List
sites-taking-calls = { $count ->
    [one] { $count } takes calls
   *[other] { $count } take calls
  }
sites-has-none = Has none
sites-waiting = Waiting
sites-shown = { $count } in the lists of clients
sites-excluded = Not copied by the link
sites-link-with-age = { $state }; the list is { $age } old
sites-change-policy = Change the policy
sites-set-policy = Set the policy
sites-policy-title = Other sites for { $name }
sites-policy-effect = The clients of this site get their new lists at once. Each site has its own policies.
sites-policy-question = When do clients get the instances of other sites?
sites-policy-fallback = Only as a fallback
sites-policy-both = Always
sites-policy-local = Never
sites-policy-hint-fallback = While no local instance takes calls. This is the default.
sites-policy-hint-both = Beside the local ones. Clients spread their calls over all sites, unless they prefer a zone.
sites-policy-hint-local = Calls fail if no local instance takes them.
sites-policy-applications = Consumers with application discovery read the lists of { $applications }. These get the same policy, for all their interfaces.
changes-did-site-policy-fallback = <b>{ $user }</b> set the site policy of { $subject } to <code>fallback</code>
changes-did-site-policy-both = <b>{ $user }</b> set the site policy of { $subject } to <code>both</code>
changes-did-site-policy-local = <b>{ $user }</b> set the site policy of { $subject } to <code>local</code>
problem-remote-only = Served only by { $reason }
problem-cause-remote-only = No instance at this site takes calls.
problem-verdict-remote-only = The calls of { $subject } go to { $reason }.
problem-action-remote-only = Show the instances

## Why calls leave the site, or stay

message-site-stays-by-policy = { $count ->
    [one] Calls of <code>{ $service }</code> stay at this site, because its policy is <code>local</code>. Other sites have { $count } instance.
   *[other] Calls of <code>{ $service }</code> stay at this site, because its policy is <code>local</code>. Other sites have { $count } instances.
  }
message-site-stays-served = Calls of <code>{ $service }</code> stay at this site, because a local instance takes calls.
message-site-stays-alone = Calls of <code>{ $service }</code> cannot leave this site, because its list has no instance of another site.
message-site-leaves-by-policy = Calls of <code>{ $service }</code> can go to <b>{ $sites }</b>, because its policy is <code>both</code>.
message-site-leaves-by-mapping = Calls of <code>{ $service }</code> can go to <b>{ $sites }</b>, because consumers with application discovery also call <code>{ $applications }</code>.
message-site-leaves-absent = Calls of <code>{ $service }</code> go to <b>{ $sites }</b>, because it has no instance at this site.
message-site-leaves-unserved = Calls of <code>{ $service }</code> go to <b>{ $sites }</b>, because no local instance takes calls.
message-site-drained = { $count ->
    [one] { $count } local instance is drained.
   *[other] { $count } local instances are drained.
  }
message-site-switched-off = { $count ->
    [one] { $count } local instance is disabled.
   *[other] { $count } local instances are disabled.
  }
message-site-unhealthy = { $count ->
    [one] { $count } local instance is unhealthy.
   *[other] { $count } local instances are unhealthy.
  }
message-site-starting = { $count ->
    [one] { $count } local instance is not ready yet.
   *[other] { $count } local instances are not ready yet.
  }
message-site-silent = { $count ->
    [one] { $count } local instance is disconnected or silent.
   *[other] { $count } local instances are disconnected or silent.
  }
message-site-without-weight = { $count ->
    [one] { $count } local instance has the weight 0.
   *[other] { $count } local instances have the weight 0.
  }
message-site-excluded = The link to <b>{ $site }</b> is limited to other namespaces or services.
message-site-has-none = <b>{ $site }</b> has no instance of <code>{ $service }</code>.
message-site-has-no-usable = The instances of <b>{ $site }</b> take no calls, or have the address of a local instance.
message-site-no-answer = <b>{ $site }</b> does not answer, so this site does not know whether it has instances.
message-site-no-answer-with-copies = <b>{ $site }</b> does not answer. The list of its instances is { $count } s old.
message-site-not-followed = The link to <b>{ $site }</b> is in the state <code>{ $state }</code>, so its instances may be old or missing. The Cluster page says why.
sites-has-policy = Policy <code>{ $policy }</code>
sites-remote-instances = { $count ->
    [one] The list has { $count } instance of another site
   *[other] The list has { $count } instances of other sites
  }
sites-remote-instances-text = Calls can leave this site. The card “Sites” of the summary says why.

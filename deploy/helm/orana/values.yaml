# docs/operate/kubernetes.md explains the steps.

# Required. No image is published: build deploy/Containerfile, push it to your registry, and name it here.
image: ""
imagePullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# 1, 3 or 5. Three survive the loss of one, five the loss of two.
members: 3
# An upgrade to fewer members is rejected, because the others would lose quorum. Set this after
# `orana cluster remove-member` has removed the members with the highest numbers.
membersWereRemoved: false

# Settings of the server, by the names in `orana server --help`. The chart sets the addresses and the directories.
settings:
  # Protocols that serve clients without a user, such as [zookeeper, eureka].
  anonymous: none
  # Protocols that accept passwords without TLS, such as [nacos].
  plain-logins: none
  # With `optional`, one port serves clients with and without TLS. `required` rejects plain text.
  zookeeper-tls: optional
  http-tls: optional
  backup-interval: 6h
  backup-keep: 28
  # A public key of age, for which the backups are encrypted.
  # backup-recipient: age1…
# Further variables of the members, for settings that come from a Secret.
env: []

# docs/guides/kubernetes-pods.md explains both.
kubernetes:
  # Hide the instances of pods that are unready, terminating or gone. Orana may then list and watch all pods.
  followPods: false
  # Open the readiness gate `orana/serving` of pods that list it. Orana may then patch the status of all pods.
  readinessGate: false

administrator:
  # A Secret whose key `password` is the first password of the user `admin`. If empty, the chart generates one.
  existingSecret: ""

tls:
  # A Secret with `tls.crt`, `tls.key` and `ca.crt`. If empty, the chart generates a CA and a certificate.
  existingSecret: ""
  # Further names and IP addresses for the generated certificate, such as those of a load balancer.
  extraNames: []
  extraAddresses: []

# Whether ZooKeeper clients are told the names of the pods, so that they learn of new members. Switch it off if some
# of them run outside of Kubernetes, where these names do not resolve.
clientAddresses: true
clusterDomain: cluster.local

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: true
  # The pods that may use the client ports, as `from` of a NetworkPolicy. Only members reach the port `peer`.
  clients:
    - podSelector: {}
    - namespaceSelector:
        matchLabels: {orana-client: "true"}

# `required` leaves a pod pending rather than placing it beside another member. `preferred` only tries.
spread:
  nodes: required
  zones: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# No limit for the CPU: a member that has to pause looks like a lost one to the others.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 2Gi}

# Each member has two volumes. Kubernetes does not let an upgrade change their sizes or classes.
data:
  size: 10Gi
  storageClass: ""
  # The data directory on the volume. A restore fills a new one.
  directory: orana
backups:
  size: 10Gi
  storageClass: ""

restore:
  # The name of a backup. While it is set, no member runs, and a Job restores it into `data.directory`.
  file: ""
  # The number of the member whose volume has this file.
  member: 0
  # For an encrypted backup: a Secret whose key `identity` is the secret key of age.
  identitySecret: ""

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  # Required: a Secret whose key `token` is a token with the role `viewer`.
  tokenSecret: ""
  interval: 15s
  # The labels by which your Prometheus selects its monitors.
  labels: {}

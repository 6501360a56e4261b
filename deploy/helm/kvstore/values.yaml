# docs/operate/kubernetes.md explains these values.

# The number of members: 1, 3, 5, 7 or 9. On a running cluster, run `members.sh scale` first.
size: 3

# true: a pod with an empty volume replaces its old member by itself, if the other members are healthy.
# It first waits for a minute, or for ETCD_REPLACE_AFTER in `settings`.
autoRepair: false

# For a rendered chart: set it once the cluster runs, so that pods with empty volumes never bootstrap a new one. Helm records this by itself.
# From then on, a job checks each sync of Argo CD first. The account, Secrets and volumes that a change names must exist before that sync.
founded: false

# true: a member gets a change only when you delete its pod. Use it for a change that mends a member which is down, and take it out afterwards.
manualRestarts: false

# global.storageClass, global.imageRegistry and global.imagePullSecrets work as in Bitnami's charts, but `storage.className` and a registry of your own in
# `image.repository` come first. An installed release keeps its storage class and its registry.

image:
  repository: localhost/kvstore
  # Empty: the chart's own release.
  tag: ""
  # With Kubernetes' default for `latest`, a node would not use an image that was loaded into it.
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The volume of each member. Kubernetes does not let an upgrade change these.
storage:
  size: 20Gi
  # Empty: the default storage class.
  className: ""

# Three members fit on one small node. For production, request a whole processor and as much memory as the limit.
resources:
  requests: {cpu: 200m, memory: 256Mi}
  limits: {memory: 4Gi}

# Further flags of all members, as variables. For example: {ETCD_AUTO_COMPACTION_RETENTION: 1h}
settings: {}

tls:
  # own: the chart makes a CA and keeps it. secret: you make two Secrets. cert-manager: an issuer makes them.
  source: own
  # For `secret`: Secrets with tls.crt, tls.key and ca.crt. The client's is for kvctl in the pods.
  serverSecret: ""
  clientSecret: ""
  # For `cert-manager`: an issuer that also writes ca.crt, such as one of the type CA.
  issuer: {name: "", kind: Issuer, group: cert-manager.io}
  # For `own` and `cert-manager`: further names and addresses in the members' certificate.
  extraNames: []
  extraAddresses: []
  # false keeps the administrator's key out of the members' pods. Then kvctl cannot run there, and members.sh starts a pod of its own.
  clientInMembers: true

auth:
  # Switches authentication on. Setting it back to false does not switch it off.
  enabled: false
  # For each user, the prefixes of its keys, with read, write or readwrite. For example: {shop: {/shop/: readwrite, /config/: read}}
  users: {}
  # A Secret with a key for root and for each user. Empty: the chart makes the passwords and keeps them.
  passwordSecret: ""

archive:
  # s3://bucket/prefix?region=… , or file:///archive with `claimName`. Empty: no archive.
  url: ""
  # Empty: the server's default.
  retention: ""
  # A Secret with the key `archive.key`, which encrypts the archive. Keep a copy outside of Kubernetes.
  keySecret: ""
  # A Secret whose keys become variables: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # A Secret with the key `ca.crt`: the private CA of the storage, which members trust besides the public ones.
  caSecret: ""
  # A claim that all members can write to. It is mounted at /archive.
  claimName: ""

backup:
  # As for a CronJob, for example "0 * * * *". Empty: no backups.
  schedule: ""
  # A claim that you have made for the files. It outlives the release.
  claimName: ""
  keep: 168

monitoring:
  # These two need the Prometheus operator. The rules cover all clusters, so enable them in one release for each Prometheus.
  serviceMonitor: false
  rules: false
  # A ConfigMap with the label grafana_dashboard.
  dashboard: false
  # Labels by which your Prometheus selects these objects.
  labels: {}

disruptionBudget:
  enabled: true

# The Service for clients. It also takes port, nodePort, and fields of a Service's spec, such as type, loadBalancerSourceRanges or ipFamilyPolicy.
service:
  labels: {}
  annotations: {}

# Closes the members' ports to all but the members, the chart's jobs, and these lists of `from` rules. An empty list admits this namespace.
networkPolicy:
  enabled: false
  clients: []
  metrics: []

spread:
  # false: a member waits for a node that has no other member. Set that for production, and if an autoscaler adds nodes.
  # true: members only prefer such a node. Set that if some nodes are tainted, and the others are fewer than the members.
  # If it is not set, a new release spreads evenly over the nodes that exist, and a rendered chart acts as with false.
  # An upgrade keeps the release's rule, but one that acts as with true changes to false once each member has its own node.
  # shareNodes: false
  # Members prefer different zones. true: a member waits, rather than going to a zone with more than its share.
  requireZones: false
# Replaces what `spread` makes. A constraint without a labelSelector gets the members'.
topologySpreadConstraints: []

# For the jobs that check, set up and back up the cluster.
jobs:
  # If this is not set, a backup may take four hours, and the other jobs half an hour.
  # deadlineSeconds: 1800
  # Added to podAnnotations, for example to keep a sidecar out.
  podAnnotations: {}
  # Empty: a limit of 256Mi.
  resources: {}

# The name of the objects is RELEASE-kvstore. These replace its second part, or all of it. An upgrade cannot change the name.
nameOverride: ""
fullnameOverride: ""
# For all objects and pods.
commonLabels: {}
podLabels: {}

# true: the platform chooses the user and the groups, as OpenShift does. false: they are 10379.
randomUser: false
# Their fields replace the chart's, which meet the standard `restricted`.
podSecurityContext: {}
securityContext: {}

# For the members, and for the jobs that check their settings.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

clusterDomain: cluster.local
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# An existing account, for example one that gives the members their role for the archive.
serviceAccountName: ""
podAnnotations: {}

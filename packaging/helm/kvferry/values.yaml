image:
  repository: kvferry  # Name your registry's copy of the image.
  tag: ""              # The default is the chart's appVersion.
imagePullSecrets: []

# Each pod is a rack with one replica of every key. A running ring cannot change this number through the chart.
replicas: 3

# With OrderedReady, a rollout waits while any pod is down. With Parallel it does not, but Kubernetes replaces a deleted pod even while an
# earlier one is down. The default is OrderedReady, except that an installed release keeps its policy.
podManagementPolicy: ""

# The name of an existing secret with the keys `password`, for clients, and `admin-token`, for the dashboard, metrics and `kvferry ring`.
# An optional key `second-password` lets you change the password without errors; see `hasSecondPassword`.
passwordSecret: ""
hasSecondPassword: false

tls:
  # The pods always use TLS with each other. By default, the chart makes an authority for that, which `helm upgrade` keeps. Tools that
  # only render the chart, such as `helm template` and Argo CD, cannot keep it, and need this value.
  # It is the name of an existing secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. Any certificate of its authority
  # is admitted as a node, so dedicate the authority to the ring. Pods that already use the chart's authority keep it, and then this
  # secret serves only `clients`.
  secret: ""
  # Clients, the admin server and backups need TLS too. The certificate of `secret` must then have the names NAME and
  # *.NAME-peers.NAMESPACE.svc.cluster.local.
  clients: false
  # A ring whose pods run without TLS gets it in three upgrades, with accept, connect and require.
  peerStage: require

memoryMiB: 2048  # The pod's limit
maxmemoryPercent: 50  # The server's share of it. The rest is for the node, for rewrites and for copies of large keys.
cpu: 1
workers: 2

# Further lines of the server's configuration, and further users, such as "user report on >env:REPORT allkeys +@read role=read".
managedConfig: []
users: []
extraEnv: []

storage:
  size: 8Gi  # Give it about four times the data. Later, grow the claims themselves, and leave this value.
  className: ""

clusterDomain: cluster.local
nodeSelector: {}
tolerations: []

monitoring:
  enabled: false  # Adds a PodMonitor, which needs the Prometheus Operator.
  labels: {}

backup:
  # The name of an existing PersistentVolumeClaim. With it, each schedule below replaces the file of its name, such as nightly.kvb.
  claim: ""
  schedules:
    nightly: "0 3 * * *"
    weekly: "0 4 * * 0"

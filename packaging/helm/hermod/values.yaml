# The number of nodes, at least 3. Each buffer group has three replicas, so one node may be down at a time.
replicaCount: 3
# To lower `replicaCount`, first run `hermod cluster remove NAME` for each surplus pod, and list those names here.
removedMembers: []

# Build the image from the repository's Dockerfile and push it to your registry.
image:
  repository: ""
  # A tag or a digest is required.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Replaces the generated name of the objects.
fullnameOverride: ""

# The secret that authenticates the nodes to each other. By default, one is generated at installation and kept.
clusterSecret:
  # An existing Secret to use instead. Required with `helm template`, Argo CD and other tools that render the chart
  # without access to the cluster, because they would generate another secret each time.
  existingSecret: ""
  key: secret

# Each node's volume. With three nodes, each holds the backlog, dead letters and retained messages of every workflow.
persistence:
  size: 20Gi
  # Empty selects the default storage class. The volume must honor fsync.
  storageClass: ""

# How long a stopping node may take to deliver and hand over its workflows. The pod's grace period is derived from it.
drainTimeoutSeconds: 30
# How long a stopping node keeps serving while it is removed from the Service's endpoints.
preStopSeconds: 5
# How long it then keeps serving while it reports that it is not ready, for load balancers with their own health checks.
shutdownDelaySeconds: 10
# How long a restarted node has to catch up before a rolling update stops the next one.
minReadySeconds: 10

# Workflow files by name, as YAML objects or strings. They are imported at startup, and changing them restarts the nodes.
workflows: {}
#   orders:
#     buffer: { type: cluster }
#     source: { type: webhook, path: orders }
#     sink: stdout

# Configuration, such as `{ name: HERMOD_LOG, value: debug }`, and secrets that workflows reference as `${env:NAME}`.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  httpPort: 80
  grpcPort: 50051
  annotations: {}

ingress:
  enabled: false
  className: ""
  host: ""
  # The Secret with the certificate for `host`. Empty serves plain HTTP.
  tlsSecret: ""
  annotations: {}

podDisruptionBudget:
  enabled: true

antiAffinity:
  # `required` runs each node in its own topology domain. `preferred` also fits a smaller Kubernetes cluster, where
  # losing one host can lose the quorum.
  mode: required
  topologyKey: kubernetes.io/hostname
nodeAffinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

podAnnotations: {}
podLabels: {}

resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 2Gi }

# The probes run `hermod health`, which works with any TLS settings. Set `httpGet` or `exec` to replace it.
# A large write-ahead log can take a while to open.
startupProbe:
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 300
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 2

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # `Always` would make the store encryption key group-accessible at every start, and the node rejects such a key.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

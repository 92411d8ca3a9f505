# Takes every branch of the templates that minimal-values.yaml does not.
replicaCount: 5
image:
  repository: registry.example.com/hermod
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
imagePullSecrets: [{ name: registry }]
fullnameOverride: events
clusterSecret: { existingSecret: shared, key: cluster-secret }
persistence: { size: 200Gi, storageClass: ssd }
drainTimeoutSeconds: 120
workflows:
  ticks:
    workflow:
      id: ticks
      name: Ticks
      buffer: { type: cluster }
      nodes:
        - { id: in, type: source, ref_id: ticks }
        - { id: out, type: sink, ref_id: console }
      edges:
        - { id: in-out, source_id: in, target_id: out }
    sources:
      - { id: ticks, type: generator, config: { rate: 1 } }
    sinks:
      - { id: console, type: stdout, config: {} }
extraEnv: [{ name: HERMOD_TRUSTED_PROXIES, value: 10.0.0.0/8 }]
extraEnvFrom: [{ secretRef: { name: credentials } }]
extraVolumes: [{ name: certificates, secret: { secretName: certificates } }]
extraVolumeMounts: [{ name: certificates, mountPath: /etc/certificates, readOnly: true }]
service: { type: LoadBalancer, annotations: { example.com/internal: "true" } }
ingress:
  enabled: true
  className: haproxy
  host: hermod.example.com
  tlsSecret: hermod-tls
  annotations: { example.com/timeout: 35s }
podDisruptionBudget: { enabled: false }
antiAffinity: { mode: preferred, topologyKey: topology.kubernetes.io/zone }
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/arch, operator: In, values: [amd64] }] }]
nodeSelector: { disk: ssd }
tolerations: [{ key: dedicated, operator: Exists }]
topologySpreadConstraints: [{ maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway }]
priorityClassName: high
podAnnotations: { prometheus.io/scrape: "true" }
podLabels: { team: data }
removedMembers: [events-5]
readinessProbe: { httpGet: { scheme: HTTPS } }

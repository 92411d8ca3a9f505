# A three-node cluster that keeps every acknowledged message when a node is lost with its volume. Set `image`, then run:
#
#   head -c 32 /dev/urandom | base64 >cluster.secret
#   kubectl create secret generic hermod-cluster --from-file=secret=cluster.secret
#   kubectl apply -f packaging/kubernetes/hermod.yaml
#   kubectl exec -it hermod-0 -- hermod setup
apiVersion: v1
kind: Service
metadata:
  name: hermod
  labels: { app.kubernetes.io/name: hermod }
spec:
  selector: { app.kubernetes.io/name: hermod }
  ports:
    - { name: http, port: 80, targetPort: http }
    - { name: grpc, port: 50051, targetPort: grpc }
---
# Headless service that gives each node a stable name, such as `hermod-0.hermod-nodes`.
apiVersion: v1
kind: Service
metadata:
  name: hermod-nodes
  labels: { app.kubernetes.io/name: hermod }
spec:
  clusterIP: None
  # Nodes must reach each other before any of them can become ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: hermod }
  ports:
    - { name: cluster, port: 7400, targetPort: cluster }
---
# The metadata store and each buffer group need two of the three nodes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hermod
  labels: { app.kubernetes.io/name: hermod }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: hermod }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hermod
  labels: { app.kubernetes.io/name: hermod }
spec:
  serviceName: hermod-nodes
  # To bootstrap with a different count, update HERMOD_PEERS. Add nodes later with HERMOD_JOIN.
  # Before you lower it, run `hermod cluster remove` for each surplus pod.
  replicas: 3
  # With ordered startup, the first pod would wait forever for the second.
  podManagementPolicy: Parallel
  # Lets a restarted node's replicas catch up before a rolling update stops the next one.
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: hermod }
  template:
    metadata:
      labels: { app.kubernetes.io/name: hermod }
    spec:
      # Must exceed `shutdown_delay` plus `drain_timeout`, so that the node can hand over its buffer groups.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # `Always` would make the store encryption key group-accessible at every start, and the node rejects such a key.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: hermod }
      containers:
        - name: hermod
          image: registry.example.com/hermod:stable
          env:
            - name: HERMOD_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: HERMOD_CLUSTER_ADDRESS
              value: $(HERMOD_NODE_NAME).hermod-nodes:7400
            - name: HERMOD_CLUSTER_LISTEN
              value: 0.0.0.0:7400
            - name: HERMOD_CLUSTER_SECRET_FILE
              value: /run/secrets/hermod/secret
            - name: HERMOD_PEERS
              value: hermod-0=hermod-0.hermod-nodes:7400,hermod-1=hermod-1.hermod-nodes:7400,hermod-2=hermod-2.hermod-nodes:7400
            # Long enough for the service's endpoints and an ingress to drop the pod.
            - name: HERMOD_SHUTDOWN_DELAY
              value: 10s
            # The volume's root directory is owned by root.
            - name: HERMOD_DATA_DIR
              value: /var/lib/hermod/data
          ports:
            - { name: http, containerPort: 8080 }
            - { name: grpc, containerPort: 50051 }
            - { name: cluster, containerPort: 7400 }
          # A large write-ahead log can take a while to open.
          startupProbe:
            exec: { command: [hermod, health] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            exec: { command: [hermod, health] }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: { command: [hermod, health, --ready] }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: { cpu: 250m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/hermod }
            - { name: cluster, mountPath: /run/secrets/hermod, readOnly: true }
      volumes:
        - name: cluster
          secret: { secretName: hermod-cluster, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Each node holds the backlog, dead letters and retained messages of every workflow.
          requests: { storage: 20Gi }

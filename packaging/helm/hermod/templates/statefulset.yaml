{{- $name := include "hermod.fullname" . }}
{{- include "hermod.checkScaling" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicaCount }}
  # With ordered startup, the first pod would wait forever for the second.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "hermod.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "hermod.selectorLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/workflows: {{ toJson .Values.workflows | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.preStopSeconds .Values.shutdownDelaySeconds .Values.drainTimeoutSeconds 25 }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.podSecurityContext }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "priorityClassName" "tolerations" "topologySpreadConstraints" }}
      {{- if $value }}
      {{- dict $field $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity.mode "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ include "hermod.antiAffinityTerm" . | indent 14 | trim }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- include "hermod.antiAffinityTerm" . | nindent 16 }}
          {{- end }}
      containers:
        - name: hermod
          image: {{ include "hermod.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: HERMOD_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: HERMOD_CLUSTER_ADDRESS
              value: $(HERMOD_NODE_NAME).{{ $name }}-nodes:7400
            - name: HERMOD_CLUSTER_LISTEN
              value: 0.0.0.0:7400
            - name: HERMOD_CLUSTER_SECRET_FILE
              value: /run/secrets/hermod/{{ .Values.clusterSecret.key }}
            - name: HERMOD_PEERS
              value: {{ include "hermod.peers" . }}
            # The volume's root directory is owned by root.
            - name: HERMOD_DATA_DIR
              value: /var/lib/hermod/data
            - name: HERMOD_SHUTDOWN_DELAY
              value: {{ int .Values.shutdownDelaySeconds }}s
            - name: HERMOD_DRAIN_TIMEOUT
              value: {{ int .Values.drainTimeoutSeconds }}s
            {{- if .Values.workflows }}
            - name: HERMOD_WORKFLOWS
              value: /etc/hermod/workflows
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: grpc, containerPort: 50051 }
            - { name: cluster, containerPort: 7400 }
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ int .Values.preStopSeconds | quote }}]
          {{- range $field, $probe := pick .Values "startupProbe" "livenessProbe" "readinessProbe" }}
          {{ $field }}: {{- include "hermod.probe" (dict "probe" $probe "ready" (eq $field "readinessProbe")) | nindent 12 }}
          {{- end }}
          {{- pick .Values "resources" "securityContext" | toYaml | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/hermod }
            - { name: cluster, mountPath: /run/secrets/hermod, readOnly: true }
            {{- if .Values.workflows }}
            - { name: workflows, mountPath: /etc/hermod/workflows, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: cluster
          secret:
            secretName: {{ include "hermod.secretName" . }}
            defaultMode: 0440
        {{- if .Values.workflows }}
        - name: workflows
          configMap:
            name: {{ $name }}-workflows
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}

apiVersion: v1
kind: Service
metadata:
  name: {{ include "hermod.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "hermod.selectorLabels" . | nindent 4 }}
  ports:
    - name: http
      port: {{ .Values.service.httpPort }}
      targetPort: http
    - name: grpc
      port: {{ .Values.service.grpcPort }}
      targetPort: grpc
---
# Gives each node a stable name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "hermod.fullname" . }}-nodes
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must reach each other before any of them can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "hermod.selectorLabels" . | nindent 4 }}
  ports:
    - { name: cluster, port: 7400, targetPort: cluster }

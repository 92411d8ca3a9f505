{{/* The name of the objects. A StatefulSet's name may have at most 52 characters. */}}
{{- define "hermod.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-hermod" .Release.Name) (contains "hermod" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "hermod.selectorLabels" -}}
app.kubernetes.io/name: hermod
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "hermod.labels" -}}
{{ include "hermod.selectorLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "hermod.image" -}}
{{- with .Values.image -}}
{{- $repository := required "`image.repository` is required; build the Dockerfile and push the image to your registry" .repository -}}
{{- if .digest -}}
{{ $repository }}@{{ .digest }}
{{- else -}}
{{ $repository }}:{{ required "`image.tag` or `image.digest` is required" .tag }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "hermod.secretName" -}}
{{- .Values.clusterSecret.existingSecret | default (printf "%s-cluster" (include "hermod.fullname" .)) -}}
{{- end -}}

{{/* The `name=address` pairs of all nodes. */}}
{{- define "hermod.peers" -}}
{{- $name := include "hermod.fullname" . -}}
{{- $peers := list -}}
{{- range $index := until (int .Values.replicaCount) -}}
{{- $peers = append $peers (printf "%s-%d=%s-%d.%s-nodes:7400" $name $index $name $index $name) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end -}}

{{- define "hermod.antiAffinityTerm" -}}
topologyKey: {{ .Values.antiAffinity.topologyKey }}
labelSelector:
  matchLabels: {{- include "hermod.selectorLabels" . | nindent 4 }}
{{- end -}}

{{/* Completes a probe's settings with its check. */}}
{{- define "hermod.probe" -}}
{{- $defaults := dict -}}
{{- if .probe.httpGet -}}
{{- $defaults = dict "httpGet" (dict "port" "http" "path" (ternary "/readyz" "/livez" .ready)) -}}
{{- else if not (or .probe.exec .probe.tcpSocket .probe.grpc) -}}
{{- $defaults = dict "exec" (dict "command" (compact (list "hermod" "health" (ternary "--ready" "" .ready)))) -}}
{{- end -}}
{{- merge (deepCopy .probe) $defaults | toYaml -}}
{{- end -}}

{{/*
Refuses to delete pods that are still members. Kubernetes deletes them all at once, which can cost buffer groups their
quorum. A pod that is ready is certainly a member. One that is not may merely be down, so it must also be listed.
*/}}
{{- define "hermod.checkScaling" -}}
{{- $name := include "hermod.fullname" . -}}
{{- $wanted := int .Values.replicaCount -}}
{{- $removed := .Values.removedMembers | default list -}}
{{- range $index := until $wanted -}}
{{- if has (printf "%s-%d" $name $index) $removed -}}
{{- fail (printf "`removedMembers` lists `%s-%d`, which `replicaCount` includes; to add that node again, delete its volume and take it off the list" $name $index) -}}
{{- end -}}
{{- end -}}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int -}}
{{- range $index := untilStep $wanted $current 1 -}}
{{- $pod := printf "%s-%d" $name $index -}}
{{- $isMember := not (has $pod $removed) -}}
{{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list -}}
{{- $isMember = or $isMember (and (eq .type "Ready") (eq .status "True")) -}}
{{- end -}}
{{- if $isMember -}}
{{- fail (printf "cannot lower `replicaCount` to %d while `%s` is a member; run `kubectl -n %s exec %s-0 -- hermod cluster remove %s`, wait until that pod is no longer ready, and add it to `removedMembers`" $wanted $pod $.Release.Namespace $name $pod) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "kvferry.selector" -}}
app.kubernetes.io/name: kvferry
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kvferry.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "kvferry.passwordSecret" -}}
{{ required "set passwordSecret to the name of a secret with the keys password and admin-token" .Values.passwordSecret }}
{{- end }}

{{/* `helm upgrade --reuse-values` leaves out the defaults that the earlier chart lacked. */}}
{{- define "kvferry.peerStage" -}}
{{ .Values.tls.peerStage | default "require" }}
{{- end }}

{{/* Kubernetes cannot change the policy of a StatefulSet, so an installed one keeps its own by default. */}}
{{- define "kvferry.podPolicy" -}}
{{ .Values.podManagementPolicy | default (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "podManagementPolicy" "OrderedReady") }}
{{- end }}

{{- define "kvferry.orphanPods" -}}
kubectl delete statefulset -n {{ .Release.Namespace }} {{ .Release.Name }} --cascade=orphan
{{- end }}

{{/* Takes a pod, which may be missing, and is empty unless that pod is ready. */}}
{{- define "kvferry.isReady" -}}
{{- range dig "status" "conditions" list . }}
{{- if and (eq .type "Ready") (eq .status "True") (not $.metadata.deletionTimestamp) }}ready{{ end }}
{{- end }}
{{- end }}

{{/* The secret that the installed pods use with each other. It is empty for a new release, and for pods without TLS. */}}
{{- define "kvferry.installedPeerSecret" -}}
{{- $secrets := dict }}
{{- $volumes := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "template" "spec" "volumes" list }}
{{- if and (not $volumes) .Release.IsUpgrade }}
{{- /* The pods outlive their StatefulSet while its policy changes. */}}
{{- $volumes = lookup "v1" "Pod" .Release.Namespace (printf "%s-0" .Release.Name) | dig "spec" "volumes" list }}
{{- end }}
{{- range $volumes }}
{{- $_ := set $secrets .name (dig "secret" "secretName" "" .) }}
{{- end }}
{{- get $secrets "peer-tls" | default (get $secrets "tls") }}
{{- end }}

{{/* The name of the chart's own secret if the pods use that with each other, and otherwise empty. */}}
{{- define "kvferry.ownPeerSecret" -}}
{{- $name := printf "%s-peer-authority" .Release.Name }}
{{- if or (not .Values.tls.secret) (eq $name (include "kvferry.installedPeerSecret" .)) }}{{ $name }}{{ end }}
{{- end }}

{{/* The domain below which each pod has its own name. */}}
{{- define "kvferry.domain" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The value of a quantity. Kubernetes stores 1024Mi as 1Gi, and 1.5Gi as 1536Mi. */}}
{{- define "kvferry.bytes" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[a-zA-Z]+$" (toString .) }}
{{- printf "%.0f" (mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1)) }}
{{- end }}

{{- define "kvferry.containerSecurity" -}}
runAsNonRoot: true
readOnlyRootFilesystem: true
allowPrivilegeEscalation: false
capabilities: {drop: [ALL]}
seccompProfile: {type: RuntimeDefault}
{{- end }}

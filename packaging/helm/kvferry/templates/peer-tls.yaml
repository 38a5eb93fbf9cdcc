{{- /* The pods restart one at a time, so an upgrade is refused if its pods could not reach the installed ones. */}}
{{- $own := include "kvferry.ownPeerSecret" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $hasOrphans := and .Release.IsUpgrade (not $running) (lookup "v1" "Pod" .Release.Namespace (printf "%s-0" .Release.Name)) }}
{{- if or $hasOrphans (ne (int (dig "spec" "replicas" 0 $running)) 0) }}
{{- $installed := include "kvferry.installedPeerSecret" . }}
{{- $stages := list "none" "accept" "connect" "require" }}
{{- $numbers := dict "none" 0 "accept" 1 "connect" 2 "require" 3 }}
{{- $config := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name | dig "data" "kvferry.yml" "" }}
{{- $configured := regexFind "peer_tls_stage: [a-z]+" $config | trimPrefix "peer_tls_stage: " | default "require" }}
{{- $from := dig "metadata" "annotations" "kvferry/peer-tls-stage" (ternary "none" $configured (empty $installed)) $running | get $numbers }}
{{- $to := include "kvferry.peerStage" . | get $numbers }}
{{- if or (gt (sub $to $from) 1) (gt (sub $from $to) 1) }}
{{- fail (printf "TLS between the running pods is at the stage '%s', and a jump to '%s' would split the ring; upgrade with --set tls.peerStage=%s first. The stages are accept, connect and require" (index $stages $from) (index $stages $to) (index $stages (add $from (ternary 1 -1 (gt $to $from))))) }}
{{- end }}
{{- $isRolledOut := and (eq (int (dig "status" "observedGeneration" 0 $running)) (int (dig "metadata" "generation" 0 $running))) (eq (dig "status" "currentRevision" "" $running) (dig "status" "updateRevision" "" $running)) }}
{{- if and (ne $from $to) (ne $from 0) (not $isRolledOut) }}
{{- fail (printf "some pods may not be at the stage '%s' yet; wait with: kubectl rollout status -n %s statefulset %s" (index $stages $from) .Release.Namespace .Release.Name) }}
{{- end }}
{{- $wanted := $own | default .Values.tls.secret }}
{{- if and $own (eq $installed $own) (not (lookup "v1" "Secret" .Release.Namespace $own)) }}
{{- fail (printf "the secret %s of the running pods is gone, and a new authority would split the ring; restore it, or scale the StatefulSet to 0 first" $own) }}
{{- end }}
{{- if and $installed (ne $installed $wanted) }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $installed | dig "data" "ca.crt" "" | b64dec | trim }}
{{- $new := lookup "v1" "Secret" .Release.Namespace $wanted | dig "data" "ca.crt" "" | b64dec | trim }}
{{- if not (and $new (or (contains $old $new) (contains $new $old))) }}
{{- fail (printf "the running pods trust only the authority of the secret %s, so another one would split the ring; keep tls.secret=%s, or name a secret whose ca.crt has that authority too" $installed $installed) }}
{{- end }}
{{- end }}
{{- end }}
{{- if $own }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace $own }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $own }}
type: kubernetes.io/tls
immutable: true  # A tool that renders a new authority gets an error, and does not split the ring.
data:
  {{- if $kept }}
  {{- toYaml $kept.data | nindent 2 }}
  {{- else }}
  {{- /* The authority's key is not stored, so it can never sign another certificate. Both last twenty years. */}}
  {{- $authority := genCA "kvferry ring authority" 7305 }}
  {{- $node := genSignedCert "kvferry ring node" nil nil 7305 $authority }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $node.Cert }}
  tls.key: {{ b64enc $node.Key }}
  {{- end }}
{{- end }}

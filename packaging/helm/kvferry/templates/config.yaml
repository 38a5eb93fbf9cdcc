{{- if and .Values.tls.clients (not .Values.tls.secret) }}
{{- fail "tls.clients needs tls.secret" }}
{{- end }}
{{- range .Values.managedConfig }}
{{- if hasPrefix "maxmemory " (lower (trim .)) }}
{{- fail "set memoryMiB and maxmemoryPercent instead of a line for maxmemory" }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  kvferry.yml: |
    kvferry:
      expand_env: true
      shutdown_delay: 10s  # The Service needs time to drop a pod that stops.
      drain_timeout: 15s
      memory_limit: {{ div .Values.memoryMiB 8 }}mb
      workers: {{ .Values.workers }}
      log: {format: json}
      admin:
        listen: 0.0.0.0:9115
        token: file:/secrets/admin-token
        {{- if .Values.tls.clients }}
        tls: {cert: /tls/tls.crt, key: /tls/tls.key}
        {{- end }}
      users:
        - "user default on >file:/secrets/password {{ if .Values.hasSecondPassword }}>file:/secrets/second-password {{ end }}allkeys allchannels +@all role=admin"
        {{- range .Values.users }}
        - {{ quote . }}
        {{- end }}
    ring:
      datacenter: dc1
      rack: ${POD_NAME}
      tokens: '0'
      listen: 0.0.0.0:6379
      sentinel_listen: 0.0.0.0:8103
      primary_listen: 0.0.0.0:8104
      dyn_listen: 0.0.0.0:8101
      stats_listen: {{ if .Values.backup.claim }}0.0.0.0{{ else }}127.0.0.1{{ end }}:22222
      dyn_seeds:
        {{- range until (int .Values.replicas) }}
        - {{ $.Release.Name }}-{{ . }}.{{ include "kvferry.domain" $ }}:8101:{{ $.Release.Name }}-{{ . }}:dc1:0
        {{- end }}
      hash: murmur
      hash_tag: "{}"
      convergence: on
      read_consistency: DC_QUORUM
      write_consistency: DC_QUORUM
      hint_dir: /data/hints
      managed: /data/server
      managed_config:
        - maxmemory {{ div (mul .Values.memoryMiB .Values.maxmemoryPercent) 100 }}mb
        {{- range .Values.managedConfig }}
        - {{ quote . }}
        {{- end }}
      {{- $peerFiles := ternary "/tls" "/peer-tls" (empty (include "kvferry.ownPeerSecret" .)) }}
      peer_tls_cert: {{ $peerFiles }}/tls.crt
      peer_tls_key: {{ $peerFiles }}/tls.key
      peer_tls_ca: {{ $peerFiles }}/ca.crt
      {{- if ne (include "kvferry.peerStage" .) "require" }}
      peer_tls_stage: {{ include "kvferry.peerStage" . }}
      {{- end }}
      {{- if .Values.tls.clients }}
      tls:
        cert: /tls/tls.crt
        key: /tls/tls.key
      {{- end }}

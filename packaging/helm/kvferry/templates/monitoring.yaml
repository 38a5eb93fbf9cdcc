{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels:
      {{- include "kvferry.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      relabelings:  # The alert KvferryDown selects the jobs whose names contain kvferry.
        - {targetLabel: job, replacement: kvferry/{{ .Release.Namespace }}/{{ .Release.Name }}}
      authorization:
        credentials: {name: {{ include "kvferry.passwordSecret" . }}, key: admin-token}
      {{- if .Values.tls.clients }}
      scheme: https
      tlsConfig:
        serverName: {{ .Release.Name }}
        ca:
          secret: {name: {{ .Values.tls.secret }}, key: ca.crt}
      {{- end }}
{{- end }}

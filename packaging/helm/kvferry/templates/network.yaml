apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    {{- include "kvferry.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
    - {name: sentinel, port: 8103}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # A node must reach its peers to become ready.
  selector:
    {{- include "kvferry.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 8101}
---
# Only the ring's own pods need the peer port, and only its backup jobs need the console.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvferry.selector" . | nindent 6 }}
  ingress:
    - ports: [{port: redis}, {port: sentinel}, {port: primary}, {port: admin}]
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels:
              {{- include "kvferry.selector" . | nindent 14 }}
    {{- if .Values.backup.claim }}
    - ports: [{port: 22222}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: kvferry-backup, app.kubernetes.io/instance: {{ .Release.Name }}}
    {{- end }}

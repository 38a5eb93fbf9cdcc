{{- if .Values.backup.claim }}
{{- range $name, $schedule := .Values.backup.schedules }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
spec:
  schedule: {{ quote $schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels: {app.kubernetes.io/name: kvferry-backup, app.kubernetes.io/instance: {{ $.Release.Name }}}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
          imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
          containers:
            - name: kvferry
              image: {{ include "kvferry.image" $ }}
              args: [ring, backup, --token-file, /secrets/admin-token, {{ if $.Values.tls.clients }}--cacert, /tls/ca.crt, {{ end }}"{{ $.Release.Name }}-0.{{ include "kvferry.domain" $ }}:22222", /backups/{{ $name }}.kvb]
              securityContext:
                {{- include "kvferry.containerSecurity" $ | nindent 16 }}
              volumeMounts:
                - {name: secrets, mountPath: /secrets, readOnly: true}
                - {name: backups, mountPath: /backups}
                {{- if $.Values.tls.clients }}
                - {name: tls, mountPath: /tls, readOnly: true}
                {{- end }}
          volumes:
            - name: secrets
              secret: {secretName: {{ include "kvferry.passwordSecret" $ }}, defaultMode: 0440}
            {{- if $.Values.tls.clients }}
            - name: tls
              secret: {secretName: {{ $.Values.tls.secret }}, items: [{key: ca.crt, path: ca.crt}]}
            {{- end }}
            - name: backups
              persistentVolumeClaim: {claimName: {{ $.Values.backup.claim }}}
{{- end }}
{{- end }}

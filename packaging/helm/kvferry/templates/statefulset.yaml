{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if and $running (ne (int $running.spec.replicas) (int .Values.replicas)) (ne (int $running.spec.replicas) 0) }}
{{- fail "the chart cannot change the replicas of a running ring; install a second release, and move the keys with kvferry copy" }}
{{- end }}
{{- /* Kubernetes would refuse this change only after Helm has given the pods their new settings. */}}
{{- range dig "spec" "volumeClaimTemplates" list $running }}
{{- $size := .spec.resources.requests.storage }}
{{- $class := .spec.storageClassName | default "" }}
{{- if or (ne (include "kvferry.bytes" $size) (include "kvferry.bytes" $.Values.storage.size)) (ne $class $.Values.storage.className) }}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet; keep storage.size=%s and storage.className=%q, and grow each claim with kubectl patch" $size $class) }}
{{- end }}
{{- end }}
{{- $policy := include "kvferry.podPolicy" . }}
{{- if and $running (ne $policy $running.spec.podManagementPolicy) }}
{{- fail (printf "Kubernetes cannot change the podManagementPolicy of a StatefulSet; repeat this upgrade after the following command, which leaves the pods running: %s" (include "kvferry.orphanPods" .)) }}
{{- end }}
{{- /* With Parallel, Kubernetes replaces the pods from the last to the first, and overlooks an earlier pod that is down. */}}
{{- if and $running (eq $policy "Parallel") }}
{{- $down := "" }}
{{- range until (int $running.spec.replicas) }}
{{- $name := printf "%s-%d" $.Release.Name . }}
{{- if not (include "kvferry.isReady" (lookup "v1" "Pod" $.Release.Namespace $name)) }}
{{- $down = $name }}
{{- else if $down }}
{{- fail (printf "the pod %s is not ready, and this upgrade would stop %s too; wait until it is ready, or undo the last upgrade with helm rollback" $down $name) }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  annotations:
    kvferry/peer-tls-stage: {{ include "kvferry.peerStage" . }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: {{ $policy }}
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "kvferry.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvferry.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum }}
    spec:
      terminationGracePeriodSeconds: 90  # It covers shutdown_delay, drain_timeout and the server's stop.
      automountServiceAccountToken: false
      securityContext: {fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      # Two replicas on one host would lose their majority with it. Zones are used if the cluster has them.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "kvferry.selector" . | nindent 18 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "kvferry.selector" . | nindent 14 }}
      containers:
        - name: kvferry
          image: {{ include "kvferry.image" . }}
          args: [-c, /config/kvferry.yml]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: KVFERRY_DUAL_STACK, value: "1"}  # The listeners on 0.0.0.0 accept IPv6 too.
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: sentinel, containerPort: 8103}
            - {name: primary, containerPort: 8104}
            - {name: peer, containerPort: 8101}
            - {name: admin, containerPort: 9115}
          # A restarted node is ready only when the next one may stop, so a rolling update keeps the majority.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
          resources:
            requests: {cpu: {{ .Values.cpu | quote }}, memory: {{ int .Values.memoryMiB }}Mi}
            limits: {memory: {{ int .Values.memoryMiB }}Mi}
          securityContext:
            {{- include "kvferry.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- if include "kvferry.ownPeerSecret" . }}
            - {name: peer-tls, mountPath: /peer-tls, readOnly: true}
            {{- end }}
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        - name: secrets
          secret: {secretName: {{ include "kvferry.passwordSecret" . }}, defaultMode: 0440}
        {{- if .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secret }}, defaultMode: 0440}
        {{- end }}
        {{- with include "kvferry.ownPeerSecret" . }}
        - name: peer-tls
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        - name: scratch  # A reload tries new settings of the server there.
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kvferry.selector" . | nindent 6 }}

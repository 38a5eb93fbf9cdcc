# An application that reaches a pool of memcached servers through kvferry at 127.0.0.1:11211.
# Replace the two images and the servers. Sidecar containers need Kubernetes 1.29 or later.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvferry-sidecar
data:
  kvferry.yml: |
    kvferry:
      expand_env: true
      watch: true  # Reload when this ConfigMap changes.
      workers: 1
      memory_limit: 64mb
      drain_timeout: 5s
      log: {format: json}
      admin:
        listen: 0.0.0.0:9115
        token: env:ADMIN_TOKEN
    cache:
      protocol: memcache
      listen: 127.0.0.1:11211
      hash: murmur  # Keep the hash of a pool that is in use, because another one moves its keys.
      timeout: ${CACHE_TIMEOUT:-400ms}
      check_interval: 1s
      servers:
        - memcached-0.memcached.${POD_NAMESPACE}.svc.cluster.local:11211:1 memcached-0
        - memcached-1.memcached.${POD_NAMESPACE}.svc.cluster.local:11211:1 memcached-1
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 2
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      # With restartPolicy: Always, kvferry starts before the application and stops after it, so it needs no shutdown_delay.
      initContainers:
        - name: kvferry
          image: kvferry:0.9.0
          restartPolicy: Always
          args: [-c, /config/kvferry.yml]
          env:
            - {name: KVFERRY_DUAL_STACK, value: "1"}  # The probes reach the admin server over IPv6 too.
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # kubectl create secret generic kvferry-admin --from-literal=token=TOKEN
            - name: ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: kvferry-admin, key: token}}
          ports:
            - {name: admin, containerPort: 9115}
          startupProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
      containers:
        - name: app
          image: your-application
      volumes:
        - name: config
          configMap: {name: kvferry-sidecar}

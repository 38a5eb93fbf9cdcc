# A ring of three racks, with one pod for each, that Redis clients reach at kvferry:6379. Replace the image.
# Each pod has a Redis server and a volume, so the ring serves all data types, and its keys survive the loss of all pods. Set the
# server's memory, and the volume's size at the end of the StatefulSet. The sidecar needs Kubernetes 1.29 or later.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvferry-ring
data:
  kvferry.yml: |
    kvferry:
      expand_env: true
      shutdown_delay: 10s  # The Service needs time to drop a pod that stops.
      drain_timeout: 15s
      memory_limit: 256mb
      log: {format: json}
      admin:
        listen: 0.0.0.0:9115
        token: env:ADMIN_TOKEN
      users:
        - "user default on >env:CLIENT_PASSWORD allkeys allchannels +@all role=admin"
    ring:
      datacenter: dc1
      rack: ${POD_NAME}
      tokens: '0'
      listen: 0.0.0.0:6379
      sentinel_listen: 0.0.0.0:8103  # With it, a node without a quorum closes its connections, which a Service does not.
      primary_listen: 0.0.0.0:8104
      dyn_listen: 0.0.0.0:8101
      stats_listen: 127.0.0.1:22222  # kubectl exec kvferry-0 -- kvferry ring status 127.0.0.1:22222
      dyn_seeds:
        - kvferry-0.kvferry-peers.${POD_NAMESPACE}.svc.cluster.local:8101:kvferry-0:dc1:0
        - kvferry-1.kvferry-peers.${POD_NAMESPACE}.svc.cluster.local:8101:kvferry-1:dc1:0
        - kvferry-2.kvferry-peers.${POD_NAMESPACE}.svc.cluster.local:8101:kvferry-2:dc1:0
      hash: murmur
      hash_tag: "{}"
      convergence: on
      read_consistency: DC_QUORUM
      write_consistency: DC_QUORUM
      peer_tls_cert: /peer-tls/tls.crt
      peer_tls_key: /peer-tls/tls.key
      peer_tls_ca: /peer-tls/tls.crt
      # peer_tls_stage: accept  # Pods that run without TLS need three rollouts: with accept, with connect, and without this line.
      hint_dir: /data/hints
      servers: ["127.0.0.1:6380:1"]
---
apiVersion: v1
kind: Service
metadata:
  name: kvferry
spec:
  selector: {app: kvferry}
  ports:
    - {name: redis, port: 6379}
    - {name: sentinel, port: 8103}
---
apiVersion: v1
kind: Service
metadata:
  name: kvferry-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # A node must reach its peers to become ready.
  selector: {app: kvferry}
  ports:
    - {name: peer, port: 8101}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvferry
spec:
  serviceName: kvferry-peers
  replicas: 3  # dyn_seeds names each of them.
  # A rollout waits while any pod is down. If `kubectl apply` refuses to change the policy, this command leaves the pods running:
  # kubectl delete statefulset kvferry --cascade=orphan
  podManagementPolicy: OrderedReady
  minReadySeconds: 10
  selector:
    matchLabels: {app: kvferry}
  template:
    metadata:
      labels: {app: kvferry}
    spec:
      terminationGracePeriodSeconds: 30  # Keep it above shutdown_delay and drain_timeout together.
      securityContext: {fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}  # The image's user must write to the volume.
      # Two replicas on one host would lose their majority with it, so the cluster needs three hosts. Zones are used if it has them.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: kvferry}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: kvferry}
      # As a sidecar, the server starts before the node and stops after it. Only the node can reach it.
      initContainers:
        - name: redis
          image: redis:8
          restartPolicy: Always
          command: [redis-server, --bind, 127.0.0.1, --port, "6380", --dir, /data, --appendonly, "yes", --appendfsync, always,
                    --maxmemory, 1gb, --maxmemory-policy, noeviction]
          resources:
            requests: {cpu: 500m, memory: 2Gi}  # A rewrite of the append-only file can double the memory.
            limits: {memory: 2Gi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: data, mountPath: /data}
      containers:
        - name: kvferry
          image: kvferry:0.9.0
          args: [-c, /config/kvferry.yml, --workers, "2"]
          env:
            - {name: KVFERRY_DUAL_STACK, value: "1"}  # The listeners on 0.0.0.0 accept IPv6 too.
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # kubectl create secret generic kvferry-admin --from-literal=token=TOKEN
            - name: ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: kvferry-admin, key: token}}
            # kubectl create secret generic kvferry-client --from-literal=password=PASSWORD
            - name: CLIENT_PASSWORD
              valueFrom: {secretKeyRef: {name: kvferry-client, key: password}}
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
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 1Gi}
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: peer-tls, mountPath: /peer-tls, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: config
          configMap: {name: kvferry-ring}
        # The nodes admit only each other, by this certificate, which is its own authority:
        # openssl req -x509 -newkey rsa:2048 -nodes -days 7305 -subj /CN=kvferry-ring -keyout peer.key -out peer.crt
        # kubectl create secret tls kvferry-peer-tls --cert=peer.crt --key=peer.key
        - name: peer-tls
          secret: {secretName: kvferry-peer-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvferry
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kvferry}
---
# Only the ring's own pods need the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvferry
spec:
  podSelector:
    matchLabels: {app: kvferry}
  ingress:
    - ports: [{port: redis}, {port: sentinel}, {port: primary}, {port: admin}]
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels: {app: kvferry}

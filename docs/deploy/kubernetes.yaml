# Three servers and two workers. docs/guide/cluster.md lists the secrets that they require.
apiVersion: v1
kind: ConfigMap
metadata: {name: weir}
data:
  agent.yaml: |
    data_dir: /var/lib/weir
    listen:
      http: 0.0.0.0:7470
      gossip: 0.0.0.0:7471
      rpc: 0.0.0.0:7472
    join: [weir:7471]
    tls:
      ca: /etc/weir/tls/ca.pem
      cert: /etc/weir/tls/cert.pem
      key: /etc/weir/tls/key.pem
    gossip: {key_file: /etc/weir/common/gossip.key}
    token_file: /etc/weir/common/tokens.json
    secrets_dir: /etc/weir/jobs
    locations: ["weir://"]
---
# The DNS name through which agents discover the servers, including servers that are not yet ready.
apiVersion: v1
kind: Service
metadata: {name: weir}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: weir, part: server}
  ports:
    - {name: http, port: 7470}
    - {name: gossip, port: 7471}
    - {name: gossip-udp, port: 7471, protocol: UDP}
    - {name: rpc, port: 7472}
    - {name: raft, port: 7473}
    - {name: kafka, port: 9092}
    - {name: postgres, port: 5432}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: weir-server}
spec:
  serviceName: weir
  replicas: 3
  podManagementPolicy: Parallel # the servers wait for each other to bootstrap the cluster
  minReadySeconds: 10
  selector:
    matchLabels: {app: weir, part: server}
  template:
    metadata:
      labels: {app: weir, part: server}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: weir, part: server}
      containers:
        - name: agent
          image: registry.example.org/weir:0.1.0
          command: [weir, agent, --config, /etc/weir/agent.yaml]
          env:
            - name: WEIR_AGENT_ADVERTISE
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: WEIR_AGENT_LISTEN_EXECUTORS, value: $(WEIR_AGENT_ADVERTISE)}
            - {name: WEIR_AGENT_SERVER_ENABLED, value: "true"}
            - {name: WEIR_AGENT_SERVER_BOOTSTRAP_EXPECT, value: "3"}
            - {name: WEIR_AGENT_SLOTS, value: "0"} # runs no jobs
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: WEIR_AGENT_LISTEN_KAFKA, value: "0.0.0.0:9092"}
            - {name: WEIR_AGENT_STREAMS_ADVERTISE, value: "$(POD_NAME).weir:9092"}
            - {name: WEIR_AGENT_STREAMS_STORAGE, value: replicated} # also holds checkpoints and databases
            - {name: WEIR_AGENT_LISTEN_POSTGRES, value: "0.0.0.0:5432"}
            - {name: WEIR_AGENT_DATABASE_SECRET_KEY_FILE, value: /etc/weir/database/db.key}
          readinessProbe:
            tcpSocket: {port: 7470}
          resources:
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/weir/agent.yaml, subPath: agent.yaml}
            - {name: tls, mountPath: /etc/weir/tls}
            - {name: shared, mountPath: /etc/weir/common}
            - {name: jobs, mountPath: /etc/weir/jobs}
            - {name: database, mountPath: /etc/weir/database}
            - {name: data, mountPath: /var/lib/weir}
      volumes:
        - {name: config, configMap: {name: weir}}
        - {name: tls, secret: {secretName: weir-server, defaultMode: 0440}}
        - {name: shared, secret: {secretName: weir-shared, defaultMode: 0440}}
        - {name: database, secret: {secretName: weir-database, defaultMode: 0440}}
        - {name: jobs, secret: {secretName: weir-jobs, defaultMode: 0440, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: weir-worker}
spec:
  serviceName: weir
  replicas: 2
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app: weir, part: worker}
  template:
    metadata:
      labels: {app: weir, part: worker}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001}
      containers:
        - name: agent
          image: registry.example.org/weir:0.1.0
          command: [weir, agent, --config, /etc/weir/agent.yaml]
          env:
            - name: WEIR_AGENT_ADVERTISE
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: WEIR_AGENT_LISTEN_EXECUTORS, value: $(WEIR_AGENT_ADVERTISE)}
            - {name: WEIR_AGENT_SLOTS, value: "4"}
          readinessProbe:
            tcpSocket: {port: 7470}
          resources:
            requests: {cpu: "4", memory: 8Gi}
            limits: {memory: 8Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/weir/agent.yaml, subPath: agent.yaml}
            - {name: tls, mountPath: /etc/weir/tls}
            - {name: shared, mountPath: /etc/weir/common}
            - {name: jobs, mountPath: /etc/weir/jobs}
            - {name: data, mountPath: /var/lib/weir}
      volumes:
        - {name: config, configMap: {name: weir}}
        - {name: tls, secret: {secretName: weir-worker, defaultMode: 0440}}
        - {name: shared, secret: {secretName: weir-shared, defaultMode: 0440}}
        - {name: jobs, secret: {secretName: weir-jobs, defaultMode: 0440, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: weir-server}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: weir, part: server}

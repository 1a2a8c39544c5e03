# Three brokers that replicate all data, for programs in the cluster: barnabas.NAMESPACE.svc:9092. Any one of them may fail. See docs/operate/deploy.md.
# Needs Kubernetes 1.28 or newer. All listeners require TLS and logins, so create the secrets first:
#   barnabas secrets init secrets
#   kubectl create secret generic barnabas --from-file=secrets
apiVersion: v1
kind: Service
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  # Headless, because clients connect to the name of the pod.
  clusterIP: None
  # The brokers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: barnabas }
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: admin, port: 9644, targetPort: admin }
    - { name: peers, port: 9192, targetPort: peers }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: barnabas }
---
# Only the brokers reach the port between nodes. To limit the clients too, add "from" to the second rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: barnabas }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: barnabas }
    - ports: [{ port: 9092 }, { port: 9644 }, { port: 8081 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  serviceName: barnabas
  # At least 3. Further pods join by themselves. Before you lower it, run "barnabas cluster remove" for the last pods.
  replicas: 3
  # The brokers wait for each other.
  podManagementPolicy: Parallel
  # During an update, gives a restarted broker time to take its partitions back.
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: barnabas }
  template:
    metadata:
      labels: { app.kubernetes.io/name: barnabas }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/scheme: https
        prometheus.io/port: "9644"
        prometheus.io/path: /metrics
    spec:
      # Otherwise Kubernetes sets variables such as BARNABAS_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # The wait of preStop, and 40 seconds for the stop itself.
      terminationGracePeriodSeconds: 160
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: barnabas }
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: barnabas
          image: barnabas:1.0.0
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: BARNABAS_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # The first three pods start the cluster. Never change this list.
            - name: BARNABAS_CONTROLLER_QUORUM_VOTERS
              value: 0@barnabas-0.barnabas.$(POD_NAMESPACE).svc:9192,1@barnabas-1.barnabas.$(POD_NAMESPACE).svc:9192,2@barnabas-2.barnabas.$(POD_NAMESPACE).svc:9192
            # Further pods join through this pod, or through those above.
            - name: BARNABAS_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS
              value: barnabas-0.barnabas.$(POD_NAMESPACE).svc:9192
            # The name of the pod may not be known yet when it starts.
            - name: BARNABAS_PEER_LISTENER
              value: 0.0.0.0:9192
            - name: BARNABAS_LISTENERS
              value: SASL_SSL://:9092
            - name: BARNABAS_ADVERTISED_LISTENERS
              value: SASL_SSL://$(POD_NAME).barnabas.$(POD_NAMESPACE).svc:9092
            - name: BARNABAS_SECRETS_DIR
              value: /etc/barnabas/secrets
            # Clients make their first connection to the name of the service.
            - name: BARNABAS_SECRETS_HOST_NAMES
              value: barnabas,barnabas.$(POD_NAMESPACE),barnabas.$(POD_NAMESPACE).svc,barnabas.$(POD_NAMESPACE).svc.cluster.local
            # For commands in the pods, for example: kubectl exec barnabas-0 -- barnabas topic list
            - name: BARNABAS_COMMAND_CONFIG
              value: /etc/barnabas/secrets/client.properties
            # Probes connect from outside of the pod.
            - name: BARNABAS_ADMIN_LISTENER
              value: 0.0.0.0:9644
            # A subdirectory, because a volume may contain lost+found.
            - name: BARNABAS_LOG_DIRS
              value: /var/lib/barnabas/data
            # Keep serving until Kubernetes has removed the pod from its endpoints.
            - name: BARNABAS_SHUTDOWN_DELAY_MS
              value: "5000"
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: admin, containerPort: 9644 }
            - { name: peers, containerPort: 9192 }
          # Both answer from the start. During a long recovery the pod is alive but not ready.
          livenessProbe:
            httpGet: { path: /livez, port: admin, scheme: HTTPS }
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Ready only with all replicas in sync. Updates and evictions wait for this; clients do not.
          readinessProbe:
            httpGet: { path: "/readyz?in-sync", port: admin, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Delays the stop while the other brokers cannot take over.
          lifecycle:
            preStop:
              exec: { command: [barnabas, cluster, may-stop, --local, --wait, 2m, --allow-downtime] }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/barnabas }
            - { name: tmp, mountPath: /tmp }
            - { name: secrets, mountPath: /etc/barnabas/secrets, readOnly: true }
      volumes:
        # Mode 0440: only root and the group of the pod can read the files.
        - name: secrets
          secret: { secretName: barnabas, defaultMode: 288 }
        # The executable unpacks its checksum library here.
        - name: tmp
          emptyDir: { sizeLimit: 16Mi }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }

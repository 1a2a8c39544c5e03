# One broker with a volume, for programs in the cluster: barnabas.NAMESPACE.svc:9092. See docs/operate/deploy.md.
apiVersion: v1
kind: Service
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  # Headless, because clients connect to the name of the pod.
  clusterIP: None
  selector: { app.kubernetes.io/name: barnabas }
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: admin, port: 9644, targetPort: admin }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barnabas
  labels: { app.kubernetes.io/name: barnabas }
spec:
  serviceName: barnabas
  # Keep this at 1: several pods would be separate brokers.
  replicas: 1
  selector:
    matchLabels: { app.kubernetes.io/name: barnabas }
  template:
    metadata:
      labels: { app.kubernetes.io/name: barnabas }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
        prometheus.io/path: /metrics
    spec:
      # Otherwise Kubernetes sets variables such as BARNABAS_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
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
            - name: BARNABAS_LISTENERS
              value: PLAINTEXT://:9092
            - name: BARNABAS_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD_NAME).barnabas.$(POD_NAMESPACE).svc:9092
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
          # Both answer from the start. During a long recovery the pod is alive but not ready.
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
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
      volumes:
        # The executable unpacks its checksum library here.
        - name: tmp
          emptyDir: { sizeLimit: 16Mi }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }

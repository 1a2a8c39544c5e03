{{- $name := include "barnabas.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled }}
{{- $bucket := .Values.bucket | default dict }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "barnabas.labels" . }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # The nodes wait for each other. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  # During an update, gives a restarted node time to take its partitions back.
  minReadySeconds: 10
  selector:
    matchLabels: {{ include "barnabas.labels" . }}
  template:
    metadata:
      labels: {{ include "barnabas.labels" . }}
      {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" "prometheus.io/scheme" (lower $scheme) }}
      annotations: {{ mergeOverwrite $scrape (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "barnabas.pod" . | nindent 6 }}
      {{- if $bucket.url }}
      # A role needs no automounted token: the cloud adds a token of its own.
      serviceAccountName: {{ $bucket.existingServiceAccount | default $name | quote }}
      {{- end }}
      # The wait of preStop, and 40 seconds for the stop itself.
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 40 }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "barnabas.labels" . }}
      containers:
        - name: barnabas
          {{- include "barnabas.container" . | nindent 10 }}
            - { name: data, mountPath: /var/lib/barnabas }
          {{- include "barnabas.command" (.Files.Get "scripts/start.sh") | nindent 10 }}
          args:
            {{- include "barnabas.args" . | nindent 12 }}
          env:
            {{- include "barnabas.env" . | nindent 12 }}
            - name: REPLICAS
              valueFrom: { configMapKeyRef: { name: {{ $name }}, key: replicas } }
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with $bucket.existingSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: admin, containerPort: 9644 }
            - { name: peers, containerPort: 9192 }
            {{- if .Values.schemaRegistry.enabled }}
            - { name: registry, containerPort: 8081 }
            {{- end }}
          # An empty pod 0 waits for the other pods before it listens. /livez succeeds during a recovery or a restore of any length.
          startupProbe:
            httpGet: { path: /livez, port: admin, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: admin, scheme: {{ $scheme }} }
            timeoutSeconds: 5
          # Ready only with all replicas in sync. Updates and evictions wait for this; Kafka clients do not.
          readinessProbe:
            httpGet: { path: "/readyz?in-sync", port: admin, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Delays the stop while the other nodes cannot take over.
          lifecycle:
            preStop:
              exec: { command: [barnabas, cluster, may-stop, --local, --wait, {{ int .Values.stopWaitSeconds }}s, --allow-downtime] }
          resources: {{ toJson .Values.resources }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}

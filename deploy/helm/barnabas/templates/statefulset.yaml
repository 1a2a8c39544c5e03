{{- $name := include "barnabas.name" . }}
{{- $host := include "barnabas.host" . }}
{{- $protocol := ternary "SASL_SSL" "PLAINTEXT" .Values.security.enabled }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled }}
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
            # Keep serving until Kubernetes has removed the pod from its endpoints.
            - --default=shutdown.delay.ms=5000
            {{- if ge (int .Values.replicas) 3 }}
            # Otherwise a topic gets fewer replicas if it is created before all nodes have joined.
            - --default=default.replication.factor=3
            {{- end }}
            {{- if .Values.schemaRegistry.enabled }}
            - --schema-registry-listen=0.0.0.0:8081
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            - {{ printf "--set=%s=%s" $key (kindIs "string" $value | ternary $value (toJson $value)) | replace "$" "$$" | quote }}
            {{- end }}
          env:
            {{- include "barnabas.env" . | nindent 12 }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: REPLICAS
              valueFrom: { configMapKeyRef: { name: {{ $name }}, key: replicas } }
            - { name: BARNABAS_LISTENERS, value: "{{ $protocol }}://0.0.0.0:9092" }
            - { name: BARNABAS_ADVERTISED_LISTENERS, value: "{{ $protocol }}://$(POD_NAME).{{ $host }}:9092" }
            - { name: BARNABAS_PEER_LISTENER, value: "0.0.0.0:9192" }
            - { name: BARNABAS_PEER_ADVERTISED_LISTENER, value: "$(POD_NAME).{{ $host }}:9192" }
            - { name: BARNABAS_ADMIN_LISTENER, value: "0.0.0.0:9644" }
            # A subdirectory, because a volume may contain lost+found.
            - { name: BARNABAS_LOG_DIRS, value: /var/lib/barnabas/data }
            {{- if .Values.security.enabled }}
            {{- $names := .Values.security.hostNames }}
            {{- range list $name (print $name "-registry") }}
              {{- $short := print . "." $.Release.Namespace }}
              {{- $names = concat $names (list . $short (print $short ".svc") (print $short ".svc." $.Values.clusterDomain)) }}
            {{- end }}
            - { name: BARNABAS_SECRETS_DIR, value: /etc/barnabas/secrets }
            - { name: BARNABAS_SECRETS_HOST_NAMES, value: {{ join "," $names | quote }} }
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: admin, containerPort: 9644 }
            - { name: peers, containerPort: 9192 }
            {{- if .Values.schemaRegistry.enabled }}
            - { name: registry, containerPort: 8081 }
            {{- end }}
          # An empty pod 0 waits for the other pods before it listens.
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

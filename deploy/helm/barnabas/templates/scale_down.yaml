{{- $name := include "barnabas.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  labels: {{ include "barnabas.labels" . }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 1
  template:
    metadata:
      # Not the labels of the nodes, which the services select.
      labels: { app.kubernetes.io/name: barnabas-scale-down, app.kubernetes.io/instance: {{ quote .Release.Name }} }
    spec:
      restartPolicy: Never
      {{- include "barnabas.pod" . | nindent 6 }}
      containers:
        - name: scale-down
          {{- include "barnabas.container" . | nindent 10 }}
          {{- include "barnabas.command" (.Files.Get "scripts/scale_down.sh") | nindent 10 }}
          args:
            {{- include "barnabas.args" . | nindent 12 }}
          env:
            {{- include "barnabas.env" . | nindent 12 }}
            - name: REPLICAS
              value: {{ quote .Values.replicas }}
            # Read when the Job runs: a rollback repeats this text, so a lookup would give the number of an earlier time.
            - name: CURRENT_REPLICAS
              valueFrom: { configMapKeyRef: { name: {{ $name }}, key: replicas, optional: true } }
            {{- range deepCopy (.Values.extraEnv | default list) }}
              {{- /* The same upgrade may create these Secrets and ConfigMaps, after this Job. */}}
              {{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}
                {{- $_ := set . "optional" true }}
              {{- end }}
            - {{ toJson . }}
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }

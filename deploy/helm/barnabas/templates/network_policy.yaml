{{- $policy := .Values.networkPolicy | default dict }}
{{- /* With --reuse-values, a release from an older chart has no such values. */}}
{{- if dig "enabled" true $policy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "barnabas.name" . }}
  labels: {{ include "barnabas.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "barnabas.labels" . }}
  policyTypes: [Ingress]
  ingress:
    # The nodes and the Job for scaling down reach all ports.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/instance: {{ quote .Release.Name }} }
            matchExpressions:
              - { key: app.kubernetes.io/name, operator: In, values: [barnabas, barnabas-scale-down] }
    # Clients reach all ports but that for other nodes.
    - ports: [{ port: 9092 }, { port: 9644 }{{ if .Values.schemaRegistry.enabled }}, { port: 8081 }{{ end }}]
      {{- with $policy.clients }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}

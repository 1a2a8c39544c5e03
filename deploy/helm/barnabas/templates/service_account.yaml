{{- $bucket := .Values.bucket | default dict }}
{{- if and $bucket.url (not $bucket.existingServiceAccount) }}
# The cloud gives its role for the bucket to this account. It has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "barnabas.name" . }}
  labels: {{ include "barnabas.labels" . }}
  annotations: {{ $bucket.serviceAccountAnnotations | default dict | toJson }}
{{- end }}

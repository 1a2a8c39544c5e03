# The number of nodes is here and not in the pods, so that a change does not restart them. Upgrades check the other values.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barnabas.name" . }}
  labels: {{ include "barnabas.labels" . }}
data:
  replicas: {{ quote .Values.replicas }}
  {{- include "barnabas.fixed" . | nindent 2 }}

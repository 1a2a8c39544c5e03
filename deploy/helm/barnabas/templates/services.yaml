apiVersion: v1
kind: Service
metadata:
  name: {{ include "barnabas.name" . }}
  labels: {{ include "barnabas.labels" . }}
spec:
  # Headless, because clients connect to the name of the pod.
  clusterIP: None
  # The nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{ include "barnabas.labels" . }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: admin, port: 9644, targetPort: admin }
    - { name: peers, port: 9192, targetPort: peers }
{{- if .Values.schemaRegistry.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barnabas.name" . }}-registry
  labels: {{ include "barnabas.labels" . }}
spec:
  selector: {{ include "barnabas.labels" . }}
  ports:
    - { name: registry, port: 8081, targetPort: registry }
{{- end }}

{{- if and .Values.security.enabled (not .Values.security.existingSecret) }}
{{- $name := include "barnabas.name" . }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "barnabas.labels" . }}
  # The volumes outlive the release, and need the same password.
  annotations: { helm.sh/resource-policy: keep }
data:
{{- if $installed }}
  {{- toYaml $installed.data | nindent 2 }}
{{- else if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) }}
  {{- fail (printf "Cannot create new secrets for existing volumes: restore the Secret %q. To discard the data instead, uninstall the release and delete its volumes" $name) }}
{{- else }}
  {{- $ca := genCAWithKey (printf "Barnabas CA %s" (randAlphaNum 8)) 3650 (genPrivateKey "ecdsa") }}
  {{- $password := randAlphaNum 32 }}
  ca.pem: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
  cluster.secret: {{ randAlphaNum 64 | b64enc }}
  admin.password: {{ b64enc $password }}
  client.properties: {{ list
    "security.protocol=SASL_SSL"
    "sasl.mechanism=SCRAM-SHA-512"
    (printf "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"admin\" password=%q;" $password)
    "ssl.truststore.type=PEM"
    (printf "ssl.truststore.certificates=%s\n" (trim $ca.Cert | replace "\n" "\\n")) | join "\n" | b64enc }}
{{- end }}
{{- end }}

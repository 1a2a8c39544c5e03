{{- define "barnabas.name" -}}
{{ .Release.Name }}{{ if not (contains "barnabas" .Release.Name) }}-barnabas{{ end }}
{{- end }}

{{- define "barnabas.host" -}}
{{ include "barnabas.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "barnabas.secret" -}}
{{ .Values.security.existingSecret | default (include "barnabas.name" .) }}
{{- end }}

{{- define "barnabas.labels" -}}
{ app.kubernetes.io/name: barnabas, app.kubernetes.io/instance: {{ quote .Release.Name }} }
{{- end }}

{{/* The values that cannot change after the installation. */}}
{{- define "barnabas.fixed" -}}
security.enabled: {{ quote .Values.security.enabled }}
security.existingSecret: {{ quote .Values.security.existingSecret }}
storage.size: {{ quote .Values.storage.size }}
storage.className: {{ quote .Values.storage.className }}
{{- end }}

{{/* The command for the text of a script. Kubernetes turns $$ into $. */}}
{{- define "barnabas.command" -}}
command: {{- list "bash" "-c" (replace "$" "$$" .) "barnabas" | toYaml | nindent 2 }}
{{- end }}

{{/* The fields that the pods of the nodes and of the hook share. */}}
{{- define "barnabas.pod" -}}
# Otherwise Kubernetes sets variables such as BARNABAS_PORT, which look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
volumes:
  - name: tmp
    emptyDir: { sizeLimit: 16Mi }
  {{- if .Values.security.enabled }}
  # Mode 0440: only root and the group of the pod can read the files.
  - name: secrets
    secret: { secretName: {{ include "barnabas.secret" . | quote }}, defaultMode: 288 }
  {{- end }}
{{- end }}

{{/* The fields that their containers share. Ends with the list of mounts. */}}
{{- define "barnabas.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  {{- if .Values.security.enabled }}
  - { name: secrets, mountPath: /etc/barnabas/secrets, readOnly: true }
  {{- end }}
{{- end }}

{{/* The flags and variables of a node. The hook checks them. */}}
{{- define "barnabas.args" -}}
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
{{- end }}

{{- define "barnabas.env" -}}
{{- $name := include "barnabas.name" . }}
{{- $host := include "barnabas.host" . }}
{{- $protocol := ternary "SASL_SSL" "PLAINTEXT" .Values.security.enabled -}}
- name: HOST_PATTERN
  value: {{ $name }}-ID.{{ $host }}
{{- if .Values.security.enabled }}
- name: BARNABAS_COMMAND_CONFIG
  value: /etc/barnabas/secrets/client.properties
{{- end }}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- { name: BARNABAS_LISTENERS, value: "{{ $protocol }}://0.0.0.0:9092" }
- { name: BARNABAS_ADVERTISED_LISTENERS, value: "{{ $protocol }}://$(POD_NAME).{{ $host }}:9092" }
- { name: BARNABAS_PEER_LISTENER, value: "0.0.0.0:9192" }
- { name: BARNABAS_PEER_ADVERTISED_LISTENER, value: "$(POD_NAME).{{ $host }}:9192" }
- { name: BARNABAS_ADMIN_LISTENER, value: "0.0.0.0:9644" }
# A subdirectory, because a volume may contain lost+found.
- { name: BARNABAS_LOG_DIRS, value: /var/lib/barnabas/data }
{{- with .Values.bucket }}
{{- $variables := dict "BARNABAS_BUCKET_URL" .url "AWS_REGION" .region "AWS_ENDPOINT_URL" .endpoint "BARNABAS_BUCKET_ENCRYPTION" .encryption "BARNABAS_BUCKET_KMS_KEY_ID" .kmsKeyId }}
{{- with .restore }}
  {{- $_ := set $variables (eq . "copy" | ternary "BARNABAS_BUCKET_RESTORE_COPY" "BARNABAS_BUCKET_RESTORE") "true" }}
{{- end }}
{{- range $variable, $value := $variables }}
{{- if $value }}
- { name: {{ $variable }}, value: {{ replace "$" "$$" $value | quote }} }
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.security.enabled }}
{{- $names := .Values.security.hostNames }}
{{- range list $name (print $name "-registry") }}
  {{- $short := print . "." $.Release.Namespace }}
  {{- $names = concat $names (list . $short (print $short ".svc") (print $short ".svc." $.Values.clusterDomain)) }}
{{- end }}
- { name: BARNABAS_SECRETS_DIR, value: /etc/barnabas/secrets }
- { name: BARNABAS_SECRETS_HOST_NAMES, value: {{ join "," $names | quote }} }
{{- end }}
{{- end }}

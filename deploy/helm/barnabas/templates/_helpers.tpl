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

{{- define "barnabas.env" -}}
- name: HOST_PATTERN
  value: {{ include "barnabas.name" . }}-ID.{{ include "barnabas.host" . }}
{{- if .Values.security.enabled }}
- name: BARNABAS_COMMAND_CONFIG
  value: /etc/barnabas/secrets/client.properties
{{- end }}
{{- end }}

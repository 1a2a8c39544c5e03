{{- /* Refuses unsafe values and changes. Renders nothing. */}}
{{- $name := include "barnabas.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "Cannot use the name %q: it must start with a letter, and have no dots and at most 52 characters. Choose another release name" $name) }}
{{- end }}
{{- if eq (int .Values.replicas) 2 }}
  {{- fail "Cannot use replicas=2: only one of two nodes votes, so the cluster would stop with it. Use 1, or 3 and more" }}
{{- end }}
{{- if and (not .Values.security.enabled) (or .Values.security.existingSecret .Values.security.hostNames) }}
  {{- fail "Cannot use security.existingSecret or security.hostNames with security.enabled=false. Remove them, or turn security on" }}
{{- end }}
{{- if and (.Values.networkPolicy).clients (not (dig "enabled" true .Values.networkPolicy)) }}
  {{- fail "Cannot use networkPolicy.clients with networkPolicy.enabled=false. Remove them, or turn the policy on" }}
{{- end }}
{{- $bucket := .Values.bucket | default dict }}
{{- range $key, $value := $bucket }}
  {{- if and $value (not $bucket.url) }}
    {{- fail (printf "Cannot use bucket.%s without bucket.url. Remove it, or name a bucket" $key) }}
  {{- end }}
{{- end }}
{{- if and $bucket.existingServiceAccount $bucket.serviceAccountAnnotations }}
  {{- fail "Cannot use bucket.serviceAccountAnnotations with bucket.existingServiceAccount. Annotate that account yourself" }}
{{- end }}
{{- if and $bucket.kmsKeyId (ne (toString $bucket.encryption) "aws:kms") }}
  {{- fail "Cannot use bucket.kmsKeyId without bucket.encryption=aws:kms. Add that, or remove the key" }}
{{- end }}

{{- $settings := keys (.Values.settings | default dict) }}
{{- range .Values.extraEnv }}
  {{- $settings = append $settings .name }}
{{- end }}
{{- $own := "^(barnabas.|kafka.(cfg.)?)?(replicas|(node|broker).id|process.roles|log.dirs?|(advertised.)?listeners|(admin|peer|peer.advertised).listener|controller.quorum.(voters|bootstrap.servers)|secrets.(dir|host.names)|schema.registry.(enable|listener)|bucket.(url|restore|restore.copy|encryption|kms.key.id))$" }}
{{- range $settings }}
  {{- if regexMatch $own (lower .) }}
    {{- fail (printf "Cannot set %q: the chart sets it. Remove it from settings and extraEnv" .) }}
  {{- end }}
{{- end }}

{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $installed := .data }}
  {{- range $key, $new := include "barnabas.fixed" $ | fromYaml }}
    {{- $old := get $installed $key }}
    {{- if ne $old $new }}
      {{- $why := hasPrefix "storage" $key | ternary "Kubernetes cannot change the volumes of a StatefulSet" "restarted nodes could not talk to the others" }}
      {{- fail (printf "Cannot change %s from %q to %q: %s. Keep the value, for example with --reuse-values. See docs/operate/helm.md" $key $old $new $why) }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* What the pods of members and of jobs have in common. */}}
{{- define "kvstore.pod" -}}
automountServiceAccountToken: false
# A service named etcd would otherwise add variables that look like flags.
enableServiceLinks: false
{{- $user := ternary dict (dict "runAsUser" 10379 "runAsGroup" 10379 "fsGroup" 10379) (.Values.randomUser | default false) }}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
securityContext:
  {{- include "kvstore.merged" (list $user $security .Values.podSecurityContext) | fromJson | toYaml | nindent 2 }}
{{- with include "kvstore.pullSecrets" . | fromJsonArray }}
imagePullSecrets:
{{- range . }}
  - name: {{ toJson . }}
{{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "kvstore.containerSecurity" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
securityContext:
  {{- $capabilities := include "kvstore.merged" (list $security.capabilities (.Values.securityContext).capabilities) | fromJson }}
  {{- include "kvstore.merged" (list $security .Values.securityContext (dict "capabilities" $capabilities)) | fromJson | toYaml | nindent 2 }}
{{- end -}}

{{/* Not the members' name, or their Services would lead to a job. */}}
{{- define "kvstore.jobMetadata" -}}
labels: {{ include "kvstore.merged" (list .Values.commonLabels .Values.podLabels (dict "app.kubernetes.io/name" (print (include "kvstore.name" .) ".job"))) }}
annotations: {{ include "kvstore.merged" (list .Values.podAnnotations (.Values.jobs).podAnnotations) }}
{{- end -}}

{{- define "kvstore.jobResources" -}}
resources: {{ (.Values.jobs).resources | default (fromYaml "{requests: {cpu: 100m, memory: 32Mi}, limits: {memory: 256Mi}}") | toJson }}
{{- end -}}

{{/* Continues a list with the items of a value. */}}
{{- define "kvstore.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "kvstore.clientFiles" -}}
- {name: KVCTL_CACERT, value: /certs/client/ca.crt}
- {name: KVCTL_CERT, value: /certs/client/tls.crt}
- {name: KVCTL_KEY, value: /certs/client/tls.key}
{{- end -}}

{{/* Kubernetes refuses a change of the claims halfway through an upgrade. checks.yaml compares this before it. */}}
{{- define "kvstore.storage" -}}
{{ .Values.storage.size }} of the class {{ include "kvstore.storageClass" . | default "(default)" }}
{{- end -}}

{{/* A quantity of Kubernetes, such as 200m or 4Gi, as a number. */}}
{{- define "kvstore.amount" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $decimal := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- mulf (trimSuffix $unit (toString .)) (get (merge $decimal $binary) $unit) -}}
{{- end -}}

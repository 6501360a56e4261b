{{/* What the pods of members and of jobs have in common. */}}
{{- define "kvstore.pod" -}}
automountServiceAccountToken: false
# A service named etcd would otherwise add variables that look like flags.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10379
  runAsGroup: 10379
  fsGroup: 10379
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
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
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{- define "kvstore.clientFiles" -}}
- {name: KVCTL_CACERT, value: /certs/client/ca.crt}
- {name: KVCTL_CERT, value: /certs/client/tls.crt}
- {name: KVCTL_KEY, value: /certs/client/tls.key}
{{- end -}}

{{/* Kubernetes refuses a change of the claims halfway through an upgrade. checks.yaml compares this before it. */}}
{{- define "kvstore.storage" -}}
{{ .Values.storage.size }} of the class {{ .Values.storage.className | default "(default)" }}
{{- end -}}

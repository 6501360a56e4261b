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

{{/* A quantity of Kubernetes, such as 200m or 4Gi, as a number. */}}
{{- define "kvstore.amount" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $decimal := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- mulf (trimSuffix $unit (toString .)) (get (merge $decimal $binary) $unit) -}}
{{- end -}}

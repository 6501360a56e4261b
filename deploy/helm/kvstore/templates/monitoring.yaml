{{- $name := include "kvstore.name" . -}}
{{- $labels := merge (include "kvstore.labels" . | fromYaml) .Values.monitoring.labels -}}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{ include "kvstore.selector" . }}
  endpoints:
    - port: metrics
      interval: 15s
      # The alerts need a job for each cluster, with "kvstore" in its name.
      relabelings:
        - {action: replace, targetLabel: job, replacement: kvstore/{{ .Release.Namespace }}/{{ $name }}}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ toJson $labels }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  {{- include "kvstore.namespace" $ }}
  labels: {{ merge (dict "grafana_dashboard" "1") $labels | toJson }}
data:
  kvstore.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}

{{- $name := include "kvstore.name" . -}}
{{- if .Values.plainManifests -}}
# Add further flags of all members here, as variables. They count from the next `kubectl rollout restart statefulset/kvstore`.
{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-settings
  labels: {{ include "kvstore.labels" . }}
data:
  # Leave this as it is. The ConfigMap {{ $name }}-members overrides it.
  FURTHER_MEMBERS: {{ include "kvstore.furtherMembers" . | toJson }}
  {{- if .Values.plainManifests }}
  # Keeps clients of the same CA off the peer port: only members' certificates have this name.
  # Remove this line if you set ETCD_PEER_CERT_ALLOWED_CN; a member does not start with both.
  ETCD_PEER_CERT_ALLOWED_HOSTNAME: localhost
  {{- end }}

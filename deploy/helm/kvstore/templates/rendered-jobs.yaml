{{- /*
The jobs of a rendered chart. kubectl applies hooks as plain objects, and Kubernetes refuses to change a job, so each name has a hash of
its spec. A finished job expires, so that a later apply runs it again. Argo CD treats both jobs as hooks, and does not miss an expired one.
*/ -}}
{{- if and (include "kvstore.isRendered" .) (not .Values.plainManifests) -}}
{{- $name := include "kvstore.name" . -}}
{{- $check := include "kvstore.setupJob" (list . "before-upgrade") -}}
{{- $setup := include "kvstore.setupJob" (list . "start") -}}
{{- /* The check runs before all other objects are applied. At the first sync, it would wait for its account, Secrets and volumes. */ -}}
{{- if .Values.founded -}}
# Stops a sync of Argo CD if the settings are wrong, or a member is down. With kubectl it can stop nothing, and --no-hooks leaves it out.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check-{{ sha256sum $check | trunc 10 }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.labels" . }}
  annotations:
    helm.sh/hook: pre-upgrade
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  ttlSecondsAfterFinished: 1800
  {{- $check | nindent 2 }}
---
{{ end -}}
# Makes the users, and switches authentication on. It is not a hook of Helm, so --no-hooks keeps it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-setup-{{ sha256sum $setup | trunc 10 }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.merged" (list (include "kvstore.labels" . | fromYaml) (dict "kvstore/setup" $name)) }}
  annotations:
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  ttlSecondsAfterFinished: 1800
  {{- $setup | nindent 2 }}
{{- end }}

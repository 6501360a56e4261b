{{- $name := include "kvstore.name" . -}}
{{- $users := list -}}
{{- range $user, $prefixes := .Values.auth.users -}}
{{- $users = concat $users (list $user (printf "helm.%s.%s" $user (toJson $prefixes | sha256sum | trunc 12)) (len $prefixes | toString)) -}}
{{- range $prefix, $access := $prefixes -}}
{{- $users = concat $users (list $access $prefix) -}}
{{- end -}}
{{- end -}}

{{- /* A rollback renders no template, so only a job can refuse one to another size. files/setup.sh describes the tasks. */ -}}
{{- range $task, $events := dict "before-upgrade" "pre-upgrade" "before-rollback" "pre-rollback" "start" "post-install,post-upgrade,post-rollback" }}
{{- $hasUsers := and (eq $task "start") $.Values.auth.enabled }}
{{- /* The script names a missing Secret, where the pod would only wait. The last job must wait for those that the release makes. */}}
{{- $isOptional := or (ne $task "start") (eq $.Values.tls.source "secret") }}
{{- $archiveKey := and $.Values.archive.url $.Values.archive.keySecret }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $task }}
  labels: {{ include "kvstore.labels" $ }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 4
  activeDeadlineSeconds: {{ ($.Values.jobs).deadlineSeconds | default 1800 | int }}
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [78]}}
  template:
    metadata:
      {{- include "kvstore.jobMetadata" $ | nindent 6 }}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      {{- include "kvstore.pod" $ | nindent 6 }}
      containers:
        - name: setup
          image: {{ include "kvstore.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command:
            {{- range concat (list "sh" "-c" ($.Files.Get "files/setup.sh") "setup.sh" $task (int $.Values.size | toString)) (ternary $users list $hasUsers) }}
            - {{ include "kvstore.text" . }}
            {{- end }}
          {{- with $.Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          env:
            - {name: TLS_SOURCE, value: {{ $.Values.tls.source }}}
            - {name: ETCD_NAME, value: {{ $name }}-0}
            - {name: FURTHER_MEMBERS, value: {{ include "kvstore.furtherMembers" $ | toJson }}}
            {{- include "kvstore.memberFlags" $ | nindent 12 }}
            - {name: KVCTL_ENDPOINTS, value: {{ include "kvstore.endpoints" $ | toJson }}}
            {{- include "kvstore.clientFiles" $ | nindent 12 }}
            {{- include "kvstore.items" $.Values.extraEnv | indent 12 }}
          {{- include "kvstore.jobResources" $ | nindent 10 }}
          {{- include "kvstore.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            - {name: empty, mountPath: /var/lib/kvstore}
            - {name: empty, mountPath: /tmp}
            {{- if $.Values.archive.claimName }}
            - {name: empty, mountPath: /archive}
            {{- end }}
            {{- if $archiveKey }}
            - {name: archive-key, mountPath: /keys, readOnly: true}
            {{- end }}
            - {name: server-certs, mountPath: /certs/server, readOnly: true}
            - {name: client-certs, mountPath: /certs/client, readOnly: true}
            {{- if $hasUsers }}
            - {name: passwords, mountPath: /passwords, readOnly: true}
            {{- end }}
            {{- range $.Values.extraVolumeMounts }}
            - {{ include "kvstore.merged" (list . (ternary (dict "name" "empty") dict (has .name (list "data" "tmp" "archive")))) }}
            {{- end }}
      volumes:
        - name: empty
          emptyDir: {}
        {{- with $archiveKey }}
        - name: archive-key
          secret: {secretName: {{ toJson . }}, defaultMode: 0440, optional: true}
        {{- end }}
        - name: server-certs
          secret: {secretName: {{ include "kvstore.serverSecret" $ | toJson }}, defaultMode: 0440, optional: {{ $isOptional }}}
        - name: client-certs
          secret: {secretName: {{ include "kvstore.clientSecret" $ | toJson }}, defaultMode: 0440, optional: {{ $isOptional }}}
        {{- if $hasUsers }}
        - name: passwords
          secret: {secretName: {{ include "kvstore.passwordSecret" $ | toJson }}, defaultMode: 0440, optional: true}
        {{- end }}
        {{- include "kvstore.items" $.Values.extraVolumes | indent 8 }}
{{- end }}
{{- /* Helm deletes a hook before it creates it, so an interrupted upgrade could lose the record. */}}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members")) }}
---
# What `members.sh record` writes: from now on, pods with empty volumes never found a new cluster. As a hook, it comes only after the job has
# seen all members start, and it outlives the release.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  labels: {{ include "kvstore.labels" . }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
data:
  ETCD_INITIAL_CLUSTER_STATE: existing
  FURTHER_MEMBERS: {{ include "kvstore.furtherMembers" . | toJson }}
{{- end }}

{{- $name := include "kvstore.name" . -}}
{{- $archive := ternary .Values.archive dict (ne .Values.archive.url "") -}}
{{- $hasClient := ne (toString .Values.tls.clientInMembers) "false" -}}
{{- $nodeRule := include "kvstore.nodeRule" . -}}
{{- $sharesNodes := eq $nodeRule "shared" -}}
{{- $labelsByRule := dict "shared" (dict "kvstore/shares-node" "true") "spread" (dict "kvstore/nodes" "spread") -}}
{{- $ruleLabels := get $labelsByRule $nodeRule | default dict -}}
{{- range include "kvstore.ignoredValues" . | fromJsonArray -}}
# {{ . }}
{{ end -}}
{{- if .Values.plainManifests -}}
# Three members with TLS. docs/reference/manifests.md shows how to make the two secrets, and how to scale, repair and upgrade the cluster.
{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.labels" . }}
  {{- if not .Values.plainManifests }}
  annotations: {kvstore/storage: {{ include "kvstore.storage" . | toJson }}, kvstore/chart: {{ toJson .Chart.Name }}
    {{- if has $nodeRule (list "own" "spread") }}, kvstore/nodes: {{ $nodeRule }}{{ end }}
    {{- if not $hasClient }}, kvstore/client-secret: {{ include "kvstore.clientSecret" . | toJson }}{{ end }}}
  {{- end }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ int .Values.size }}
  # A new cluster needs a majority to become ready, so start all members at once. Updates still go one by one.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ ternary "OnDelete" "RollingUpdate" (.Values.manualRestarts | default false) }}}
  selector:
    matchLabels: {{ include "kvstore.selector" . }}
  template:
    metadata:
      {{- if or .Values.podLabels $ruleLabels }}
      labels: {{ include "kvstore.merged" (list (include "kvstore.labels" . | fromYaml) .Values.podLabels $ruleLabels) }}
      {{- else }}
      labels: {{ include "kvstore.labels" . }}
      {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 30
      {{- include "kvstore.pod" . | nindent 6 }}
      {{- with include "kvstore.affinity" . | fromJson }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- range . }}
        - {{ include "kvstore.merged" (list (dict "labelSelector" (dict "matchLabels" (include "kvstore.selector" $ | fromYaml))) .) }}
        {{- end }}
        {{- else }}
        # Each member gets its own node, and waits while that is drained. With Honor, members also share nodes if the others have taints.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "ScheduleAnyway" "DoNotSchedule" $sharesNodes }}
          nodeTaintsPolicy: {{ ternary "Honor" "Ignore" $sharesNodes }}
          labelSelector:
            matchLabels: {{ include "kvstore.selector" . }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" ((.Values.spread).requireZones | default false) }}
          labelSelector:
            matchLabels: {{ include "kvstore.selector" . }}
        {{- end }}
      containers:
        - name: kvstore
          image: {{ include "kvstore.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          envFrom:
            - configMapRef: {name: {{ $name }}-settings}
            # members.sh writes this one. It is not among the manifests, so applying them again does not reset it.
            - configMapRef: {name: {{ $name }}-members, optional: true}
            {{- with $archive.credentialsSecret }}
            - secretRef: {name: {{ toJson . }}}
            {{- end }}
            {{- include "kvstore.items" .Values.extraEnvFrom | indent 12 }}
          env:
            - name: ETCD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "kvstore.memberFlags" . | nindent 12 }}
            # The container's memory limit, in bytes. A member also finds it by itself, unless a sandbox hides the cgroup.
            - {name: ETCD_MEMORY_BYTES, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
            {{- if not .Values.plainManifests }}
            - {name: ETCD_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- end }}
            {{- $script := printf "KVSTORE_NAMESPACE=$(NAMESPACE) STATEFULSET=%s bash %s/members.sh" $name (ternary "deploy/kubernetes" "kvstore" (.Values.plainManifests | default false)) }}
            - name: ETCD_REPAIR_ADVICE
              value: >-
                On Kubernetes, members.sh repairs lost or wrong data, and runs kvctl for you.
                {{- if not .Values.plainManifests }}
                Unpack it from the chart with tar.
                {{- end }}
                If the other members serve, `{{ $script }} rejoin $(ETCD_NAME)` deletes this volume, and replaces the member.
                If a majority is lost, `{{ $script }} recover` continues with the newest data.
                To keep writes that only this volume has, add $(ETCD_NAME) to that command.
            - {name: KVCTL_ENDPOINTS, value: "https://127.0.0.1:2379"}
            {{- if $hasClient }}
            {{- include "kvstore.clientFiles" . | nindent 12 }}
            {{- end }}
            {{- if $archive.caSecret }}
            - {name: SSL_CERT_DIR, value: /certs/archive}
            {{- end }}
            {{- include "kvstore.items" .Values.extraEnv | indent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Allow ten minutes to start: a member may have to replay a long log or fetch a snapshot.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 120
          # /livez succeeds without a majority, because restarts would not help then.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- if .Values.plainManifests }}
            # Three members fit on one small node. For production, request a whole processor and as much memory as the limit.
            {{- end }}
            {{- toYaml .Values.resources | nindent 12 }}
          # A member reads its memory limit once.
          resizePolicy:
            - {resourceName: memory, restartPolicy: RestartContainer}
            - {resourceName: cpu, restartPolicy: NotRequired}
          {{- include "kvstore.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvstore}
            - {name: tmp, mountPath: /tmp}
            - {name: server-certs, mountPath: /certs/server, readOnly: true}
            {{- if $hasClient }}
            - {name: client-certs, mountPath: /certs/client, readOnly: true}
            {{- end }}
            {{- if $archive.keySecret }}
            - {name: archive-key, mountPath: /keys, readOnly: true}
            {{- end }}
            {{- if $archive.caSecret }}
            - {name: archive-ca, mountPath: /certs/archive, readOnly: true}
            {{- end }}
            {{- if $archive.claimName }}
            - {name: archive, mountPath: /archive}
            {{- end }}
            {{- include "kvstore.items" .Values.extraVolumeMounts | indent 12 }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: server-certs
          secret: {secretName: {{ include "kvstore.serverSecret" . | toJson }}, defaultMode: 0440}
        {{- if $hasClient }}
        - name: client-certs
          secret: {secretName: {{ include "kvstore.clientSecret" . | toJson }}, defaultMode: 0440}
        {{- end }}
        {{- with $archive.keySecret }}
        - name: archive-key
          secret: {secretName: {{ toJson . }}, defaultMode: 0440}
        {{- end }}
        {{- with $archive.caSecret }}
        - name: archive-ca
          secret: {secretName: {{ toJson . }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with $archive.claimName }}
        - name: archive
          persistentVolumeClaim: {claimName: {{ toJson . }}}
        {{- end }}
        {{- include "kvstore.items" .Values.extraVolumes | indent 8 }}
  volumeClaimTemplates:
    # Kubernetes adds the first two fields, and Argo CD would show their absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with include "kvstore.storageClass" . }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

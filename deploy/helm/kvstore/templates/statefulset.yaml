{{- $name := include "kvstore.name" . -}}
{{- $archive := ternary .Values.archive dict (ne .Values.archive.url "") -}}
{{- if .Values.plainManifests -}}
# Three members with TLS. docs/reference/manifests.md shows how to make the two secrets, and how to scale, repair and upgrade the cluster.
{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "kvstore.labels" . }}
  {{- if not .Values.plainManifests }}
  annotations: {kvstore/storage: {{ include "kvstore.storage" . | toJson }}}
  {{- end }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ int .Values.size }}
  # A new cluster needs a majority to become ready, so start all members at once. Updates still go one by one.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{ include "kvstore.selector" . }}
  template:
    metadata:
      labels: {{ include "kvstore.labels" . }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 30
      {{- include "kvstore.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      # Each member gets its own node. Members share one only if there are too few nodes.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{ include "kvstore.selector" . }}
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
          env:
            - name: ETCD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "kvstore.memberFlags" . | nindent 12 }}
            # The container's memory limit, in bytes. A member also finds it by itself; older releases need to be told.
            - {name: ETCD_MEMORY_BYTES, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
            - {name: KVCTL_ENDPOINTS, value: "https://127.0.0.1:2379"}
            {{- include "kvstore.clientFiles" . | nindent 12 }}
            {{- if $archive.caSecret }}
            - {name: SSL_CERT_DIR, value: /certs/archive}
            {{- end }}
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
          {{- include "kvstore.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvstore}
            - {name: tmp, mountPath: /tmp}
            - {name: server-certs, mountPath: /certs/server, readOnly: true}
            - {name: client-certs, mountPath: /certs/client, readOnly: true}
            {{- if $archive.keySecret }}
            - {name: archive-key, mountPath: /keys, readOnly: true}
            {{- end }}
            {{- if $archive.caSecret }}
            - {name: archive-ca, mountPath: /certs/archive, readOnly: true}
            {{- end }}
            {{- if $archive.claimName }}
            - {name: archive, mountPath: /archive}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: server-certs
          secret: {secretName: {{ include "kvstore.serverSecret" . | toJson }}, defaultMode: 0440}
        - name: client-certs
          secret: {secretName: {{ include "kvstore.clientSecret" . | toJson }}, defaultMode: 0440}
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

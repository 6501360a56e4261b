{{- /* Makes no object. Refuses what the schema cannot, before anything is changed. `lookup` finds nothing under `helm template`. */ -}}
{{- $name := include "kvstore.name" . -}}
{{- $namespace := .Release.Namespace -}}

{{- with .Values.tls -}}
{{- $isGiven := eq .source "secret" -}}
{{- if and $isGiven (not (and .serverSecret .clientSecret)) -}}
{{- fail "tls.source is secret, so set tls.serverSecret and tls.clientSecret" -}}
{{- else if and (not $isGiven) (or .serverSecret .clientSecret) -}}
{{- fail "tls.serverSecret and tls.clientSecret need tls.source: secret" -}}
{{- else if ne (eq .source "cert-manager") (ne .issuer.name "") -}}
{{- fail "set tls.source: cert-manager and tls.issuer.name together" -}}
{{- end -}}
{{- end -}}

{{- if and .Values.auth.users (not .Values.auth.enabled) -}}
{{- fail "auth.users needs auth.enabled: true; without it, every user could read and change all keys" -}}
{{- else if hasKey .Values.auth.users "root" -}}
{{- fail "remove root from auth.users: the chart makes it, with all rights" -}}
{{- end -}}

{{- with .Values.archive -}}
{{- if ne (hasPrefix "file:" .url) (ne .claimName "") -}}
{{- fail "set archive.url: file:///archive and archive.claimName together" -}}
{{- end -}}
{{- end -}}

{{- range $path, $resources := dict "resources" .Values.resources "jobs.resources" ((.Values.jobs).resources | default dict) -}}
{{- with dig "limits" "memory" "" $resources | toString -}}
{{- if not (regexMatch "^((6[4-9]|[7-9][0-9])Mi|[1-9][0-9]{2,}Mi?|(0[.][1-9]|[1-9])[0-9.]*[GT]i?)$" .) -}}
{{- fail (printf "%s.limits.memory is %s; write at least 64Mi, with a unit, such as 512Mi or 4Gi" $path .) -}}
{{- end -}}
{{- end -}}

{{- /* Some releases of Kubernetes accept such a StatefulSet. They then stop a member, and refuse its new pod. */ -}}
{{- range $resource, $limit := $resources.limits -}}
{{- $request := dig "requests" $resource "" $resources -}}
{{- if and $request (gt (include "kvstore.amount" $request | float64) (include "kvstore.amount" $limit | float64)) -}}
{{- fail (printf "%s.requests.%s is %v, above its limit of %v; lower the request, or raise the limit" $path $resource $request $limit) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- $own := "^ETCD_(NAME|(DATA|WAL)_DIR|CONFIG_FILE|FORCE_NEW_CLUSTER|ALLOW_FOUNDING|MACHINE|REPAIR_ADVICE|MEMORY_BYTES|INITIAL_CLUSTER.*|.*(LISTEN|ADVERTISE).*_URLS|ARCHIVE_(URL|RETENTION|KEY_FILE)|(PEER_)?((CERT|KEY|TRUSTED_CA)_FILE|CLIENT_CERT_AUTH))$" -}}
{{- range keys .Values.settings -}}
{{- if regexMatch $own . -}}
{{- fail (printf "remove %s from settings: the chart decides it" .) -}}
{{- end -}}
{{- end -}}

{{- range .Values.extraEnv -}}
{{- if or (regexMatch $own .name) (regexMatch "^(ETCD_PEER_CERT_ALLOWED_HOSTNAME|NAMESPACE|FURTHER_MEMBERS|KVCTL_(ENDPOINTS|CACERT|CERT|KEY))$" .name) (hasKey $.Values.settings .name) -}}
{{- fail (printf "remove %s from extraEnv: the chart or its settings decide it" .name) -}}
{{- end -}}
{{- end -}}

{{- range $labels := list .Values.commonLabels .Values.podLabels (.Values.service).labels -}}
{{- if hasKey ($labels | default dict) "app.kubernetes.io/name" -}}
{{- fail "the label app.kubernetes.io/name selects the members; to change it in a new release, set fullnameOverride" -}}
{{- end -}}
{{- end -}}

{{- range .Values.extraVolumes -}}
{{- if has .name (list "data" "tmp" "empty" "archive" "archive-key" "server-certs" "client-certs" "passwords") -}}
{{- fail (printf "the chart has a volume %s; give the one in extraVolumes another name" .name) -}}
{{- end -}}
{{- end -}}

{{- range .Values.extraVolumeMounts -}}
{{- if has (clean .mountPath) (list "/tmp" "/var/lib/kvstore" "/certs/server" "/certs/client" "/passwords") -}}
{{- fail (printf "the chart mounts %s; give the volume in extraVolumeMounts another path" .mountPath) -}}
{{- end -}}
{{- end -}}

{{- if and (.Values.service).nodePort (not (has .Values.service.type (list "NodePort" "LoadBalancer"))) -}}
{{- fail "service.nodePort needs service.type: NodePort or LoadBalancer" -}}
{{- else if and (or (.Values.networkPolicy).clients (.Values.networkPolicy).metrics) (not .Values.networkPolicy.enabled) -}}
{{- fail "networkPolicy.clients and metrics need networkPolicy.enabled: true; without it, the ports are open to all" -}}
{{- end -}}

{{- if and (.Values.backup).schedule (not .Values.backup.claimName) -}}
{{- fail "backup.schedule needs backup.claimName: a claim for the files" -}}
{{- end -}}

{{- $claims := 0 -}}
{{- range until 9 -}}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name .) -}}
{{- $claims = add1 . -}}
{{- end -}}
{{- end -}}
{{- $record := lookup "v1" "ConfigMap" $namespace (print $name "-members") -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $further := dig "data" "FURTHER_MEMBERS" "" $record -}}
{{- $members := ternary $claims (splitList "," $further | len) (empty $record) -}}
{{- if and $record (gt (int $claims) 1) (not (hasPrefix (printf ",%s-1=" $name) $further)) -}}
{{- fail (printf "the cluster %s was made with the plain manifests. Give the release another name, and move the data with a backup" $name) -}}
{{- else if and $record (not $claims) (not $set) -}}
{{- fail (printf "a cluster %s has existed here, and its volumes are gone. To start an empty one, run: kubectl -n %s delete configmap %s-members" $name $namespace $name) -}}
{{- else if and $members (ne (int $members) (int .Values.size)) -}}
{{- fail (printf "size is %d, but the cluster has %d members. Set size to %d; to change the members, run this first: STATEFULSET=%s members.sh scale %d" (int .Values.size) $members $members $name (int .Values.size)) -}}
{{- end -}}

{{- if not $set -}}
{{- range (lookup "apps/v1" "StatefulSet" $namespace "").items -}}
{{- $notes := .metadata.annotations | default dict -}}
{{- if and (hasKey $notes "kvstore/storage") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) (has (get $notes "kvstore/chart") (list "" $.Chart.Name)) -}}
{{- fail (printf "the cluster is named %s, and the name %s would put an empty one in its place. Set fullnameOverride to %s" .metadata.name $name .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- else if eq (dig "spec" "updateStrategy" "rollingUpdate" "partition" 0 $set | int) 99 -}}
{{- fail (printf "an unfinished 'members.sh rollback' holds all restarts back, so this upgrade would not reach the members. Run it again, or end it with: kubectl -n %s patch statefulset %s --patch 'spec: {updateStrategy: {rollingUpdate: {partition: 0}}}'" $namespace $name) -}}
{{- end -}}

{{- if and .Values.manualRestarts (dig "spec" "updateStrategy" "rollingUpdate" "" $set) -}}
{{- fail (printf "an earlier rollback has left a partition, which Kubernetes refuses beside manualRestarts. With Helm 4, add --force-conflicts to this upgrade. First run: kubectl -n %s patch statefulset %s --patch 'spec: {updateStrategy: {rollingUpdate: null}}'" $namespace $name) -}}
{{- end -}}

{{- with dig "metadata" "annotations" "kvstore/storage" "" $set -}}
{{- if ne . (include "kvstore.storage" $) -}}
{{- fail (printf "the volumes are %s, and an upgrade cannot change that. See 'Larger volumes' in the manual's page operate/kubernetes.md" .) -}}
{{- end -}}
{{- end -}}

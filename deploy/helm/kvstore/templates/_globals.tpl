{{/*
The values below `global`, which Bitnami's charts and many parent charts set. The chart's own values come first.
Earlier charts ignored the global values, so an installed release keeps the storage class and the registry that it has.
*/}}

{{/* The storage class of the members' volumes. Empty for the default class. */}}
{{- define "kvstore.storageClass" -}}
{{- $name := include "kvstore.name" . -}}
{{- $global := (.Values.global).storageClass | default (.Values.global).defaultStorageClass | default "" | toString -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) -}}
{{- if .Values.storage.className -}}
{{- .Values.storage.className -}}
{{- else if $set -}}
{{- dig "spec" "volumeClaimTemplates" (list dict) $set | first | dig "spec" "storageClassName" "" -}}
{{- else if and (ne $global "-") (or (not $claim) (eq $global (dig "spec" "storageClassName" "" $claim))) -}}
{{- $global -}}
{{- end -}}
{{- end -}}

{{/*
The image without its tag. global.imageRegistry takes the place of `localhost` or of the registry in which the chart is
published, or is put before a repository that names no registry.
*/}}
{{- define "kvstore.repository" -}}
{{- $name := include "kvstore.name" . -}}
{{- $own := .Values.image.repository -}}
{{- $registry := (.Values.global).imageRegistry | default "" | toString | trimSuffix "/" -}}
{{- $default := print .Chart.Annotations.defaultRegistry "/" -}}
{{- $hasOwnRegistry := and (regexMatch "^[^/]*[.:][^/]*/" $own) (not (hasPrefix $default $own)) -}}
{{- if or (not $registry) $hasOwnRegistry -}}
{{- $own -}}
{{- else -}}
{{- /* The pods outlive their StatefulSet while the volumes are enlarged. */ -}}
{{- $pod := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "template" dict | default (lookup "v1" "Pod" .Release.Namespace (print $name "-0")) -}}
{{- $running := dig "spec" "containers" (list dict) $pod | first | dig "image" "" -}}
{{- if hasPrefix (print $own ":") $running -}}
{{- $own -}}
{{- else if regexMatch "^[A-Za-z0-9][A-Za-z0-9._:/-]*$" $registry -}}
{{- $registry }}/{{ $own | trimPrefix $default | trimPrefix "localhost/" -}}
{{- else -}}
{{- fail (printf "global.imageRegistry is %q; write a host, perhaps with a port and a path" $registry) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The names of all Secrets for pulling the image, as JSON. An item of global.imagePullSecrets is a name, or a map with one. */}}
{{- define "kvstore.pullSecrets" -}}
{{- $names := .Values.image.pullSecrets -}}
{{- range (.Values.global).imagePullSecrets | default list -}}
{{- if kindIs "map" . -}}
{{- $names = append $names (get . "name" | toString) -}}
{{- else -}}
{{- $names = append $names (toString .) -}}
{{- end -}}
{{- end -}}
{{- compact $names | uniq | toJson -}}
{{- end -}}

{{/* A sentence for each global value that is set and has no effect, as JSON. */}}
{{- define "kvstore.ignoredValues" -}}
{{- $notes := list -}}
{{- $class := include "kvstore.storageClass" . -}}
{{- $field := ternary "defaultStorageClass" "storageClass" (empty (.Values.global).storageClass) -}}
{{- with get (.Values.global | default dict) $field -}}
{{- if ne (toString .) $class -}}
{{- $notes = append $notes (printf "global.%s is ignored: the volumes have the class %s." $field ($class | default "(default)")) -}}
{{- end -}}
{{- end -}}
{{- $repository := include "kvstore.repository" . -}}
{{- with (.Values.global).imageRegistry -}}
{{- if not (hasPrefix (print (toString . | trimSuffix "/") "/") $repository) -}}
{{- $notes = append $notes (printf "global.imageRegistry is ignored: the image is %s. To change that, set image.repository." $repository) -}}
{{- end -}}
{{- end -}}
{{- toJson $notes -}}
{{- end -}}

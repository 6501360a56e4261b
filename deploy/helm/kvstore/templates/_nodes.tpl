{{/*
Not empty if members may share a node. Without spread.shareNodes, a new release may if there are too few nodes. An installed release may if
its members do not have a node each: local volumes can tie them to their nodes, and an upgrade would then leave a pod pending.
*/}}
{{- define "kvstore.sharesNodes" -}}
{{- $name := include "kvstore.name" . -}}
{{- $shares := (.Values.spread).shareNodes -}}
{{- if kindIs "invalid" $shares -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $nodes := list -}}
{{- range until (int .Values.size) -}}
{{- $nodes = append $nodes (lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) | dig "spec" "nodeName" "") -}}
{{- end -}}
{{- $nodes = compact $nodes -}}
{{- $lacksNodes := lt (len (uniq $nodes)) (int .Values.size) -}}
{{- if and $set (ne (dig "metadata" "annotations" "kvstore/nodes" "" $set) "own") -}}
{{- $shares = $lacksNodes -}}
{{- else if and (not $set) (lt (len (uniq $nodes)) (len $nodes)) -}}
{{- $shares = true -}}
{{- else if $set -}}
{{- $shares = and (include "kvstore.hasNeverServed" .) (include "kvstore.waitsForNode" .) -}}
{{- else if and $lacksNodes (include "kvstore.hasOwnNamespace" .) -}}
{{- $shares = include "kvstore.hasTooFewNodes: if this is forbidden, set spread.shareNodes to true or false" . -}}
{{- end -}}
{{- end -}}
{{- if $shares }}true{{ end -}}
{{- end -}}

{{/*
Not empty if the namespace is "default", or Helm has yet to create it. Any other one may have been made for an account that can list
neither nodes nor bindings, and whose installation must not fail for that. Kubernetes puts kube-root-ca.crt into every namespace.
*/}}
{{- define "kvstore.hasOwnNamespace" -}}
{{- if or (eq .Release.Namespace "default") (not (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt")) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the first installation has not ended, and no member is ready. */}}
{{- define "kvstore.hasNeverServed" -}}
{{- $name := include "kvstore.name" . -}}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "status" "readyReplicas" 0 -}}
{{- if not (or $ready (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members"))) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the scheduler says that only the rules which keep members apart leave no node for a pod. This needs no right to list nodes. */}}
{{- define "kvstore.waitsForNode" -}}
{{- range until (int .Values.size) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "kvstore.name" $) .) -}}
{{- $causes := dig "status" "conditions" list $pod | toJson -}}
{{- $rules := ternary "anti-affinity rules" "anti-affinity rules|topology spread constraints" (not (empty ($.Values.spread).requireZones)) -}}
{{- $hasBusyNodes := regexMatch "Insufficient|Too many pods|were unschedulable|node[.](cloudprovider[.])?kubernetes[.]io/" $causes -}}
{{- if and (regexMatch $rules $causes) (not $hasBusyNodes) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if some nodes can run members, but fewer than there are members. Without any, an autoscaler has yet to make them.
A template cannot catch a forbidden lookup. So the nodes are not counted in a tenant's namespace, which has a binding to a role such as
admin, and this template's name has the remedy, because Helm shows the name in its error.
*/}}
{{- define "kvstore.hasTooFewNodes: if this is forbidden, set spread.shareNodes to true or false" -}}
{{- if and (gt (int .Values.size) 1) (not .Values.topologySpreadConstraints) -}}
{{- $isTenant := false -}}
{{- range (lookup "rbac.authorization.k8s.io/v1" "RoleBinding" .Release.Namespace "").items -}}
{{- $isTenant = or $isTenant (eq .roleRef.kind "ClusterRole") -}}
{{- end -}}
{{- if not $isTenant -}}
{{- $usable := 0 -}}
{{- range (lookup "v1" "Node" "" "").items -}}
{{- if include "kvstore.isUsable" (list $.Values .) }}{{ $usable = add1 $usable }}{{ end -}}
{{- end -}}
{{- if and $usable (lt $usable (int .Values.size)) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if nodeSelector and tolerations admit members to a node. The argument is a list of the values and the node.
Kubernetes' own taints for a node that is starting, drained or unwell do not last, so such a node counts.
*/}}
{{- define "kvstore.isUsable" -}}
{{- $values := first . -}}
{{- $node := last . -}}
{{- $isUsable := true -}}
{{- range $label, $value := $values.nodeSelector -}}
{{- $isUsable = and $isUsable (eq (dig "metadata" "labels" $label "(none)" $node) $value) -}}
{{- end -}}
{{- range $taint := dig "spec" "taints" list $node -}}
{{- $admits := or (eq $taint.effect "PreferNoSchedule") (regexMatch "^node[.](cloudprovider[.])?kubernetes[.]io/" $taint.key) -}}
{{- range $values.tolerations -}}
{{- $fitsValue := or (eq (get . "operator") "Exists") (eq (get . "value") (get $taint "value")) -}}
{{- $admits = or $admits (and $fitsValue (has (get . "key") (list "" $taint.key)) (has (get . "effect") (list "" $taint.effect))) -}}
{{- end -}}
{{- $isUsable = and $isUsable $admits -}}
{{- end -}}
{{- if $isUsable }}true{{ end -}}
{{- end -}}

{{/*
The value `affinity` as JSON, with a rule that keeps the members apart. A spread constraint alone counts only the nodes that exist,
so after the loss of a node it would put the new member beside another one.
The scheduler also applies a running pod's rule to new pods. So the rule exempts pods that may share, or an upgrade could not place them.
*/}}
{{- define "kvstore.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- if not (or .Values.plainManifests .Values.topologySpreadConstraints) -}}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "kvstore.selector" . | fromYaml)) -}}
{{- $kind := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- if include "kvstore.sharesNodes" . -}}
{{- $rule = dict "weight" 100 "podAffinityTerm" $rule -}}
{{- $kind = "preferredDuringSchedulingIgnoredDuringExecution" -}}
{{- else -}}
{{- $_ := set $rule.labelSelector "matchExpressions" (list (dict "key" "kvstore/shares-node" "operator" "DoesNotExist")) -}}
{{- end -}}
{{- $apart := $affinity.podAntiAffinity | default dict -}}
{{- $_ := set $apart $kind (append (get $apart $kind | default list) $rule) -}}
{{- $_ := set $affinity "podAntiAffinity" $apart -}}
{{- end -}}
{{- toJson $affinity -}}
{{- end -}}

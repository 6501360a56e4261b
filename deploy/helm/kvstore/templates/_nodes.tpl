{{/*
The rule by which members are placed on nodes:
  own     A member waits for a node that has no other member.
  spread  Members spread evenly over the nodes that exist, also if there is only one.
  shared  Members only prefer different nodes.
  custom  The value topologySpreadConstraints decides.
A rendered chart cannot tell an installation from an upgrade, so it keeps the rule that it always had.
*/}}
{{- define "kvstore.nodeRule" -}}
{{- $shareNodes := (.Values.spread).shareNodes -}}
{{- if .Values.topologySpreadConstraints -}}
custom
{{- else if kindIs "bool" $shareNodes -}}
{{- ternary "shared" "own" $shareNodes -}}
{{- else if include "kvstore.isRendered" . -}}
own
{{- else -}}
{{- include "kvstore.installedNodeRule" . | default "spread" -}}
{{- end -}}
{{- end -}}

{{/*
The rule of the installed release, or nothing for a new release. While the StatefulSet is made again for larger volumes,
only the pods show the rule. A release that has recorded no rule shares nodes until its members have a node each: local
volumes can tie members to their nodes, and an upgrade would then leave a pod pending.
All lookups stay in the namespace, because a template cannot catch a forbidden lookup.
*/}}
{{- define "kvstore.installedNodeRule" -}}
{{- $name := include "kvstore.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $ruleOfPods := "" -}}
{{- $nodes := list -}}
{{- range until (int .Values.size) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) -}}
{{- $isUninstalled := and (not $set) (dig "metadata" "deletionTimestamp" "" $pod) -}}
{{- if not $isUninstalled -}}
{{- $ruleOfPods = dig "metadata" "labels" "kvstore/nodes" $ruleOfPods $pod -}}
{{- $nodes = append $nodes (dig "spec" "nodeName" "" $pod) | compact -}}
{{- end -}}
{{- end -}}
{{- if $set -}}
{{- $lacksNodes := lt (len (uniq $nodes)) (int .Values.size) -}}
{{- dig "metadata" "annotations" "kvstore/nodes" "" $set | default (ternary "shared" "own" $lacksNodes) -}}
{{- else if $nodes -}}
{{- $hasSharedNode := lt (len (uniq $nodes)) (len $nodes) -}}
{{- $ruleOfPods | default (ternary "shared" "own" $hasSharedNode) -}}
{{- end -}}
{{- end -}}

{{/*
The value `affinity` as JSON, with a rule that keeps the members apart. A spread constraint alone counts only the nodes that exist,
so after the loss of a node it would put the new member beside another one.
The scheduler also applies a running pod's rule to new pods. So the rule exempts pods that may share, or an upgrade could not place them.
*/}}
{{- define "kvstore.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- $nodeRule := include "kvstore.nodeRule" . -}}
{{- if and (has $nodeRule (list "own" "shared")) (not .Values.plainManifests) -}}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "kvstore.selector" . | fromYaml)) -}}
{{- $kind := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- if eq $nodeRule "shared" -}}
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

{{- $name := include "kvstore.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $certificates := include "kvstore.certificates" . | fromJson -}}

{{- if eq .Values.tls.source "own" -}}
{{- $ca := dict -}}
{{- with lookup "v1" "Secret" $namespace (print $name "-ca") -}}
{{- $ca = buildCustomCert (get .data "tls.crt") (get .data "tls.key") -}}
{{- else -}}
{{- if or (lookup "v1" "Secret" $namespace (print $name "-server")) (lookup "apps/v1" "StatefulSet" $namespace $name) -}}
{{- fail (printf "the cluster %s has certificates, but no Secret %s-ca, and a new CA would lock all clients out. Bring it back, or set tls.source" $name $name) -}}
{{- end -}}
{{- $ca = genCA $name 7300 -}}
{{- end }}
# The Secrets outlive the release, as its volumes do. Those of users go with their users.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
type: kubernetes.io/tls
{{- include "kvstore.madeOnce" . }}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
{{- range $secret, $subject := $certificates }}
{{- /* A certificate is made again only if its Secret is gone, or its names or the CA have changed. */ -}}
{{- $recipe := print (toJson $subject) $ca.Cert | sha256sum -}}
{{- $old := lookup "v1" "Secret" $namespace $secret -}}
{{- $data := $old.data -}}
{{- if ne $recipe (dig "metadata" "annotations" "kvstore/recipe" "" $old) -}}
{{- $made := genSignedCert $subject.commonName ($subject.addresses | default list) ($subject.names | default list) 3650 $ca -}}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $made.Cert) "tls.key" (include "kvstore.pkcs8" $made.Key | b64enc) -}}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.labels" $ }}
  annotations:
    kvstore/recipe: {{ toJson $recipe }}
    {{- if not (hasPrefix (print $name "-user-") $secret) }}
    helm.sh/resource-policy: keep
    {{- end }}
type: kubernetes.io/tls
{{- include "kvstore.madeOnce" $ }}
data: {{ toJson $data }}
{{- end }}

{{- else if eq .Values.tls.source "cert-manager" -}}
{{- if lookup "v1" "Secret" $namespace (print $name "-server") | dig "metadata" "annotations" "kvstore/recipe" "" -}}
{{- fail (printf "the Secret %s-server is of the chart's own CA, and another CA would lock all clients out. If the issuer has the same CA, delete the Secrets %s-server and %s-client first" $name $name $name) -}}
{{- end -}}
{{- range $secret, $subject := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $secret }}
  {{- include "kvstore.namespace" $ }}
  labels: {{ include "kvstore.labels" $ }}
spec:
  secretName: {{ $secret }}
  secretTemplate: {labels: {{ include "kvstore.labels" $ }}}
  issuerRef: {{ toJson $.Values.tls.issuer }}
  commonName: {{ toJson $subject.commonName }}
  # Renewed before the alert CertificateExpires would fire. Members read the new files without a restart.
  duration: 8760h
  renewBefore: 1440h
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8}
  {{- if $subject.names }}
  dnsNames: {{ toJson $subject.names }}
  ipAddresses: {{ toJson $subject.addresses }}
  usages: [digital signature, server auth, client auth]
  {{- else }}
  usages: [digital signature, client auth]
  {{- end }}
{{- end }}
{{- end }}

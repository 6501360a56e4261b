{{/*
Converts an RSA key from PKCS#1, which Helm makes, to PKCS#8 (RFC 5208), the only form that Java's clients read. Helm has no function for that.
PKCS#8 is the same bytes behind a header: SEQUENCE { INTEGER 0, SEQUENCE { rsaEncryption, NULL }, OCTET STRING }. That adds 22 bytes to the content.
*/}}
{{- define "kvstore.pkcs8" -}}
{{- $key := regexReplaceAll "-----[^-]+-----|\\s" . "" | b64dec -}}
{{- $sequence := include "kvstore.derHeader" (list 0x30 (add (len $key) 22)) -}}
{{- $versionAndAlgorithm := b64dec "AgEAMA0GCSqGSIb3DQEBAQUA" -}}
{{- $octetString := include "kvstore.derHeader" (list 0x04 (len $key)) -}}
{{- $text := print $sequence $versionAndAlgorithm $octetString $key | b64enc -}}
{{- printf "-----BEGIN PRIVATE KEY-----\n%s-----END PRIVATE KEY-----\n" (regexReplaceAll "(.{1,64})" $text "${1}\n") -}}
{{- end -}}

{{/* The four bytes that begin a DER value. Takes a list of its tag and its length, which must be from 256 to 65,535. */}}
{{- define "kvstore.derHeader" -}}
{{- $length := last . -}}
{{- range list (first .) 0x82 (div $length 256) (mod $length 256) -}}
{{- include "kvstore.byte" . -}}
{{- end -}}
{{- end -}}

{{/* The byte with this value. It is decoded from base64, because printf would write two bytes of UTF-8 for a value above 127. */}}
{{- define "kvstore.byte" -}}
{{- $digits := splitList "" "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/" -}}
{{- print (index $digits (div . 4)) (index $digits (mul (mod . 4) 16)) "==" | b64dec -}}
{{- end -}}

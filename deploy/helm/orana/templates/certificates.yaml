{{- /*
An upgrade keeps the authority, and keeps the certificate unless its names change. So old and new pods trust each
other, and clients keep their `ca.crt`.
*/ -}}
{{- if not .Values.tls.existingSecret }}
{{- $name := include "orana.name" . }}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $members := printf "*.%s" (include "orana.memberDomain" .) }}
{{- $names := list $name (printf "%s.%s" $name .Release.Namespace) "localhost" }}
{{- range list $service $members }}
{{- $names = concat $names (list . (printf "%s.%s" . $.Values.clusterDomain)) }}
{{- end }}
{{- $names = concat $names .Values.tls.extraNames }}
{{- $addresses := concat (list "127.0.0.1" "::1") .Values.tls.extraAddresses }}
{{- $subjects := concat $names $addresses | join "," }}
{{- $days := 3650 }}

{{- $authority := dict }}
{{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-authority" $name) }}
{{- $authority = buildCustomCert (get .data "tls.crt") (get .data "tls.key") }}
{{- else }}
{{- $authority = genCAWithKey (printf "Authority of %s" $service) $days (genPrivateKey "ecdsa") }}
{{- end }}

{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "orana.tlsSecret" .) }}
{{- $files := dig "data" dict $stored }}
{{- $hasSameNames := eq (dig "metadata" "annotations" "orana/names" "" $stored) $subjects }}
{{- $hasSameAuthority := eq (get $files "ca.crt") (b64enc $authority.Cert) }}
{{- if not (and $hasSameNames $hasSameAuthority) }}
{{- $signed := genSignedCertWithKey $name $addresses $names $days $authority (genPrivateKey "ecdsa") }}
{{- $files = dict "tls.crt" (b64enc $signed.Cert) "tls.key" (b64enc $signed.Key) "ca.crt" (b64enc $authority.Cert) }}
{{- end }}
# No pod mounts the key of the CA.
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}-authority
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "orana.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  tls.crt: {{ b64enc $authority.Cert }}
  tls.key: {{ b64enc $authority.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "orana.tlsSecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "orana.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    orana/names: {{ quote $subjects }}
data: {{- toYaml $files | nindent 2 }}
{{- end }}

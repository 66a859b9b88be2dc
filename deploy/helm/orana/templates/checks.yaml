{{- /* Refuses values that Kubernetes would accept, but with which the members fail. Renders nothing. */ -}}
{{- $owned := list "config" "data" "backup-directory" "certificates" "first-administrator-password-file" }}
{{- $owned = concat $owned (list "zookeeper" "http" "nacos" "nacos-grpc" "eureka" "client-address") }}
{{- $owned = concat $owned (list "peer" "peers" "peer-address" "join" "kubernetes") }}
{{- range $key, $_ := .Values.settings }}
{{- if has $key $owned }}
{{- fail (printf "the chart sets `%s` itself; remove it from `settings`" $key) }}
{{- end }}
{{- end }}

{{- if eq (get .Values.settings "client-certificates" | toString) "required" }}
{{- fail "the probes of Kubernetes have no client certificate; remove `client-certificates` from `settings`" }}
{{- end }}

{{- if and .Values.tls.existingSecret (or .Values.tls.extraNames .Values.tls.extraAddresses) }}
{{- fail "the chart cannot add names to the certificate in `tls.existingSecret`; remove `tls.extraNames` and `tls.extraAddresses`" }}
{{- end }}

{{- if and .Values.kubernetes.readinessGate (not .Values.kubernetes.followPods) }}
{{- fail "`kubernetes.readinessGate` needs `kubernetes.followPods=true`" }}
{{- end }}

{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "orana.name" .) }}
{{- $members := dig "spec" "replicas" 0 $running | int }}
{{- if and (lt (int .Values.members) $members) (not .Values.membersWereRemoved) }}
{{- fail (printf "the cluster has %d members; first remove the last ones with `orana cluster remove-member`, then set `membersWereRemoved=true`" $members) }}
{{- end }}

{{- if and .Values.restore.file (ge (int .Values.restore.member) (int .Values.members)) }}
{{- fail "`restore.member` is not a member; the first one has the number 0" }}
{{- end }}

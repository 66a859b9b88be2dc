{{- $name := include "orana.name" . }}
{{- $domain := include "orana.memberDomain" . }}
{{- $peers := list }}
{{- range until (int .Values.members) }}
{{- $peers = append $peers (printf "%s-%d.%s:7711" $name . $domain) }}
{{- end }}
{{- $selector := include "orana.selector" . | fromYaml }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "orana.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ if .Values.restore.file }}0{{ else }}{{ .Values.members }}{{ end }}
  # A new cluster forms when all members have answered, so they start together. An update still replaces one pod
  # after the other, each when the previous one is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $selector .Values.podLabels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "orana.pod" . | nindent 6 }}
      automountServiceAccountToken: {{ .Values.kubernetes.followPods }}
      {{- if .Values.kubernetes.followPods }}
      serviceAccountName: {{ $name }}
      {{- end }}
      # A member that stops hands over its leadership and finishes its writes. This takes less than 10 s.
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          {{- $otherNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $otherNode }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{ toJson $otherNode }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{ toJson $selector }}
      containers:
        - {{- include "orana.container" . | nindent 10 }}
          args:
            - server
            - --zookeeper=0.0.0.0:2181
            - --http=0.0.0.0:7710
            - --nacos=0.0.0.0:8848
            - --eureka=0.0.0.0:8761
            # A single member has this port, too, so that others can join it later.
            - --peer=0.0.0.0:7711
            - --peers={{ join "," $peers }}
            - --peer-address=$(POD_NAME).{{ $domain }}:7711
            {{- if .Values.clientAddresses }}
            - --client-address=$(POD_NAME).{{ $domain }}:2181
            {{- end }}
            - --data=/data/{{ .Values.data.directory }}
            - --backup-directory=/backups
            - --certificates=/certificates
            - --first-administrator-password-file=/administrator/password
            {{- if .Values.kubernetes.followPods }}
            - --kubernetes=in-cluster
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            - {{ printf "--%s=%s" $key (include "orana.settingValue" $value) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            {{- range $port, $number := include "orana.clientPorts" . | fromYaml }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
            - {name: peer, containerPort: 7711}
          # Neither probe needs a leader. One that does would restart healthy members until no quorum is left.
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: backups, mountPath: /backups}
            - {name: certificates, mountPath: /certificates, readOnly: true}
            - {name: administrator, mountPath: /administrator, readOnly: true}
      volumes:
        # The mode 288 is 0440: only the group of the pod reads the files.
        - name: certificates
          secret:
            secretName: {{ include "orana.tlsSecret" . | quote }}
            defaultMode: 288
            items:
              - {key: tls.crt, path: certificate.pem}
              - {key: tls.key, path: key.pem}
              - {key: ca.crt, path: ca.pem}
        - name: administrator
          secret:
            secretName: {{ include "orana.administratorSecret" . | quote }}
            defaultMode: 288
            items:
              - {key: password, path: password}
  volumeClaimTemplates:
    {{- range $volume := list "data" "backups" }}
    {{- $claim := get $.Values $volume }}
    - metadata:
        name: {{ $volume }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $claim.size }}}
    {{- end }}

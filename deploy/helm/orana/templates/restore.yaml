{{- /* Restores a backup in a pod of its own, because the members are stopped during a restore. */ -}}
{{- with .Values.restore }}
{{- if .file }}
{{- $name := include "orana.name" $ }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "orana.labels" $ | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "orana.labels" $ | nindent 8 }}
    spec:
      {{- include "orana.pod" $ | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - {{- include "orana.container" $ | nindent 10 }}
          args:
            - backup
            - restore
            - {{ printf "/backups/%s" .file | quote }}
            - --data=/data/{{ $.Values.data.directory }}
            {{- if .identitySecret }}
            - --identity=/identity/identity
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- if .identitySecret }}
            - {name: identity, mountPath: /identity, readOnly: true}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-{{ .member }}}
        - name: backups
          persistentVolumeClaim: {claimName: backups-{{ $name }}-{{ .member }}}
        {{- with .identitySecret }}
        - name: identity
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
{{- end }}
{{- end }}

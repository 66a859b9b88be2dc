# A pre-stop hook for the pods of an application: the pod leaves all lists, and stops when its consumers have applied
# that. The image needs `sh` and `curl` 7.71 or later.
# docs/guides/deployments.md has the steps. Change the three marked lines.
spec:
  template:
    spec:
      # DRAIN_TIMEOUT, and the stop of the application.
      terminationGracePeriodSeconds: 180
      containers:
        - name: shop # change: the container of the application
          env:
            - name: DRAIN_PORTS
              value: "20880" # change: each port that the application registers, such as "20880 8080"
            - name: DRAIN_SERVER
              value: https://orana.orana.svc:7710 # change: SERVICE.NAMESPACE.svc of the registry
            - name: DRAIN_TIMEOUT
              value: "140" # seconds
            - name: DRAIN_HOST
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          volumeMounts:
            - {name: orana-drain, mountPath: /etc/orana-drain, readOnly: true}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    read -r token < /etc/orana-drain/token
                    # A member can restart at any moment, so each request is retried.
                    ask() {
                      curl -sS --connect-timeout 5 --max-time 30 --retry 1000 --retry-delay 1 --retry-all-errors \
                        --cacert /etc/orana-drain/ca.pem \
                        -H "Authorization: Bearer $token" -H "Orana-Reason: the pod stops" "$@"
                    }
                    status=0
                    # All ports leave the lists first, so that their waits overlap.
                    for port in $DRAIN_PORTS; do
                      answer=$(ask --retry-max-time "$DRAIN_TIMEOUT" -X POST \
                        "$DRAIN_SERVER/v1/drains?address=$DRAIN_HOST:$port&until_exit=true")
                      case $answer in *'"safe":'*) drained="$drained $port" ;; *) echo "$answer" >&2; status=1 ;; esac
                    done
                    left=$DRAIN_TIMEOUT
                    for port in $drained; do
                      while :; do
                        answer=$(ask --retry-max-time 10 "$DRAIN_SERVER/v1/drains/$DRAIN_HOST:$port?wait=10s")
                        case $answer in *'"safe":true'* | *'"state":"unverified","safe"'*) break ;; esac
                        left=$((left - 10))
                        if [ "$left" -le 0 ]; then echo "$answer" >&2; status=1; break; fi
                      done
                    done
                    exit $status
      volumes:
        - name: orana-drain
          secret: {secretName: orana-drain}

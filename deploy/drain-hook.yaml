# A pre-stop hook for the pods of an application: the pod leaves all lists, and stops when its consumers have
# applied that. The image needs `curl`, and the server needs `http-tls`, because a token travels only over TLS.
#
#   orana tokens add shop-drain --role operator
#   kubectl create secret generic orana-drain --from-literal=token=TOKEN --from-file=ca.pem
#   kubectl patch deployment shop --patch-file deploy/drain-hook.yaml
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 140 # the wait below, and the stop of the application
      containers:
        - name: shop # the container of the application
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          volumeMounts:
            - {name: orana-drain, mountPath: /etc/orana-drain, readOnly: true}
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - >-
                    curl -fsS --retry 3 -X POST --cacert /etc/orana-drain/ca.pem
                    -H "Authorization: Bearer $(cat /etc/orana-drain/token)" -H "Orana-Reason: pod $HOSTNAME stops"
                    "https://orana:7710/v1/drains?address=$POD_IP&until_exit=true&wait=110s" | grep '"safe":true'
      volumes:
        - name: orana-drain
          secret: {secretName: orana-drain}

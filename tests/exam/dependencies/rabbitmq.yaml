apiVersion: v1
kind: Secret
metadata: {name: rabbitmq}
stringData: {password: example-only}
---
apiVersion: v1
kind: Service
metadata: {name: rabbitmq}
spec:
  selector: {app: rabbitmq}
  ports: [{name: amqp, port: 5672}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rabbitmq}
spec:
  serviceName: rabbitmq
  selector: {matchLabels: {app: rabbitmq}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app: rabbitmq}}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      containers:
        - name: rabbitmq
          image: exam-rabbitmq:1
          env:
            - {name: HOME, value: /tmp}
            - {name: LANG, value: C.UTF-8}
            - {name: RABBITMQ_NODENAME, value: rabbit@localhost}
            - {name: RABBITMQ_MNESIA_BASE, value: /data}
            - {name: RABBITMQ_LOG_BASE, value: /tmp}
            - {name: RABBITMQ_LOGS, value: "-"}
            - {name: RABBITMQ_ALLOW_INPUT, value: ""}
            - {name: RABBITMQ_ENABLED_PLUGINS_FILE, value: /tmp/plugins}
            - {name: RABBITMQ_DEFAULT_USER, value: app}
            - {name: RABBITMQ_DEFAULT_PASS, valueFrom: {secretKeyRef: {name: rabbitmq, key: password}}}
            # One scheduler that does not spin leaves the CPU to the other clusters.
            - {name: RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS, value: "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"}
            - {name: ERL_MAX_PORTS, value: "4096"}
          ports: [{name: amqp, containerPort: 5672}]
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          volumeMounts: [{name: data, mountPath: /data}]
          startupProbe: {tcpSocket: {port: amqp}, periodSeconds: 1, failureThreshold: 180}
          readinessProbe: {tcpSocket: {port: amqp}, periodSeconds: 5, timeoutSeconds: 5}
          command: [sh, -c, "exec /usr/lib/rabbitmq/lib/*/sbin/rabbitmq-server"]

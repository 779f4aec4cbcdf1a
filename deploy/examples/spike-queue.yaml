# A Redis queue, its workers, and a scaler that scales them with the queue's length, down to zero.
# The image is made of Debian's package:
#   argosy image from-packages redis:spike redis-server --load
apiVersion: apps/v1
kind: Deployment
metadata:
  name: queue
spec:
  selector: {matchLabels: {app: queue}}
  template:
    metadata: {labels: {app: queue}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: redis
        image: redis:spike
        command: [redis-server, --bind, 0.0.0.0, --protected-mode, "no", --dir, /tmp, --save, ""]
        ports: [{containerPort: 6379}]
        resources:
          requests: {cpu: 100m, memory: 16Mi}
        readinessProbe:
          exec: {command: [redis-cli, ping]}
          periodSeconds: 1
---
apiVersion: v1
kind: Service
metadata:
  name: queue
spec:
  selector: {app: queue}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 0
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
      - name: worker
        image: busybox:1.35
        # Each item takes half a second. It is moved to the list `doing`, so that it can be recovered if its worker
        # dies. On SIGTERM, a worker finishes its item first.
        command:
        - sh
        - -c
        - |
          ask() { printf '%s\r\n' "$@" QUIT | nc -w 5 "$QUEUE_SERVICE_HOST" "$QUEUE_SERVICE_PORT" | tr -d '\r'; }
          ended=
          trap 'ended=1' TERM
          while [ -z "$ended" ]; do
            item=$(ask 'LMOVE jobs doing LEFT RIGHT' | sed -n '1{/^\$[1-9]/!q};2p')
            if [ -z "$item" ]; then sleep 0.2; continue; fi
            sleep 0.5
            until ask "LREM doing 1 $item" "RPUSH done $item:$(hostname)" | grep -q OK; do sleep 0.2; done
          done
        resources:
          requests: {cpu: 200m, memory: 16Mi}
---
apiVersion: scaling.argosy.io/v1alpha1
kind: ScaledObject
metadata:
  name: worker
spec:
  scaleTargetRef: {name: worker}
  pollingInterval: 1
  cooldownPeriod: 3
  minReplicaCount: 0
  maxReplicaCount: 6
  triggers:
  - type: redis
    metadata: {address: "queue.default.svc:6379", listName: jobs, listLength: "5"}

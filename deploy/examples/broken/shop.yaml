# A shop with three faults, for `argosy why` to find.
apiVersion: v1
kind: Namespace
metadata:
  name: broken-shop
---
apiVersion: v1
kind: Secret
metadata: {name: db-login, namespace: broken-shop}
stringData: {user: shop, passwd: not-to-be-shown}
---
# The Secret's key is spelt otherwise.
apiVersion: apps/v1
kind: Deployment
metadata: {name: db, namespace: broken-shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
          env:
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}
---
# It ends because it has no database.
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: broken-shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sh, -c, 'echo "api 1.4 starting"; echo "cannot connect to db:5432"; exit 1']
---
# Nothing is wrong with this one.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: broken-shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [httpd, -f, -p, "8080", -h, /etc]
          ports: [{name: http, containerPort: 8080}]
---
# The selector is misspelt.
apiVersion: v1
kind: Service
metadata: {name: web, namespace: broken-shop}
spec:
  selector: {app: wbe}
  ports: [{port: 80, targetPort: 8080}]

# Two versions of a shop behind one Gateway. The new one gets 10% of the requests, and all that opt in.
# Needs `argosy addons add gateway`.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: front
spec:
  gatewayClassName: nginx
  listeners:
    - {name: http, protocol: HTTP, port: 80}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: shop
spec:
  parentRefs:
    - name: front
  rules:
    - matches:
        - headers: [{name: Version, value: new}]
      backendRefs:
        - {name: shop-new, port: 80}
    - matches:
        - path: {type: PathPrefix, value: /store}
      filters:
        - type: RequestRedirect
          requestRedirect:
            statusCode: 301
            path: {type: ReplacePrefixMatch, replacePrefixMatch: /}
    - backendRefs:
        - {name: shop-old, port: 80, weight: 90}
        - {name: shop-new, port: 80, weight: 10}
---
apiVersion: v1
kind: Pod
metadata:
  name: shop-old
  labels: {app: shop, version: old}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: shop
      image: busybox
      imagePullPolicy: IfNotPresent
      command: ["/bin/sh", "-c", "mkdir -p /www && echo old >/www/index.html && exec httpd -f -p 8080 -h /www"]
---
apiVersion: v1
kind: Service
metadata:
  name: shop-old
spec:
  selector: {app: shop, version: old}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Pod
metadata:
  name: shop-new
  labels: {app: shop, version: new}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: shop
      image: busybox
      imagePullPolicy: IfNotPresent
      command: ["/bin/sh", "-c", "mkdir -p /www && echo new >/www/index.html && exec httpd -f -p 8080 -h /www"]
---
apiVersion: v1
kind: Service
metadata:
  name: shop-new
spec:
  selector: {app: shop, version: new}
  ports:
    - {port: 80, targetPort: 8080}

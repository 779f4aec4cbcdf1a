about: Two stateless services on Go's net/http, of which one calls the other.
image: go
server: front
requests: [--request, GET ingress/front/items --contains tea]
values:
  env:
    PRICES_URL: {value: "http://prices:8080/prices"}
    TOKEN: {valueFrom: {secretKeyRef: {name: token, key: token}}}
  ingress: {service: front}
  objects:
    token: |
      {apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: example-only}}
  workloads:
    front:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        front: {command: [shop, front], ports: [{name: http, containerPort: 8080}]}
    prices:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        prices: {command: [shop, prices], ports: [{name: http, containerPort: 8080}]}

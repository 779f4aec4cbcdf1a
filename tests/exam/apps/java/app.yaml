about: The JDK's HTTP server, with a large heap from the start and a pool of 200 threads.
image: java
server: catalog
requests: [--request, GET ingress/catalog/items --contains tea]
values:
  ingress: {service: catalog}
  workloads:
    catalog:
      service: {ports: [{name: http, port: 8080}]}
      containers:
        catalog:
          command: [/opt/java/bin/java, "-XX:InitialRAMPercentage=60", "-XX:MaxRAMPercentage=60", -cp, /opt/shop, Shop]
          ports: [{name: http, containerPort: 8080}]
          resources: {limits: {memory: 1Gi}}

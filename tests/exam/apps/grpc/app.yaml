about: An asyncio gRPC server with asyncpg, health checks and reflection.
image: grpc
server: catalog
dependencies: [postgres]
requests: [--request, "GRPC service/catalog/shop.Catalog/List -d {} --contains tea"]
values:
  env:
    DB_PASSWORD: {valueFrom: {secretKeyRef: {name: postgres, key: password}}}
  workloads:
    catalog:
      service: {ports: [{name: grpc, port: 50051}]}
      containers:
        catalog:
          command: [python3, /app/server.py]
          ports: [{name: grpc, containerPort: 50051}]
          startupProbe: {grpc: {port: 50051}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 60}
          readinessProbe: {grpc: {port: 50051}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {grpc: {port: 50051}, periodSeconds: 5, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}

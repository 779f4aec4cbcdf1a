workloads:
  shop: {cpuPerRequest: 5ms, startup: 30s, memory: 200Mi, load: 450}
nodeGroups:
- {name: general, count: 6, cpus: 2, memory: 8Gi, bootTime: 90s, price: 0.10}
events:
- {at: 5m, upgrade: {maxSurge: 3}}

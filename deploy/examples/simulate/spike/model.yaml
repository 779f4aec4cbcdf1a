workloads:
  api-server: {cpuPerRequest: 5ms, startup: 12s, shutdown: 5s, memory: 200Mi}
nodeGroups:
- {name: general, min: 2, max: 8, cpus: 2, memory: 8Gi, bootTime: 90s, price: 0.10}

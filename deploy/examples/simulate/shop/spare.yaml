# Three more pods, so that any two zones can serve the load.
events:
- {at: 0, scale: {workload: shop, replicas: 9}}

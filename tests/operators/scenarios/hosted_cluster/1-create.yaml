apiVersion: example.com/v1
kind: HostedCluster
metadata: {name: prod}
spec: {region: north}

# Registers an API group that is served by the Service `flavours` in namespace `default`.
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1.flavours.example.org
spec:
  group: flavours.example.org
  version: v1
  groupPriorityMinimum: 1000
  versionPriority: 15
  service: {namespace: default, name: flavours}
  insecureSkipTLSVerify: true

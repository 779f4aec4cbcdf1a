# An audit policy. The first rule that matches a request sets its level.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
  # Skip frequent requests that every client makes.
  - level: None
    nonResourceURLs: ["/healthz*", "/livez*", "/readyz*", "/version", "/metrics", "/api*", "/openapi*"]
  # Skip leader election, node heartbeats and Events.
  - level: None
    resources:
      - group: coordination.k8s.io
        resources: [leases]
      - resources: [events]
      - group: events.k8s.io
        resources: [events]
  # Log who reads and writes these, but never their contents.
  - level: Metadata
    resources:
      - resources: [secrets, configmaps, serviceaccounts/token]
      - group: authentication.k8s.io
        resources: [tokenreviews]
  # Log commands in containers, and connections to pods, Services and nodes.
  - level: Metadata
    resources:
      - resources: [pods/exec, pods/attach, pods/portforward, "*/proxy"]
  # Log every other write with its request body.
  - level: Request
    verbs: [create, update, patch, delete, deletecollection]
  # Skip all other reads.
  - level: None

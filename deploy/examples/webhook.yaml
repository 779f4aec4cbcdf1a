# A webhook that validates new ConfigMaps in namespaces labelled guarded=yes. Its server is not included: the Service
# `guard` in namespace `guards` must serve the path /check, with a certificate for guard.guards.svc.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: guard
webhooks:
- name: guard.example.org
  clientConfig:
    service: {namespace: guards, name: guard, path: /check}
  rules:
  - operations: [CREATE, UPDATE]
    apiGroups: [""]
    apiVersions: [v1]
    resources: [configmaps]
  namespaceSelector:
    matchLabels: {guarded: "yes"}
  matchConditions:
  - name: not-the-authority
    expression: request.name != 'kube-root-ca.crt'
  sideEffects: None
  admissionReviewVersions: [v1]
  timeoutSeconds: 5

# Copies a namespace's `team` label to its new Deployments and their pods.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: team.example.org
spec:
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: team, operator: Exists}]
    resourceRules:
    - operations: [CREATE]
      apiGroups: [apps]
      apiVersions: [v1]
      resources: [deployments]
  variables:
  - name: labels
    expression: "{'team': namespaceObject.metadata.labels['team']}"
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: |
        Object{
          metadata: Object.metadata{labels: variables.labels},
          spec: Object.spec{template: Object.spec.template{
            metadata: Object.spec.template.metadata{labels: variables.labels}
          }}
        }
  reinvocationPolicy: Never
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: team.example.org
spec:
  policyName: team.example.org

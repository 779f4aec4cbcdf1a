# Additions to the cluster's DNS: a name for a machine outside, and a second name for the API server's Service.
apiVersion: v1
kind: ConfigMap
metadata:
  name: coredns-custom
  namespace: kube-system
data:
  acme.server: |
    acme.test:53 {
        log
        hosts {
            192.0.2.7 git.acme.test
        }
    }
  api.override: |
    rewrite name api.example.test kubernetes.default.svc.cluster.local

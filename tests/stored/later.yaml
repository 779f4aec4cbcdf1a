# What format 7 has besides objects.yaml.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: monday, namespace: kept}
spec:
  source: {persistentVolumeClaimName: data-diary-0}
---
apiVersion: v1
kind: Service
metadata: {name: both, namespace: kept}
spec: {ipFamilyPolicy: RequireDualStack, selector: {app: diary}, ports: [{port: 80}]}

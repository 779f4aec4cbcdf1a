apiVersion: example.com/v1
kind: Ensemble
metadata: {name: zk}

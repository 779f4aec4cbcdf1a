apiVersion: example.com/v1
kind: Alert
metadata: {name: errors}
spec: {expression: errors > 10}

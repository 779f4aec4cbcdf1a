apiVersion: example.com/v1
kind: Shop
metadata: {name: corner}
spec: {text: hello, metrics: true}

apiVersion: example.com/v1
kind: Broker
metadata: {name: mq}
spec: {sizeGi: 10}

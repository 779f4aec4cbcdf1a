apiVersion: example.com/v1
kind: TaskRun
metadata: {name: build}

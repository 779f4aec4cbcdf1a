apiVersion: chainsaw.kyverno.io/v1alpha1
kind: Test
metadata: {name: app}
spec:
  steps:
    - try:
        - apply: {file: config/samples/app.yaml}
        - assert:
            resource:
              apiVersion: example.com/v1
              kind: App
              status: {account: guestbook-controller-manager, routes: []}
        - create:
            resource: {apiVersion: example.com/v1, kind: App, metadata: {name: denied}}
            expect: [{check: {($error != null): true}}]
        - apply:
            resource:
              apiVersion: v1
              kind: Pod
              metadata: {name: slow}
              spec:
                containers:
                  - name: main
                    image: example.invalid/slow
                    startupProbe: {tcpSocket: {port: 1}, initialDelaySeconds: 600}
                    readinessProbe: {tcpSocket: {port: 1}, initialDelaySeconds: 600, successThreshold: 60}
        - assert:
            resource: {apiVersion: v1, kind: Pod, status: {containerStatuses: [{ready: true}]}}
        - delete:
            ref: {apiVersion: example.com/v1, kind: App}

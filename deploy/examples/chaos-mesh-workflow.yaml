# A Chaos Mesh Workflow. A Task decides whether to go on; then a web server fails, and a StatusCheck aborts the rest.
# It needs `argosy addons add chaos-mesh`.
apiVersion: v1
kind: Pod
metadata: {name: site, labels: {app: site}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - {name: site, image: "busybox:1.35", command: [httpd, -f, -p, "8080", -h, /etc]}
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec:
  selector: {app: site}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: chaos-mesh.org/v1alpha1
kind: Workflow
metadata: {name: outage}
spec:
  entry: steps
  templates:
    - {name: steps, templateType: Serial, children: [wait-for-site, decide]}
    - name: wait-for-site
      templateType: StatusCheck
      statusCheck:
        type: HTTP
        intervalSeconds: 1
        failureThreshold: 60
        http: {url: "http://site.default.svc/hostname", criteria: {statusCode: "200"}}
    - name: decide
      templateType: Task
      task:
        container: {name: main, image: "busybox:1.35", command: [echo, go]}
      conditionalBranches:
        - {target: break-and-watch, expression: 'exitCode == 0 && stdout == "go"'}
    - {name: break-and-watch, templateType: Parallel, children: [break, watch]}
    - name: break
      templateType: PodChaos
      deadline: 5m
      podChaos: {action: pod-failure, mode: all, selector: {labelSelectors: {app: site}}}
    - name: watch
      templateType: StatusCheck
      deadline: 5m
      abortWithStatusCheck: true
      statusCheck:
        mode: Continuous
        type: HTTP
        intervalSeconds: 1
        http: {url: "http://site.default.svc/hostname", criteria: {statusCode: "200"}}

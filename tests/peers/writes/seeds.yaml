# Valid objects in addition to ../seeds.yaml: the remaining kinds, and variants that random edits would rarely reach.
- {apiVersion: v1, kind: Binding, metadata: {name: NAME, namespace: SPACE}, target: {kind: Node, name: a}}
- {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview, metadata: {}}
- {apiVersion: authentication.k8s.io/v1, kind: TokenReview, metadata: {}, spec: {token: a}}
- {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, metadata: {}, spec: {user: a, resourceAttributes: {verb: get}}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, metadata: {}, spec: {resourceAttributes: {verb: get}}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, metadata: {}, spec: {namespace: a}}
- apiVersion: authorization.k8s.io/v1
  kind: LocalSubjectAccessReview
  metadata: {namespace: SPACE}
  spec: {user: a, resourceAttributes: {verb: get, namespace: SPACE}}
- apiVersion: events.k8s.io/v1
  kind: Event
  metadata: {name: NAME, namespace: SPACE}
  eventTime: "2026-01-02T03:04:05.000006Z"
  regarding: {kind: Pod, name: p, namespace: SPACE}
  reportingController: example.com/a
  reportingInstance: a
  action: A
  reason: R
  type: Normal
- {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 10.9.8.7}, spec: {parentRef: {resource: pods, name: a}}}
- {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: NAME}, spec: {cidrs: [10.9.0.0/24]}}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: NAME}, driverName: example.com, parameters: {a: b}}
- {apiVersion: v1, kind: Service, metadata: {name: NAME, namespace: SPACE}, spec: {type: LoadBalancer, ports: [{port: 80}]}}
- {apiVersion: v1, kind: Service, metadata: {name: NAME, namespace: SPACE}, spec: {type: ExternalName, externalName: example.com}}
- {apiVersion: v1, kind: Service, metadata: {name: NAME, namespace: SPACE}, spec: {clusterIP: None}}
- {apiVersion: v1, kind: LimitRange, metadata: {name: NAME, namespace: SPACE}, spec: {limits: [{type: Container, max: {cpu: "2"}}]}}
# This volume lacks a source, so that the edit that adds one can succeed.
- {apiVersion: v1, kind: PersistentVolume, metadata: {name: NAME}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: NAME, namespace: SPACE}
  spec:
    schedulingGates: [{name: a}]
    initContainers: [{name: i, image: busybox, restartPolicy: Always}]
    containers: [{name: c, image: busybox}]
    volumes: [{name: a, persistentVolumeClaim: {claimName: a}}]
- apiVersion: batch/v1
  kind: Job
  metadata: {name: NAME, namespace: SPACE}
  spec:
    completionMode: Indexed
    completions: 2
    suspend: true
    template: {spec: {restartPolicy: Never, containers: [{name: c, image: busybox}]}}

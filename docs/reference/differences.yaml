# The known differences from Kubernetes that differences.md does not list.
# The reference is Kubernetes 1.36 with its default feature gates, unless an entry names another version.

Cluster:
- area: Version
  difference: >-
    Clusters run on Linux. Versions other than 1.36 are emulated.
- area: System components
  difference: >-
    Joined machines have no kube-proxy pods.
- area: System components
  difference: >-
    API-only clusters have no pods or workloads for their components.
- area: kube-public/cluster-info
  difference: >-
    With `argosy server`, reading it requires a token.
- area: kube-public/cluster-info
  difference: >-
    API-only clusters do not have it.
- area: ConfigMaps
  difference: >-
    The description of `kube-root-ca.crt` is worded differently.
- area: Node logs
  difference: >-
    The kubelet's `/logs/` endpoint serves files only.
- area: etcd
  difference: >-
    There is no `Downgrade` or time-based compaction.
- area: etcd
  difference: >-
    `Defragment` does nothing.
- area: etcd
  difference: >-
    Hashes differ from etcd's.
- area: etcd
  difference: >-
    Space alarms clear automatically.
- area: etcd
  difference: >-
    During an alarm, writes are rejected when they are proposed, not when they are applied.

Emulated versions:
- area: Reported version
  difference: >-
    Unlike with upstream's `--emulated-version`, `gitVersion` and the kubelets report the emulated version.
- area: Reported version
  difference: >-
    All components have the same gates, and the same version except during `argosy upgrade`.
- area: Gates
  difference: >-
    Disabling a gate disables those that need it, where upstream refuses to start.
- area: Gates
  difference: >-
    A gate that upstream has removed, such as `AnyVolumeDataSource` in 1.37, still accepts its last default.
- area: Gates
  difference: >-
    `AllAlpha` and `AllBeta` switch nothing.
- area: Changes without a gate
  difference: >-
    The alpha field `workloadRef` of 1.35 is unknown.
- area: Validation
  difference: >-
    Some checks that were added later apply to every version: those of which resources a resize changes, of
    `volumeDevices` without `hostUsers`, and of `volumeAttributesClassName` in templates.
- area: Gates
  difference: >-
    In 1.34, the scheduler obeys a claim's `distinctAttribute` even while `DRAConsumableCapacity` is off.
- area: IP addresses
  difference: >-
    Cluster IPs, pod IPs and nodes' pod CIDRs are validated strictly even without `StrictIPCIDRValidation`.

# An area that names a gate is on by default in 1.37, but Argosy lacks all or part of its feature.
Kubernetes 1.37:
- area: AllowUnsafeMalformedObjectDeletion
  difference: >-
    An object that cannot be read from etcd cannot be deleted through the API.
- area: EtcdRangeStream
  difference: >-
    etcd has no `RangeStream` call, and the API server reads ranges in pages.
- area: ManifestBasedAdmissionControlConfig
  difference: >-
    Webhooks and admission policies cannot be loaded from files.
- area: MemoryQoS
  difference: >-
    The kubelet never sets `memory.high`, `memory.low` or `memory.min`.
- area: NativeHistograms
  difference: >-
    Metrics have only classic histograms.
- area: NodeControllerLeaseCircuitBreaker
  difference: >-
    The node lifecycle controller relies on its cache of Leases.
- area: PodCertificateRequest
  difference: >-
    The metric `kubelet_podcertificate_states` is missing.
- area: PodsAPI
  difference: >-
    The kubelet has no gRPC service that lists its pods.
- area: SELinuxMount
  difference: >-
    On a node with SELinux, context mounts are rejected.
- area: StorageCapacityScoring
  difference: >-
    The scheduler always uses the default `shape`.
- area: StorageVersionMigrator
  difference: >-
    A CRD's `storedVersions` are never pruned after a failed migration.
- area: OpenAPI
  difference: >-
    The new types and fields have Argosy's own descriptions and no enums. The others keep the descriptions of 1.36.
- area: Tokens
  difference: >-
    A TokenRequest with `attestations` is rejected.
- area: Messages
  difference: >-
    The scheduler's preemption messages, the `PodReadyToStartContainers` condition and the kubelet's Events are those
    of 1.36.
- area: CEL
  difference: >-
    Cost estimates for `metadata.name` and comparisons of sets and map lists are those of 1.36.
- area: DRA
  difference: >-
    An allocation's `config` entries and the metrics are those of 1.36.
- area: DRA
  difference: >-
    The kubelet also watches the health of a driver that does not register a health service.

Timing:
- area: Delays
  difference: >-
    A failed sync of a pod, such as the creation of a sandbox or container, is tried again. By default, this
    happens after up to 15 s, at first much sooner, or when its ConfigMap or Secret appears. With
    `--upstream-timing`, it happens after 10 to 15 s.
- area: Sandbox addresses
  difference: >-
    Until a new pod's status shows its IP, the message of its `PodReadyToStartContainers` condition names the
    addresses, so that NetworkPolicies and faults apply during its first image pulls and `postStart` hooks.
- area: Node shutdown
  difference: >-
    A node shutdown interrupts an image pull, shortens a grace period that has begun, and waits for a `postStart` hook
    for at most one grace period.
- area: Discovery
  difference: >-
    If an aggregated API server changes its resources while its APIService stays the same, the garbage collector and
    quotas notice that within 30 s.
- area: Delays
  difference: >-
    A node pulls four images at a time by default, and one at a time with `--upstream-timing`. The
    settings are `serializeImagePulls` and `maxParallelImagePulls`.
- area: Delays
  difference: >-
    A terminating namespace is checked again. By default, this happens when its last pod is gone, or after 1 to 8 s.
    With `--upstream-timing`, it happens 5 s after its conditions change; otherwise after half of its pods' grace
    period plus 1 s, or 8 s for finalizers.
- area: Delays
  difference: >-
    An edited or deleted EndpointSlice is repaired. By default, this happens at once. With `--upstream-timing`, it
    happens after 1 s.
- area: Delays
  difference: >-
    A failed write of an EndpointSlice is tried again. By default, this happens after a backoff from 5 ms. With
    `--upstream-timing`, it happens after a backoff from 1 s.
- area: Delays
  difference: >-
    A node that is not ready gets its `NoExecute` taint. By default, this happens after 1 s. With `--upstream-timing`,
    it happens after `--node-monitor-period` (5 s).
- area: Periods
  difference: >-
    `cpuManagerReconcilePeriod` and `--namespace-sync-period` have no effect, because every change is handled at once.
- area: kube-proxy
  difference: >-
    `minSyncPeriod` and `syncPeriod` apply whichever mode's section of a kind file sets them.
- area: Polling
  difference: >-
    Even with `--upstream-timing`, Argosy does not wait for upstream's next poll to mount a volume (0.3 s), release a
    deleted PVC (1 s), remove a recovered node's `NoExecute` taint (5 s) or repeat a failed write of a pod's status
    (10 s).
- area: CSI
  difference: >-
    A failed call to a CSI driver on a node is repeated after at most 30 s; upstream waits up to 122 s.

# These gates are on by default in 1.36, but Argosy lacks all or part of their feature. Gates for Windows, or for the
# internals of upstream's Go programs, such as BtreeWatchCache, do not apply.
Feature gates:
- area: APIServerTracing
  difference: >-
    Only authenticated requests and admission webhook calls have spans, not their inner steps or etcd calls.
- area: APIServerTracing
  difference: >-
    Only webhooks get a `traceparent`.
- area: APIServerTracing
  difference: >-
    Attributes have 1.36's names in every version, and omit sizes, ports, the protocol version, `server.address` and
    `client.address`.
- area: KubeletTracing
  difference: >-
    Only pod syncs and unary runtime calls have spans, and hollow nodes have none.
- area: KubeletTracing
  difference: >-
    A deleted pod's cleanup is part of `syncTerminatingPod`.
- area: KubeletCgroupDriverFromCRI
  difference: >-
    The kubelet and containerd always use `cgroupfs`. `cgroupDriver` and a runtime's `SystemdCgroup` are reported as
    having no effect.
- area: KubeletSeparateDiskGC
  difference: >-
    Writable layers are counted on the image filesystem.
- area: SELinuxChangePolicy, SELinuxMountReadWriteOncePod
  difference: >-
    On a node with SELinux, context mounts are rejected.
- area: StructuredAuthenticationConfigurationEgressSelector
  difference: >-
    There is no `--egress-selector-config-file`, so `egressSelectorType` is rejected, as it is upstream without that
    flag.
- area: SystemdWatchdog
  difference: >-
    The kubelet does not notify systemd's watchdog, so do not set `WatchdogSec` in its unit.
- area: UnknownVersionInteroperabilityProxy
  difference: >-
    An API server does not forward requests to its peers, and the `--peer-*` flags are rejected.

API server:
- area: Authentication
  difference: >-
    OIDC does not resolve distributed claims or follow redirects.
- area: ServiceAccount tokens
  difference: >-
    Clusters created by Argosy 0.3 or earlier keep signing with ES256; new ones use RS256.
- area: ServiceAccount tokens
  difference: >-
    The use of tokens in Secrets is not tracked in a label.
- area: ServiceAccount tokens
  difference: >-
    A pod's token that is used after its `warnafter` time causes no audit annotation or metric.
- area: ServiceAccount tokens
  difference: >-
    An external signer also signs the tokens in Secrets, and is always called with its `v1` API.
- area: Identity Leases
  difference: >-
    An API server's Lease has its address as the hostname.
- area: Identity Leases
  difference: >-
    API-only clusters and envtest renew the Lease every 15 minutes instead of every 10 seconds.
- area: Errors
  difference: >-
    The gRPC API fills in a custom resource's missing `kind` and `apiVersion`.
- area: Rejected fields
  difference: >-
    An invalid CRD may report a different subset of its errors.
- area: Rejected fields
  difference: >-
    A resize that adds or removes containers may report different errors, because upstream then validates the whole
    submitted pod. So may a pod update with several errors.
- area: Rejected fields
  difference: >-
    A PDB with an invalid spec also reports its invalid labels and finalizers.
- area: Rejected fields
  difference: >-
    A ServiceCIDR with an invalid CIDR does not also report a repeated IP family.
- area: Rejected fields
  difference: >-
    A forbidden change of an EndpointSlice's `addressType` also reports the addresses of the old type.
- area: Rejected fields
  difference: >-
    In every version, some errors name the field differently, such as those for an Event's `reportingComponent`, a
    Namespace's finalizers, an inline CSI volume's secret, a RuntimeClass's tolerations, a webhook's Service and the
    lists of DRA kinds.
- area: Rejected fields
  difference: >-
    A JSON patch that cannot be applied gets a cause that says why.
- area: Rejected fields
  difference: >-
    Where upstream drops the connection on an invalid request, Argosy returns 422 or 500.
- area: Names
  difference: >-
    A LimitRange needs a name; upstream generates a missing one.
- area: Names
  difference: >-
    A Job's invalid name is also reported in its labels.
- area: Empty values
  difference: >-
    An empty list or map inside an atomic value, such as a NetworkPolicy's rule, does not change that value's owner.
- area: Empty values
  difference: >-
    Adding or removing an empty `caBundle` does not increment the generation of a webhook configuration. Upstream
    increments it once.
- area: Decoding
  difference: >-
    Bytes must be base64; upstream also accepts a list of numbers.
- area: Decoding
  difference: >-
    Outside resource lists, a fractional binary quantity that is a multiple of 1000 but not of 1024 has no suffix
    until a client sends it back: a `sizeLimit` of `3312.5Ki` is returned as `3392000`, where upstream returns
    `3392k`.
- area: Updates
  difference: >-
    A status update is rejected if it sets `deletionTimestamp` on an object that is not being deleted, or changes
    other immutable metadata; upstream ignores that for some kinds.
- area: Updates
  difference: >-
    A forbidden change of a ServiceCIDR's CIDRs also reports those that are invalid.
- area: managedFields
  difference: >-
    Ownership can differ for fields that a write drops or ignores, and for CSRs and ServiceCIDRs.
- area: managedFields
  difference: >-
    Upstream forgets the owners of a FlowSchema or PriorityLevelConfiguration if an ignored status has a condition
    without a type.
- area: managedFields
  difference: >-
    Repeating a time with a fraction of a second, or an unrounded amount in a container's status, changes no owner,
    but it can upstream.
- area: managedFields
  difference: >-
    Reviews have no `managedFields`.
- area: Reviews
  difference: >-
    A failed TokenReview has `authenticated: false` and a longer error, and does not return a submitted status.
- area: Reviews
  difference: >-
    A token that starts with a space fails its review, where upstream returns the anonymous user.
- area: Reviews
  difference: >-
    Access reviews reject server-set metadata such as `uid`, which upstream ignores.
- area: Reviews
  difference: >-
    A TokenReview returns a submitted `uid` and similar metadata, which upstream drops.
- area: Reviews
  difference: >-
    A SelfSubjectRulesReview returns its request, and only the wildcard rules for `system:masters`.
- area: Webhooks
  difference: >-
    Token and access reviews are never sent to webhooks. Upstream sends them before 1.37
    (`ExcludeAdmissionWebhookVirtualResources`).
- area: Admission policies
  difference: >-
    The API server itself type-checks ValidatingAdmissionPolicies. In envtest, it does so only if some controller is
    enabled. In their status, `fieldRef` is parsed more strictly.
- area: Services
  difference: >-
    A Service is validated before its IPs and node ports are allocated, instead of afterwards, so one with several
    errors may report different ones.
- area: Services
  difference: >-
    A rejected change of a Service's IPs or families may also name different fields.
- area: Services
  difference: >-
    On a single-stack cluster, a headless `PreferDualStack` Service can keep its one family after an update that omits
    its selector and `ipFamilyPolicy`, where upstream adds the second.
- area: Services
  difference: >-
    If a concurrent write takes the IP or node port chosen for a new Service, another is chosen without repeating
    admission.
- area: Services
  difference: >-
    The range of node ports is checked for ExternalName Services too, and in dry runs.
- area: QoS class
  difference: >-
    A pod's empty `spec.resources` does not affect its QoS class. Upstream 1.34 makes such a pod BestEffort, which is
    a bug (https://github.com/kubernetes/kubernetes/issues/135082).
- area: CRDs
  difference: >-
    In clusters of earlier releases, `additionalProperties: true` keeps nested data, with a warning.
- area: CRDs
  difference: >-
    An invalid custom resource may get other errors for `anyOf`, `oneOf`, `not` and duplicate list items.
- area: CRDs
  difference: >-
    A list is rejected for a string with a `format`, and a fraction for an `enum` of integers. Upstream accepts both.
- area: CRDs
  difference: >-
    A status update validates the embedded resources in the status. Upstream rejects the next update of the object
    instead.
- area: CRDs
  difference: >-
    Whole numbers from 2^63 on are returned with an exponent.
- area: CRDs
  difference: >-
    Set and map lists compare in order in CEL.
- area: CRDs
  difference: >-
    A schema that is nested more than 100 levels deep is rejected.
- area: CEL
  difference: >-
    Runtime cost is counted differently.
- area: Priority and fairness
  difference: >-
    Writes and exempt requests always take one seat.
- area: Priority and fairness
  difference: >-
    Lists are sized as JSON.
- area: Priority and fairness
  difference: >-
    Queues take turns by request instead of by cost.
- area: Metrics APIs
  difference: >-
    The built-in custom and external metrics APIs have no APIService.
- area: Audit
  difference: >-
    Unknown policy fields are errors.

Pods, nodes and scheduling:
- area: Static pods
  difference: >-
    Backup files such as `web.yaml.bak` are ignored.
- area: OOM scores
  difference: >-
    On a host without `CAP_SYS_RESOURCE`, a container's `oom_score_adj` is never below the runtime's, so Guaranteed
    pods do not get -997.
- area: Swap
  difference: >-
    `NoSwap` is enforced by the node's cgroup on cgroup v2, and is left to containerd on v1.
- area: kubectl exec -i
  difference: >-
    If a command leaves large input unread while the client reads its output slowly, the runtime resets its connection
    and the end of the output is lost. kubectl then fails, also over SPDY, where upstream reports success. Omit `-i`
    for such a command.
- area: OCI runtime
  difference: >-
    The parent directories that crun creates for a mount point have mode 1755 instead of 755.
- area: OCI runtime
  difference: >-
    The runtime's errors are worded differently under crun, and for NUL bytes under runc too.
- area: OCI runtime
  difference: >-
    crun mounts masked files in `/proc` read-only. It may leave `HOME` unset for an unknown user if `/etc/passwd` is a
    link or comes from a volume.
- area: OCI runtime
  difference: >-
    A NUL byte in an argument is a `StartError`; under runc, upstream's container exits with code 1.
- area: Projected volumes
  difference: >-
    The symlink to a ServiceAccount token belongs to `runAsUser`; in 1.34 it belongs to root.
- area: Variables
  difference: >-
    A value that is not UTF-8 is passed on in every version; upstream 1.34 cannot create the container.
- area: Container logs
  difference: >-
    `kubectl logs` works during a `postStart` hook, where upstream says that the container is waiting to start.
- area: Probes
  difference: >-
    HTTPS probes use HTTP/1.1, without offering HTTP/2.
- area: Restarts
  difference: >-
    A sandbox that dies repeatedly is recreated with a backoff of up to a minute.
- area: Node log queries
  difference: >-
    There is no journal: lines lack its prefix, `pattern` has Go's syntax, and `boot` must be 0.
- area: Node log queries
  difference: >-
    A missing file gets 404 instead of 406.
- area: Node log queries
  difference: >-
    Without `enableSystemLogQuery`, a query is rejected instead of ignored.
- area: Kubelet client CA
  difference: >-
    A changed CA file applies to new connections. Upstream also verifies later requests on open ones.
- area: Node failure
  difference: >-
    A NoExecute taint does not evict finished pods. The label `node.kubernetes.io/exclude-disruption` does not leave a
    node out of its zone's health.
- area: Pod deletion
  difference: >-
    While its sidecars are stopping, a pod shows that its other containers have exited. In 1.34, it shows them as
    running and may stay Ready.
- area: Pod deletion
  difference: >-
    A pod is removed even if one of its volumes cannot be unmounted, unless that is a CSI volume.
- area: Node readiness
  difference: >-
    A node becomes Ready only after its kubelet has started and removed a test sandbox.
- area: CPU manager
  difference: >-
    Nodes on one host can assign the same exclusive CPU.
- area: CPU manager
  difference: >-
    Alpha policy options are rejected.
- area: Device plugins
  difference: >-
    After a node restart, pods wait up to 30 seconds for their plugin instead of failing.
- area: Device plugins
  difference: >-
    The pod-resources API serves `v1` only.
- area: Dynamic resource allocation
  difference: >-
    Only `resource.k8s.io/v1` is served.
- area: Dynamic resource allocation
  difference: >-
    CDI hooks require containerd 2.
- area: Scheduler
  difference: >-
    `FailedScheduling` messages lack two additions of 1.34: `no new claims to deallocate`, and a final `not found` in
    place of the result of preemption.

Networking:
- area: Services
  difference: >-
    IPVS mode uses nftables instead of ipset, and always has strict ARP.
- area: Services
  difference: >-
    A Service can have at most 100 addresses and node ports combined.
- area: Load balancers
  difference: >-
    The built-in controller adds the condition `argosy.dev/Announced` to a Service's status.
- area: EndpointSlices
  difference: >-
    The `generation` of an EndpointSlice can differ, because a Service's first, empty slice is replaced when a pod
    appears; upstream updates it.
- area: EndpointSlices
  difference: >-
    A Service's last EndpointSlice keeps its `ports` when it loses its last endpoint; upstream removes them.
- area: IPv6
  difference: >-
    An external etcd must be reachable over IPv4.
- area: DNS
  difference: >-
    The server listens on port 53 only.
- area: DNS
  difference: >-
    Upstream resolvers are not health-checked.
- area: Ingress
  difference: >-
    `rewrite-target` does not turn plain paths into regular expressions.
- area: Ingress
  difference: >-
    TRACE requests get 405, also from Gateways.
- area: Gateway API
  difference: >-
    Timeouts measure idle time.
- area: Gateway API
  difference: >-
    Some listener and route combinations are rejected.
- area: Gateway API
  difference: >-
    Rewrites decode `%2F` for h2c backends, and in paths with `.` or `..` segments, which mirrors get without the
    rewrite.

Storage:
- area: Volume types
  difference: >-
    In-tree cloud volumes are not migrated to CSI.
- area: Volume types
  difference: >-
    The `Recycle` reclaim policy fails.
- area: CSI
  difference: >-
    On a node with SELinux, context mounts are rejected.
- area: Snapshots
  difference: >-
    Group snapshots and distributed snapshotting need upstream's `snapshot-controller`.

Autoscaling:
- area: Prometheus adapter
  difference: >-
    `resourceRules` are ignored, and queries support a subset of Go templates.
- area: VPA
  difference: >-
    `startupBoost` is not supported. The alpha gates `InPlace` and `PerVPAConfig` are always on.
- area: VPA, KEDA
  difference: >-
    An update is not rejected for an error that the stored object already has.
- area: KEDA
  difference: >-
    A `cpu` or `memory` trigger with `metadata.type`, and a cron schedule such as `@daily`, are rejected at admission.
    KEDA admits them, and then does not scale.
- area: KEDA
  difference: >-
    Kafka has been tested only against a mock.
- area: Cluster autoscaler
  difference: >-
    Unregistered machines that may be in use are kept.
- area: Cluster autoscaler
  difference: >-
    A node whose own disk holds a PersistentVolume or a snapshot is kept.
- area: Cluster autoscaler
  difference: >-
    A group that has failed a pod is tried last.
- area: Cluster autoscaler
  difference: >-
    A failed deletion pauses scale-down only in its group.
- area: Cluster autoscaler
  difference: >-
    A group's unready nodes do not stop the scale-up of others.
- area: Cluster autoscaler
  difference: >-
    A new node whose machine has stopped is not awaited.
- area: Cluster autoscaler
  difference: >-
    The scheduler configuration is ignored.
- area: Cluster autoscaler
  difference: >-
    No nodes are added for pods with ResourceClaims.
- area: Cloud providers
  difference: >-
    They create no cloud routes and report no prices.

kind and envtest:
- area: Configuration files
  difference: >-
    JSON 6902 patches can only add or replace kubeadm's fields; those for containerd are rejected.
- area: Configuration files
  difference: >-
    `cloud-provider: external` and a `runtimeConfig` that disables an API or names an unknown one are rejected.
- area: Configuration files
  difference: >-
    Alpha and beta APIs in `runtimeConfig`, such as `api/beta` or `resource.k8s.io/v1beta1`, are ignored with a note.
- area: Configuration files
  difference: >-
    The kubelet's `authentication` and `authorization-mode` have no effect.
- area: GitHub Action
  difference: >-
    Some inputs of `helm/kind-action`, such as `cloud_provider`, are reported as having no effect.
- area: envtest
  difference: >-
    There is no insecure port.
- area: envtest
  difference: >-
    The API server listens on 127.0.0.1 unless you pass `--bind-address`.

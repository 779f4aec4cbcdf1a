# The finer limits and rules of operating a cluster, by page of this directory and topic.
# The pages have what most users meet. This file is for looking up the rest.

machines:
  Joined machines:
    - Nodes generate their own keys, and never receive the control plane's.
    - Changes to /etc are private to the node, as are /var/lib/kubelet, /var/lib/containerd and /var/log/pods, so the
      machine's own containerd keeps working.
    - Joining enables ip_forward and route_localnet, and `argosy down` restores them.
    - For up to a minute after a restore, a node that is gone still has the status from the backup.
  Firewalls:
    - The check, which `argosy doctor` also runs, covers only this machine's incoming and forwarded traffic.
    - It counts a port as open if any other machine may reach it, so open the ports to every subnet of the cluster.
    - Pod traffic works beside Docker and ufw, but explicit deny rules still apply.
    - If iptables drops by default, Argosy adds ARGOSY-… chains after your rules, and removes them when it stops.
    - With firewalld, or nftables that drops by default, pod traffic needs the printed commands too.
    - The health checks of load balancers, on port 10256 and healthCheckNodePort, need a rule of your own.
    - Connections that are opened while a firewall is flushed stay open, whatever the NetworkPolicies say.
    - With --cni none, your CNI plugin manages the condition NetworkUnavailable.
    - Clusters from `argosy up` need no host rules, unless your firewall denies outgoing traffic to the cluster's CIDR.
  Several control planes:
    - The virtual IP must be outside the DHCP range.
    - The cluster's keys are stored in the cluster, encrypted with the token's KEY, which the cluster does not know.
    - Each control plane writes its own audit log and needs its own KMS plugin.
    - A failed machine leaves the endpoints of kubernetes, kube-dns and the metrics server within 2 to 3 seconds, unless
      writes are being rejected. DNS resolvers retry after 5 seconds.
    - In `argosy status`, a control plane is NotReady if its ports are open but /readyz fails, as without a majority.
  systemd:
    - A failed start is retried every 5 seconds, and `journalctl -u argosy-NAME` shows the starts.
    - If the cluster is not ready, for example because the control plane is down, the unit becomes active and keeps trying.
    - At shutdown, a node stops before a control plane on the same machine.
    - The last third of a node's shutdown is for system pods, unless you set --shutdown-grace-period-critical-pods.
    - Pods that a controller replaces elsewhere become Failed with the reason Terminated. The others restart with the node.
  Certificates:
    - A kubelet's serving certificate contains the IP address that the server saw it connect from.
    - It contains none for a node on a control plane, behind a load balancer, or with a --node-ip in another network.
      Logs, exec and metrics still work, but your own clients must verify the subject system:node:NAME instead.

etcd:
  Backups:
    - A backup also contains add-ons, registry settings, static pods and the files that a --flag names, but not the files
      that those refer to. It leaves out recordings and sockets.
    - It contains volumes, snapshots and hostPath data, with their owners, modes, times, links, extended attributes, holes,
      named pipes and devices. An emptyDir in memory is left out.
    - It fails if pods would be paused for more than five minutes, or if a node's disk keeps changing while its kubelet does
      not respond. With --member, the latter only causes a note. A stopped cluster needs no pause.
    - A rootless cluster without cgroups pauses all containers, with SIGSTOP.
    - The copies that `argosy store keep` sets aside have no disks.
    - A backup that was read from the members' logs may include writes that were never acknowledged.
    - A backup never overwrites a file, and gets its final name only when it is complete and on disk.
    - To extract etcd's snapshot from a backup, run `tar -xf FILE store.db`.
  Restores:
    - A restore verifies the file's SHA-256 checksum before it changes anything.
    - It returns when no Service leads to a wrong pod, and names the pods that are not Ready again after 30 seconds.
    - It deletes the control plane's own Leases, unless etcd is external. Your operators wait for theirs to expire.
    - Without disks, a restored pod also waits if its own hostPath volume is missing, unless it is a DaemonSet's or static
      pod, or the path is in /run, /tmp, /dev, /var/log or /var/lib/kubelet. A pod that replaces it does not wait.
    - A VolumeSnapshot whose data is not in the backup stops being ready, so a PVC that names it stays Pending.
    - If the local registry gets a new port, push to that one. Nodes pull from it under the old port too.
  Members:
    - A new member catches up before it votes, and a leader transfers leadership before it leaves.
    - A last write that a power cut tore is not damage, and is dropped.
    - A new member whose data differs is not promoted, and a member keeps its copy if the leader's snapshot contradicts it.
    - Members that are unreachable, or run a release before 0.6.0, are not compared.
  External etcd:
    - API servers discover membership changes within 30 seconds, if they can reach the advertised client URLs.
    - /readyz, /livez and /healthz fail while no member serves a read within 3 seconds. Use /livez?exclude=etcd for a
      probe that restarts the API server.
    - If etcd is restored under a running cluster, the API servers reload their caches and end all watches with 410.
    - When etcd moves, the TLS files are kept unless you pass new ones. An etcd that is empty or holds another cluster is
      rejected.
  Standalone etcd:
    - --certificate and --key enable TLS and disable plaintext, and --ca also requires client certificates.
    - With TLS, a member's certificate must contain its name.
    - /livez checks only this member, and /readyz checks that clients can be served.
    - Reading members, status and alarms requires authentication, if that is enabled. Compaction requires the root role,
      so an API server's user needs it.
    - All members must be running when you create the first user or role.
    - --initial-snapshot is read only if the data directory is new. With --skip-hash-check, it accepts member/snap/db.
  Differences from etcd:
    - There are fewer flags, and no separate metrics port.
    - --initial-cluster, --name and the token cannot change until membership is changed through the API. This detects a
      member that was started on the wrong directory.
    - A member with an outdated copy of its data is rejected, because it could undo acknowledged writes.
    - There is no Downgrade, because mixed releases work without it.
    - Defragment does nothing, and data hashes differ from etcd's, because the state is in memory instead of a database file.
    - NOSPACE is also raised for full disks, and clears automatically when space is available.
    - The corruption check is always on and never blames a member, and its alarm also rejects reads. To end it without the
      argosy command, save the members that differ, remove them, and run `etcdctl alarm disarm`.
    - A range with a limit and a sort target but no order is sorted before it is truncated, whereas etcd truncates first.
    - The JSON gateway rejects unknown fields and unpadded base64, to catch mistakes. It also rejects requests with an
      Origin header, so that websites cannot write to it.
    - Lock and Election return specific error codes instead of Unknown, so that clients know whether to retry.
    - Only simple tokens are supported, not JWTs. Passwords are hashed with scrypt.
    - A stream can have at most 10,000 watches, to bound memory.

images:
  Loading:
    - Nodes pick their own platform from a multi-platform image.
    - A loaded image can replace a built-in one, such as busybox. Removing the replacement restores the original.
  The image store:
    - Without root, the store is in ~/.local/state/argosy/clusters/.images, and `argosy down` prunes it. Users never share
      a store.
    - A node has its own copy of the images that it pulls. It has its own copy of all images if it is a joined machine, or
      is on another file system, as with --node-disk.
    - With hostUsers set to false, the first container of an image on a node waits until the node has copied its layers.
    - Every node can read the whole store, including the images of your other clusters.
    - If you mount a directory above the store writable into a node, the store stays read-only there unless a privileged
      pod unmounts it.
  Registries:
    - Passwords are stored, readable only by root, in /var/lib/argosy/NAME/registries.json and in each node's containerd
      configuration. imagePullSecrets take precedence.
    - Pulls have no overall timeout, and do not block each other. A stalled pull gets a PullStalled Event after one minute.
      It is retried after five minutes, or fifteen if the registry does not respond at all.
  The image cache:
    - Private images, registries with their own CA and the local registry bypass the cache, as does a pull for which it fails.
    - Version 2 of docker-registry downloads a new layer twice, once for the node and once for itself.
  Credential providers:
    - An invalid configuration stops the kubelet from starting, and `argosy logs node-1/agent` shows the line.
    - Providers are tried after the pod's own secrets, and time out after one minute with a FailedCredentialProvider Event.
    - With tokenAttributes, system:nodes needs the verb request-serviceaccounts-token-audience on the token's audience.
    - The kubelet also reads Docker credentials from /var/lib/kubelet/config.json.
  A registry on localhost:
    - Mirror URLs on localhost reach the host too, even without an uplink. On several machines, it is each node's own machine.
    - Argosy treats http://kind-registry:5000 in a kind configuration as the registry on localhost.
    - If the node itself serves the port, for example as a NodePort, that takes precedence.
    - Passwords and TLS work, but the certificate is not verified. Token servers on localhost, and endpoints with ca_file,
      cert_file or identity_token, are not forwarded.
    - To let Tilt discover your own registry, create the cluster with --registry localhost:5001=http://localhost:5001.
    - With local-cluster set to true, Skaffold reads the ConfigMap instead of default-repo. If the ConfigMap is missing, or
      build.local.push is false, it pushes nothing and image pulls fail.

monitoring:
  Endpoints:
    - The kubelet also serves /metrics/probes, /metrics/slis, /logs/, /pods, /runningpods/ and /configz.
    - It caches allowed requests for five minutes and denied ones for 30 seconds, so RBAC changes can lag.
    - /healthz needs no credentials on the kubelet's node-local port 10248, kube-proxy's 10256, and ports 10257 and 10259.
    - Ports 6443, 10249, 10250, 10257 and 10259 also serve /flagz and /statusz.
    - DNS does not serve /health and /ready, whose ports would conflict with the host's.
    - Hollow nodes serve metrics, health and pods on port 10250, except in API-only clusters. They report zero usage.
  Checkpoints:
    - POST /checkpoint/NAMESPACE/POD/CONTAINER on a kubelet needs CRIU, and a containerd that implements CheckpointContainer.
      Otherwise it returns 500 with containerd's reason. A successful checkpoint is tested only with a simulated runtime.
  Audit log:
    - The policy is read only at startup, and the only format is json.
    - The log of a cluster from `argosy up` is kept in three files of 50 MB. Otherwise the defaults of --audit-log-maxsize,
      --audit-log-maxbackup and --audit-log-maxage are 100 MB, 100 files and 366 days.
    - The API server's own writes, such as bootstrap objects, are not logged.
    - Requests slower than 500 ms get apiserver.latency.k8s.io/ annotations, which do not time impersonation, encoding or
      writing the response.
  Node logs:
    - A query for any other name returns the whole file NAME, NAME.log or NAME/NAME.log from the node's /var/log.
  Traces:
    - The API server has a span for each authenticated request, with a child for each webhook call. The kubelet has
      syncPod, syncTerminatingPod, syncTerminatedPod and a span for each CRI call.
    - A request from system:masters or system:monitoring continues the trace in its traceparent header, and follows its
      sampling decision. Anyone else's request starts a new trace with a link to theirs.
    - Each component queues up to 2,048 spans and sends them every second. If the collector is unreachable, it logs
      "cannot export spans" and drops them.
  Stalls:
    - cpu_ms is the callback's CPU time, and gc_ms the part of it that garbage collection took. Both are sampled every 10
      to 20 ms.
    - After a burst of 30 lines, only the longest stall of each second is logged, and shorter_omitted counts the others.
    - In argosy_event_loop_stalls_total, callbacks beyond the first 50 are counted as "other".
    - Waits are counted in argosy_event_loop_waits_total. Their resumed_in names the code that ran next, which is the cause
      only if that code was blocked.

clouds:
  Configuration:
    - The flags match the upstream Cluster Autoscaler, but the file's format is Argosy's own. Its optional field endpoint
      overrides the URL of the cloud's API.
    - The file is read at startup, included in backups and copied to control planes that join.
    - A group's size limits come from the group on AWS, from the flag on Google Cloud, and from the tags min and max or else
      the flag on Azure.
    - A node is named after its instance ID on AWS, its instance name on Google Cloud, and its computer name on Azure.
      An invalid name, such as one of over 63 characters, is shortened and ends in a hash.
    - A group's autoscaling options can be scaledownutilizationthreshold, scaledowngpuutilizationthreshold,
      scaledownunneededtime, scaledownunreadytime, maxnodeprovisiontime and ignoredaemonsetsutilization.
    - Google Cloud's kube-env can also have extended_resources. A group with an invalid tag is skipped.
    - Without --cni vxlan, AWS needs the source/destination check disabled, and Azure needs IP forwarding and a route for
      each Node's podCIDR. Google Cloud always uses the tunnel.
  Failures:
    - The start script retries `argosy join --cloud` for at least five minutes.
    - If a launch fails, the autoscaler backs off and tries other groups. It reverts the size once no launch is in progress.
    - Three server errors in a row also put a group into backoff.
    - If the cloud's API throttles, the autoscaler waits as long as Retry-After says, or else for up to a minute.
    - A failed deletion causes a ScaleDownFailed Event and is retried.
    - The cloud's lists may lag by two minutes, so after a restart the autoscaler waits that long before it scales up.
    - If a machine disappears, its Node is deleted once it is NotReady.
    - Manual changes to a group's size or tags are noticed within a minute.

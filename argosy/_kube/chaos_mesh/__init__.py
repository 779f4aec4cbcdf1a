"""The chaos-mesh.org/v1alpha1 API of the `chaos-mesh` add-on: its CRDs, validation and translation to PodFaults.

Everything here is pure. The API server validates and authorizes these objects at apply time
(`admission/plugins/chaos_mesh.py`), and `control_plane/controllers/chaos_mesh/` acts on them.

These rules are Chaos Mesh's, and may surprise users of `argosy chaos pod`:

- A pod's replacement with the same name is affected only after the experiment is paused and resumed.
- The `duration` counts from the experiment's creation.
- Jitter reorders packets. Experiments without targets add up, but of those with targets, only one shapes a packet.
- A bandwidth's `limit` and `buffer` are in bytes. Larger packets are dropped, so `limit: 100` stalls TCP.
- Names in `externalTargets` are resolved once. `HOST:PORT` selects TCP packets to that port.
- An experiment's step in a Workflow ends only at a `deadline`, its own or a parent's.

docs/guides/testing/pod-faults.md has the main differences from Chaos Mesh. These are the others:

- Devices other than `eth0`, network delays over a minute, IOChaos's `percent: 0`, and stress-ng options other than
  `--cpu`, `--cpu-load` and `--timeout` are rejected.
- `gettimeofday` and `time` follow `CLOCK_REALTIME`, whereas Chaos Mesh always shifts the first and never the second.
- A ClusterIP in `externalTargets` includes direct traffic to its pods.
- `peakrate` and `minburst` have no effect. `correlation` causes bursts but, unlike netem's, keeps the average rate.
- A CPU stress runs at most 64 processes, which share the load of all its workers.
- When a memory stress is OOM-killed, its container is killed too if `oomScoreAdj` is negative, or if it is 0 and the
  container has a memory limit.
- Terminating and finished pods are never selected, and a kill that finds no pod does not block its Schedule.
- A Workflow has at most 1,000 nodes, whose specs cannot be edited. The author of a Workflow or Schedule needs the
  permission to create StatusChecks for such a step, and to create pods for a Task.
- A StatusCheck needs a Service's name with its namespace. It counts a broken response body as a failure, where Chaos
  Mesh ignores that request.
- A branch's `expression` can use `exitCode`, `stdout` (up to 128 KiB), comparisons, `and`, `or`, `not`, `in`, `len`,
  `contains`, `startsWith`, `endsWith` and `matches`. Other expressions are rejected.
"""

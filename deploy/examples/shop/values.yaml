# These defaults contain two typical mistakes, which `argosy check` finds. fixed.yaml corrects both.

# How long a pod goes on serving after its deletion, before it receives SIGTERM. 0 means no preStop hook.
preStopSeconds: 0

# The path of the liveness probe. The home page needs the database, and /healthz needs nothing.
livenessPath: /

replicas: 3

# The home page shows this, so a change of it starts a rollout.
version: 1

# orders.yaml turns this part on.
orders:
  enabled: false
  # Whether the worker removes a job from the queue before it has done the work, instead of afterwards.
  acknowledgeEarly: true

# v2.yaml turns this part on.
migrations:
  enabled: false
  # Whether the migration of version 2 keeps the table that version 1 reads.
  keepOldTable: false

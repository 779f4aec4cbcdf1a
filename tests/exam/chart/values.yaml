image: ""
# NAME: {value: TEXT} or {valueFrom: SOURCE}, for all containers.
env: {}
# PATH: TEXT. They are mounted at /app.
files: {}
# The command of a pre-install and pre-upgrade hook.
migrate: []
# {service: NAME, annotations: {}}
ingress: {}
# NAME: {kind, annotations, labels, spec, selector, podMetadata, pod, isSpread, pdb, service, containers, volumes, mounts}
# `spec`, `pod`, `pdb` and `service` go into the specs of their objects. Containers, volumes and mounts go by name.
workloads: {}
# NAME: the template of a further object.
objects: {}
# Helm 3 cannot roll back to a release with an object that it has kept. Pods that run do not miss the old files.
dropsOldFiles: false

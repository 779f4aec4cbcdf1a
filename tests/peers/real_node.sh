# real_node.sh DIRECTORY KUBELET FLAG...: the first process of real_cluster.py's node, in its own mount namespace.
set -eu
cd "$1"
shift

# Copies of other clusters' mounts would keep their files and namespaces busy.
findmnt --list --noheadings --output TARGET | grep -E '^/(run|var/lib/argosy)/' | sort -r |
  while read -r target; do umount --lazy "$target" 2>/dev/null || true; done
for name in lib log; do
  mkdir "$name"
  mount --bind "$name" "/var/$name"
done
mount --make-rshared /var/lib
mount -t tmpfs tmpfs /run

containerd --config containerd.toml >containerd.log 2>&1 &
ctr --connect-timeout 60s --namespace k8s.io images import images.tar

# The kubelet insists on some kernel settings. It is shown those values, and cannot write to the machine's.
unshare --mount --propagation unchanged sh -euc '
  mount --bind -o ro /proc/sys /proc/sys
  for setting in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do
    value=${setting#*=}
    echo "$value" >"value-$value"
    mount --bind "value-$value" "/proc/sys/${setting%=*}"
  done
  exec "$@"' sh "$@"

"""Replacements for the kube-apiserver and etcd binaries that controller-runtime's envtest starts."""

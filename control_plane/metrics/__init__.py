"""The metrics server. It serves metrics.k8s.io from the kubelets, and custom and external metrics from Prometheus."""

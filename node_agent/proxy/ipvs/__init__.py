"""The IPVS mode of kube-proxy (`--proxy-mode=ipvs`). Upstream: `pkg/proxy/ipvs/proxier.go`."""

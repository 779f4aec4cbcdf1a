"""The `clusterTrustBundle` and `podCertificate` sources of projected volumes."""

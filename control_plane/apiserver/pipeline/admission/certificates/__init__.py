"""Admission for ClusterTrustBundles and PodCertificateRequests, including the validation that parses X.509."""

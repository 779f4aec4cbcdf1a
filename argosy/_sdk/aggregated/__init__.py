"""A library for aggregated API servers in Python, with authentication, authorisation, discovery and HTTPS.

    groups = [GroupVersion("metrics.k8s.io", "v1beta1", [ApiResource("pods", "PodMetrics", verbs=("get", "list"))])]
    server = AggregatedServer(groups, handler, Trust(client, clock), Access(client, clock), clock)
    await server.listen(["10.77.2.1:8443"], certificate_file, key_file)

`handler` receives an authenticated and authorised `Call`. It returns an object, a list or, for a watch, an iterator
of events, and raises ApiError on failure. The client needs the ClusterRole `system:auth-delegator` and the Role
`extension-apiserver-authentication-reader` in kube-system. To have the API server proxy requests to the server,
create an APIService whose Service points at it.
"""

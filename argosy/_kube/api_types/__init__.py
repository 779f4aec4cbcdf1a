"""Tables of the Kubernetes API's fields and their types, read by the API server and the kubelet. No I/O."""

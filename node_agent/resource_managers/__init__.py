"""The combined device, CPU and memory managers, and the pod-resources API that reports their assignments."""

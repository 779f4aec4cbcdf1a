"""The managers of devices, CPUs and memory as one, and the pod-resources API that tells what they gave out."""

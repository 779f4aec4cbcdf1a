"""The client side of PodFaults, and the traffic probe."""

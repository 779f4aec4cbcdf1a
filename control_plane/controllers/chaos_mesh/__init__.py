"""The controllers of the `chaos-mesh` add-on, which run Chaos Mesh experiments as PodFaults."""

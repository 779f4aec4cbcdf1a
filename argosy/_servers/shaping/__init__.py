"""The packet shaper of node and pod faults: netem where the kernel has it, and a relay process otherwise."""

"""Pure logic that picks a container's CPUs and memory and aligns them with its devices on NUMA nodes."""

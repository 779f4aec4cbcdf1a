"""Skews the clocks of a pod's processes, under the tracer that volume faults use. The host's clock never changes.

A time namespace cannot shift the wall clock. Programs read it by calling the vDSO, which the kernel maps into every
process, so the tracer edits each process's own copy. Upstream: chaos-mesh `pkg/time`, which does the same once and
therefore misses the programs that start later.
"""

"""Delays, fails and falsifies a pod's I/O on a volume by tracing its system calls. Clock skews share the tracer.

Chaos Mesh's toda mounts a FUSE filesystem over the volume and swaps the descriptors of running processes. Swapping
releases their file locks, and they are left with dead descriptors if the FUSE server dies. A tracer changes no mount,
descriptor or file, and the kernel detaches it when it dies. The price is that every system call of an affected
container is slower while the fault lasts, and that memory-mapped and asynchronous I/O are out of reach.
"""

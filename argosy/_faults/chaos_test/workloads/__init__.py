"""The workloads of `argosy chaos test`: how to write a value to an application, and how to read all values back."""

"""The pure part of exploration: traces, states, fault points and findings. Nothing here does I/O."""

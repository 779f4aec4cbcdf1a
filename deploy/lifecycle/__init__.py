"""The operations that commands perform on a cluster. `launch` starts, reconfigures and stops it."""

"""Commands that prepare a machine, join several machines into a cluster, and reach Services from the host."""

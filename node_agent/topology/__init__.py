"""Which CPUs and which memory a container gets, and how near to each other and to its devices they are; pure."""

"""Device plugins: the devices they advertise and their allocation to containers."""

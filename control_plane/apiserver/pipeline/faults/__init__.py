"""Applies ApiFault objects to the requests and watches of an API server that runs with `--fault-injection`."""

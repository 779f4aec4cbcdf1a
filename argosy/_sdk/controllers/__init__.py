"""Informers, work queues, leader election and Events, from which controllers are built."""

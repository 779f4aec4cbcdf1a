"""Carries out the timed events of a scenario, such as outages, upgrades and rollouts."""

"""Finds which step of a pod's or a controller's work has not finished, for states whose cause no rule proves."""

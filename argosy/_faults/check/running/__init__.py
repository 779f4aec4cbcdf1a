"""Runs the scenarios and the trials of fixes on the clusters of a check, and keeps the logbook."""

"""Turns the conclusion of a check into its reports and its saved run."""

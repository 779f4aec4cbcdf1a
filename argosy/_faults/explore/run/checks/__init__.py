"""Performs the checks that leave the scenario after one of its steps, such as a spec change or an upgrade."""

"""Decides a run of a scenario. It lists each harm, lets allowances claim what they excuse, and reports the rest.

All of it is pure. To excuse something, add an allowance; nothing else keeps a harm from being a finding.
"""

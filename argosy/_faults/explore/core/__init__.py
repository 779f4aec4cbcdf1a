"""The pure logic of `argosy explore`: it plans which faults to inject into an operator, and compares the outcomes.
Nothing here does I/O.
"""

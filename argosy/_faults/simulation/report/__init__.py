"""Presents the results of a simulation in the terminal (`terminal`), as JSON (`json_output`) and as HTML (`page`).

All three take their numbers from `totals`, and the two for people share their sentences (`answer`) and `tables`.
"""

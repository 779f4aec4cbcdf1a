"""`argosy chaos test --isolation`: runs transactions that append to lists and read them, and checks their isolation.

A list shows the order of all its appends, so the history reveals which transaction depends on which. The method is
that of Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations" (VLDB 2020).
The anomalies are those of Adya's thesis, "Weak Consistency" (1999). `check` is the entry point of the pure checker.
"""

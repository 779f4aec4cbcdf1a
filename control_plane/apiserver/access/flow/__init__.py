"""API Priority and Fairness, which decides the order of requests when the server is overloaded.

A request belongs to the first FlowSchema that matches it (`flow_schemas.py`). The schema names a priority level,
which has its own seats and queues for requests that find no free seat (`priority_level.py`). `control.py` watches the
configuration objects and assigns seats.
"""

"""The faults that Kubernetes itself causes: rollouts, drains, scaling, lost volumes, and an operator's death.

A change is a coroutine that takes a `Change`, requests something through the API, and waits for its effect. It counts
as tested only for the pods that were seen to go. `runner` starts one for each step of the schedule.
"""

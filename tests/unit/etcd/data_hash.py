"""The hash by which tests compare the data of two state machines."""

from argosy.etcd.state.machine import StateMachine


def hash_data(machine: StateMachine) -> int:
    """Return the hash that HashKV reports for the current revision."""
    *_, checksum = machine.start_hash_kv(0)
    return checksum

"""Admission control: the ordered plugins that can mutate or reject a write after it is authorized."""

"""Snapshots of each release's public interface, which tests/unit/test_released_interface.py compares with today's."""

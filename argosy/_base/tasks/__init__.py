"""Supervision of asyncio tasks, shared by the SDK and the servers."""

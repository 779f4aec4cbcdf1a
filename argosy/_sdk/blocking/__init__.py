"""The parts of `SyncClient`, which runs the asynchronous client in a thread."""

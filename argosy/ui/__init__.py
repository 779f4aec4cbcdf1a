"""The web UI, which shows a recording or a running cluster. See docs/internals/web-ui.md for its design."""

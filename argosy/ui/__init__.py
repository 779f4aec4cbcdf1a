"""The page that shows a recording or a running cluster; docs/internals/web-ui.md says how it is put together."""

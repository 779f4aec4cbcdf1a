"""The page that shows a recording or a running cluster; docs/internals/page.md says how it is put together."""

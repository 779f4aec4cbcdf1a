"""The GitHub Action; `action.yml` at the root of the repository names its steps."""

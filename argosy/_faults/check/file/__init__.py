"""What a check knows of `argosy-check.yaml`: the findings that a team has accepted."""

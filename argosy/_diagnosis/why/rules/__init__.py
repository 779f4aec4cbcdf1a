"""The diagnosis rules, one module per subject. All are pure: they read a `Snapshot` and return findings."""

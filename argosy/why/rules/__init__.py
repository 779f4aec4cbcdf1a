"""The rules, a file for each subject. All are pure: they read a `Snapshot` and give findings."""

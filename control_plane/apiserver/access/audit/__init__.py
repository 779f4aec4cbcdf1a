"""The audit log, which records API requests and their outcomes in the detail that the audit policy selects."""

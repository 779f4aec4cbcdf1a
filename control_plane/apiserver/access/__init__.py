"""Authentication, authorization, API Priority and Fairness, audit logging and request metrics."""

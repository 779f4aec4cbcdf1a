"""Install the CRDs and the webhook that the autoscalers need, and report objects that no controller handles."""

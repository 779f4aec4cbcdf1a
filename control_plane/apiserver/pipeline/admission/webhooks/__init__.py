"""Admission webhooks: match them to requests, send them AdmissionReviews and apply their responses."""

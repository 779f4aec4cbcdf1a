"""The Gateway API, on the nginx of the ingress process: `plan` says what its objects mean, `nginx/` serves it."""

"""The Gateway API, served by the ingress controller's nginx. `plan` interprets the objects; `nginx/` renders them."""

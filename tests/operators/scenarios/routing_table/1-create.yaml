apiVersion: example.com/v1
kind: Route
metadata: {name: shop}
spec: {backend: shop-v1}
---
apiVersion: example.com/v1
kind: Route
metadata: {name: blog}
spec: {backend: blog-v1}

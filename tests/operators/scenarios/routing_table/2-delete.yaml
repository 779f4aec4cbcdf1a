apiVersion: example.com/v1
kind: Route
metadata: {name: blog}

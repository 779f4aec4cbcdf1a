apiVersion: v2
name: Unusual_Chart
version: 1.0.0
dependencies:
  - {name: helpers, version: 1.0.0}

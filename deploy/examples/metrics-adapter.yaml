# Sets the Prometheus that the metrics server queries, and maps its series to metrics.
apiVersion: v1
kind: ConfigMap
metadata: {name: metrics-adapter, namespace: kube-system}
data:
  prometheus-url: http://prometheus.monitoring.svc:9090
  config.yaml: |
    rules:
    - seriesQuery: 'http_requests_total{namespace!="",pod!=""}'
      resources: {overrides: {namespace: {resource: namespace}, pod: {resource: pod}}}
      name: {matches: "^(.*)_total$", as: "${1}_per_second"}
      metricsQuery: 'sum(rate(<<.Series>>{<<.LabelMatchers>>}[1m])) by (<<.GroupBy>>)'
    externalRules:
    - seriesQuery: queue_length
      resources: {overrides: {namespace: {resource: namespace}}}
      metricsQuery: 'sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)'

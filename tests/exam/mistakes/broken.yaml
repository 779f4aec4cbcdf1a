# Applications that do not work even without a fault. Any short scenario will do, because none may lead to a pass.
misspelled-secret:
  about: The pods misspell the name of the chart's own Secret, so they could not start in production.
  finds: [no-verdict]
  apps:
    go:
      only: [scale-down:front]
      values: {env: {TOKEN: {valueFrom: {secretKeyRef: {name: tokn}}}}}
    php:
      only: [scale-down]
      values:
        env: {TOKEN: {valueFrom: {secretKeyRef: {name: tokn, key: token}}}}
        objects:
          token: |
            {apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: example-only}}
requests-500-cpus:
  about: The pods request 500 CPUs instead of 500m.
  finds: [request-exceeds-any-machine]
  only: [scale-down:front]
  container: {resources: {requests: {cpu: "500"}}}
  apps: {go: {}}
job-has-failed:
  about: A Job of the chart fails.
  finds: [job-fails job/seed]
  values:
    objects:
      seed: |
        apiVersion: batch/v1
        kind: Job
        metadata: {name: seed}
        spec:
          backoffLimit: 0
          template:
            spec:
              restartPolicy: Never
              containers: [{name: seed, image: "{{ .Values.image }}", command: [cat, /seed.sql]}]
  apps:
    go: {only: [scale-down:front]}
    php: {only: [scale-down]}
worker-crashes:
  about: The worker crashes by itself every 20 s.
  finds: [crashes deployment/worker]
  only: [rollout:web]
  replace:
    worker.rb: {"stopping = false": "Thread.new { sleep 20; exit! 1 }\nstopping = false"}
  apps: {ruby: {}}
route-is-down:
  about: The only route returns 503, and the user's command ignores the status.
  finds: [no-verdict]
  requests: ["--traffic=curl --silent http://app.example.com/items"]
  options: [--recovery-timeout=10s, --timeout=5s]
  only: [scale-down]
  replace:
    index.php: {"usleep(50000);": "http_response_code(503);"}
  apps: {php: {}}
connection-closes-at-once:
  about: The server ends every WebSocket or stream as soon as it has begun.
  finds: [no-verdict]
  only: [scale-down]
  options: [--recovery-timeout=10s, --timeout=5s]
  apps:
    chat:
      requests: [--request=WS ingress/chat/socket]
      replace:
        server.mjs: {"  socket.alive = true;": "  socket.close(1011);"}
    php:
      requests: [--request=STREAM ingress/web/events]
      replace:
        index.php: {"usleep(50000);": "http_response_code(204); exit;"}

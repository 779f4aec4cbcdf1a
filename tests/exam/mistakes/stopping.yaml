# Mistakes in how a pod stops.
no-prestop:
  about: The server stops at once, while it is still an endpoint.
  finds: [exits-while-endpoint]
  container: {lifecycle: null}
  apps:
    django: {only: [rollout]}
    grpc: {only: [scale-down]}
no-prestop-few-requests:
  about: The same, while four of five requests go to another workload.
  finds: [exits-while-endpoint]
  only: [rollout:front]
  container: {lifecycle: null}
  requests:
    - --request=GET ingress/front/items
    - --request=GET service/prices/healthz?page=1
    - --request=GET service/prices/healthz?page=2
    - --request=GET service/prices/healthz?page=3
    - --request=GET service/prices/healthz?page=4
  apps: {go: {}}
no-prestop-behind-proxy:
  about: Only the proxy has a preStop hook, so the container behind it exits at once.
  finds: [exits-while-endpoint]
  only: [scale-down]
  workload: {containers: {php: {lifecycle: null}}}
  apps: {php: {}}
prestop-fails:
  about: The preStop hook runs a program that the image lacks.
  finds: [pre-stop-fails]
  only: [scale-down:front]
  container: {lifecycle: {preStop: {sleep: null, exec: {command: [/bin/bash, -c, sleep 5]}}}}
  apps: {go: {}}
short-grace-period:
  about: The grace period ends before the preStop hook does.
  finds: [grace-period-too-short]
  only: [scale-down:front]
  workload: {pod: {terminationGracePeriodSeconds: 1}}
  container: {lifecycle: {preStop: {sleep: null, exec: {command: [sleep, "5"]}}}}
  apps: {go: {}}
exits-during-requests:
  about: The server exits on SIGTERM without finishing its slow requests.
  finds: [cuts-requests-in-flight]
  only: [scale-down]
  container: {lifecycle: {preStop: {exec: null, sleep: {seconds: 3}}}}
  replace:
    index.php: {usleep(50000): sleep(3)}
    fpm.conf: {max_children = 8: max_children = 40}
  apps: {php: {}}
rejects-kept-connections:
  about: After SIGTERM, the server rejects the requests on its open connections instead of closing those.
  finds: [drops-kept-connections]
  only: [rollout]  # A scale-down may spare the pod that has the connections.
  requests: [--request=GET service/api/items]
  replace:
    server.mjs:
      "const app = express();": |
        const app = express();
        let isStopping = false;
        app.use((request, response, next) => (isStopping ? response.sendStatus(503) : next()));
      "setTimeout(() => process.exit(1), 30_000).unref();": |
        isStopping = true;
        return setTimeout(() => process.exit(0), 3000);
  apps: {express: {}}
shell-keeps-sigterm:
  about: A shell starts the server without exec, so it serves its open connections until it is killed.
  finds: [ignores-sigterm]
  only: [rollout]
  requests: [--request=POST service/web/items]  # A client would send a GET again.
  options: [--rate=20]
  workload: {pod: {terminationGracePeriodSeconds: 8}}
  container:
    command: [sh, -c, "python3 -m gunicorn -c /app/gunicorn.conf.py 'django.core.wsgi:get_wsgi_application()'; exit"]
  replace:
    shop/urls.py:
      "def items(request):": "def items(request):\n    __import__('time').sleep(0.5)"
  apps: {django: {}}
worker-ignores-sigterm:
  about: The worker takes jobs until it is killed, so each rollout cuts some off.
  finds: [risk ignores-sigterm deployment/worker]
  only: [rollout:worker]
  values: {workloads: {worker: {pod: {terminationGracePeriodSeconds: 4}}}}
  apps:
    ruby:
      replace:
        worker.rb: {"trap('TERM') { stopping = true }": "trap('TERM', 'IGNORE')"}
finalizer-without-controller:
  about: The pods have a finalizer that nothing removes.
  finds: [finalizer-keeps-pod]
  only: [rollout]
  options: [--recovery-timeout=10s, --timeout=5s]
  workload: {podMetadata: {finalizers: [example.com/backup]}, pod: {terminationGracePeriodSeconds: 7}}
  container: {startupProbe: {failureThreshold: 10}}
  apps: {chat: {}}

# Mistakes that lose or repeat acknowledged work.
acknowledges-early:
  about: The worker removes a job from the queue before it does the work.
  finds: [job-lost-with-worker deployment/worker]
  only: [pod-kill:worker]
  options: [--recovery-timeout=12s]
  apps:
    ruby:
      replace:
        worker.rb: {"    ship(key)\n": "    Thread.new(key) { |taken| sleep(2) && ship(taken) }\n"}
    celery:
      replace:
        shop.py: {task_acks_late=True: task_acks_late=False, time.sleep(0.1): time.sleep(0.7)}
responds-before-storing:
  about: The server responds first, and stores the order in a thread.
  finds: [accepted-before-stored]
  only: [pod-kill:web]
  options: [--recovery-timeout=12s]
  replace:
    web.ru:
      "    Database.query('INSERT": "    Thread.new do\n    sleep 1.5\n    Database.query('INSERT"
      "    [202, ": "    Thread.current[:database].close\n    end\n    [202, "
  apps: {ruby: {}}
producer-drops-errors:
  about: The server acknowledges an order that it could not queue.
  finds: [dropped-on-error]
  options: [--outage=4s, --recovery-timeout=12s]
  apps:
    ruby:
      only: [dependency-refuses:postgres]
      replace:
        web.ru: {"DO NOTHING', key)": "DO NOTHING', key) rescue nil"}
    celery:
      only: [dependency-refuses:rabbitmq]
      options: [--recovery-timeout=20s]
      replace:
        shop.py:
          "    ship.apply_async([order], confirm_timeout=4)": |2
                try:
                    ship.apply_async([order], confirm_timeout=4)
                except Exception as error:
                    web.logger.warning(error)
worker-stops-after-error:
  about: The worker's loop ends at its first error, while its process lives on.
  finds: [consumer-stopped deployment/worker]
  only: [dependency-refuses:postgres]
  options: [--outage=4s, --recovery-timeout=12s, --timeout=2s]
  replace:
    worker.rb: {"    sleep 0.5": "    sleep 0.5 until stopping"}
  apps: {ruby: {}}
worker-skips-backlog:
  about: A new worker begins with the newest job, and so skips those that were waiting.
  finds: [job-lost-at-start deployment/worker]
  only: [rollout:worker]
  options: [--recovery-timeout=12s]
  values:
    workloads:
      worker:
        spec: {strategy: {type: Recreate, rollingUpdate: null}}
        # The check's first orders must come after the first workers have started.
        containers: {worker: {readinessProbe: {exec: {command: ["true"]}, initialDelaySeconds: 6, periodSeconds: 2}}}
  replace:
    worker.rb: {"stopping = false": "sleep 2\nDatabase.query('DELETE FROM orders')\nstopping = false"}
  apps: {ruby: {}}
takes-jobs-while-starting:
  about: A server that is still starting takes jobs, which it cannot handle yet.
  finds: [job-lost-at-start]
  only: [rollout:web]
  options: [--recovery-timeout=12s]
  replace:
    web.ru: {"run Web": "60.times { Database.query('DELETE FROM orders') && sleep(0.05) }\nrun Web"}
  apps: {ruby: {}}
pending-looks-done:
  about: The worker never ships anything, and the status page returns 202 for an order that is pending.
  finds: [no-verdict]
  options: [--recovery-timeout=12s]
  apps:
    ruby:
      only: [scale-down:web]
      replace:
        web.ru: {"[404, 'pending']": "[202, 'pending']"}
        worker.rb: {"    ship(key)\n": ""}
store-does-not-persist:
  about: Redis has a PVC, but writes nothing to it.
  finds: [unsynced-data-lost statefulset/redis]
  only: [dependency-restarts:redis]
  options: [--recovery-timeout=12s]
  replace:
    redis.yaml: {'--appendonly, "yes"': '--save, ""'}
  apps: {celery: {}}
data-in-the-pod:
  about: The server keeps its orders in a directory of its pod.
  finds: [data-lost-with-pod]
  only: [rollout]
  options: [--recovery-timeout=12s]
  requests: ["--request=POST ingress/web/{key}", "--eventually=GET ingress/web/{key}"]
  workload: {spec: {replicas: 1}}
  replace:
    index.php:
      "usleep(50000);": |
        $order = '/tmp/order-' . basename($_SERVER['DOCUMENT_URI']);
        if ($_SERVER['REQUEST_METHOD'] === 'POST') touch($order);
        if (!file_exists($order)) http_response_code(404);
  apps: {php: {}}

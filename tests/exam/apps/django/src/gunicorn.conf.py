bind = ":8080"
workers = 1
threads = 8
worker_class = "gthread"
worker_tmp_dir = "/dev/shm"
preload_app = True
graceful_timeout = 30
keepalive = 75  # This is longer than the ingress keeps an idle connection.

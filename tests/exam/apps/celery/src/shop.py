import os
import time

import flask
import redis
from amqp.exceptions import AMQPError, MessageNacked
from celery import Celery
from kombu.exceptions import OperationalError

store = redis.Redis(
    "redis", password=os.environ["REDIS_PASSWORD"], socket_timeout=4, socket_connect_timeout=4, retry=None
)
queue = Celery("shop", broker=f"amqp://app:{os.environ['RABBITMQ_PASSWORD']}@rabbitmq")
queue.conf.update(
    task_acks_late=True,
    task_reject_on_worker_lost=True,
    task_ignore_result=True,
    task_publish_retry_policy={"max_retries": 1},
    worker_concurrency=2,
    worker_prefetch_multiplier=1,
    worker_enable_remote_control=False,
    worker_cancel_long_running_tasks_on_connection_loss=True,
    broker_heartbeat=10,  # RabbitMQ hands out a silent worker's jobs again after two of these.
    broker_connection_retry_on_startup=True,
    broker_connection_max_retries=None,
    broker_transport_options={"confirm_publish": True, "read_timeout": 4, "write_timeout": 4},
)
web = flask.Flask("shop")


@queue.task
def ship(order):
    time.sleep(0.1)
    # The job stays unacknowledged meanwhile, so the other jobs wait in the queue and not in this process.
    while True:
        try:
            return store.set(f"shipped:{order}", 1)
        except redis.RedisError as error:
            print("redis:", error)
            time.sleep(1)


@web.get("/healthz")
def healthz():
    return "ok"


@web.post("/orders/<order>")
def place(order):
    ship.apply_async([order], confirm_timeout=4)
    return "accepted", 202


@web.get("/shipments/<order>")
def shipment(order):
    return ("shipped", 200) if store.exists(f"shipped:{order}") else ("pending", 404)


@web.errorhandler(AMQPError)
@web.errorhandler(MessageNacked)
@web.errorhandler(OperationalError)
@web.errorhandler(OSError)
@web.errorhandler(redis.RedisError)
def unavailable(error):
    web.logger.warning(error)
    return "unavailable", 503

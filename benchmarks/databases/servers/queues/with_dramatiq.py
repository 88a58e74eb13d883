"""Dramatiq redelivers the messages of a worker whose heartbeats stop. One in ten commands checks for such workers."""

import time

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from redis import Redis

redis = Redis("redis", socket_timeout=10)
broker = RedisBroker(client=redis, heartbeat_timeout=10_000, maintenance_chance=100_000)
dramatiq.set_broker(broker)


@dramatiq.actor(min_backoff=1000, max_backoff=2000, max_retries=100)
def job(number):
    redis.sadd("done", number)


def submit(number):
    job.send(number)


if __name__ == "__main__":
    broker.emit_after("process_boot")
    dramatiq.Worker(broker, worker_threads=2).start()
    while True:
        time.sleep(3600)

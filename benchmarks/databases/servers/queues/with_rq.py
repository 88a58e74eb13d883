"""RQ retries a job if it fails or its worker dies."""

from redis import Redis
from rq import Queue, Retry, Worker

redis = Redis("redis", socket_timeout=60)
queue = Queue(connection=redis, default_timeout=5)


def job(number):
    redis.sadd("done", number)


def submit(number):
    queue.enqueue("with_rq.job", number, retry=Retry(max=100))


if __name__ == "__main__":
    Worker([queue], connection=redis, worker_ttl=30, maintenance_interval=10, job_monitoring_interval=5).work()

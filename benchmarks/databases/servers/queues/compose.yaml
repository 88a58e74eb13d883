# Job queues on Redis that promise to run each job at least once. The library must be installed for `python3`.
#   splitbrain run benchmarks/databases/servers/queues/compose.yaml --mode simulated -o LIBRARY=rq --until-failure
services:
  redis:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always
    x-splitbrain: {zeros: false} # Redis needs redis-check-aof if a power failure leaves zeros in its log
  api:
    image: python:3
    command: python3 api.py ${LIBRARY}
    volumes: [.:/app]
    working_dir: /app
    expose: [8000]
    depends_on: [redis]
    restart: always
    x-splitbrain: {faults: []}
  worker:
    image: python:3
    command: python3 with_${LIBRARY}.py
    volumes: [.:/app]
    working_dir: /app
    depends_on: [redis]
    restart: always

x-splitbrain:
  # A worker of RQ that dies during maintenance leaves a lock for 899 s. After that, RQ waits 60 s for a fetched job.
  within: 1100s
  options:
    LIBRARY: [rq, dramatiq, arq]

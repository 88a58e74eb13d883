# A Redis primary with a replica. Both keep their keys on a disk, and come back at the same addresses.
x-splitbrain: {fault_time: 1s}
x-redis: &redis
  image: local/debian
  volumes: ["/usr:/usr:ro"]
  working_dir: /data
services:
  primary:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0
    ports: ["127.0.0.1:7001:6379"]
  replica:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --replicaof primary 6379
    ports: ["127.0.0.1:7002:6379"]
    depends_on: [primary]

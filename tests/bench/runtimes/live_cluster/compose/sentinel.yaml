# Redis with three replicas of one sentinel service, whose host ports Docker chooses.
x-redis: &redis
  image: local/debian
  volumes: ["/usr:/usr:ro"]
  working_dir: /tmp
  environment: {SECRET: "pa$$word"}
services:
  primary:
    <<: *redis
    command: sh -c 'exec redis-server --requirepass "$$SECRET" --masterauth "$$SECRET"'
  replica:
    <<: *redis
    command: sh -c 'exec redis-server --port 7000 --requirepass "$$SECRET" --masterauth "$$SECRET" --replicaof primary 6379'
    depends_on: [primary]
  sentinel:
    <<: *redis
    command:
      - sh
      - -c
      - |
        cat > s.conf <<END
        sentinel resolve-hostnames yes
        sentinel monitor m primary 6379 2
        sentinel auth-pass m $$SECRET
        sentinel down-after-milliseconds m 3000
        sentinel failover-timeout m 5000
        END
        exec redis-sentinel s.conf
    ports: ["127.0.0.1::26379"]
    deploy: {replicas: 3}
    depends_on: [primary, replica]

# Patroni behind HAProxy. All services have one image, and only the proxy publishes ports.
x-debian: &debian
  image: local/debian
  volumes: ["/usr:/usr:ro"]
  user: "999"
  working_dir: /tmp
x-patroni: &patroni
  <<: *debian
  command:
    - sh
    - -c
    - |
      export PATRONI_NAME=$$HOSTNAME PATRONI_POSTGRESQL_CONNECT_ADDRESS=$$HOSTNAME:5432 PATRONI_RESTAPI_CONNECT_ADDRESS=$$HOSTNAME:8008
      export PATRONI_POSTGRESQL_BIN_DIR=$$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
      cat > patroni.yaml <<END
      scope: shop
      etcd3: {hosts: "store:2379"}
      restapi: {listen: "0.0.0.0:8008"}
      bootstrap:
        dcs: {ttl: 20, loop_wait: 1, retry_timeout: 5, synchronous_mode: true}
        initdb: [no-sync, {locale: C}]
      postgresql:
        listen: "0.0.0.0:5432"
        data_dir: /tmp/data
        pgpass: /tmp/pgpass
        pg_hba: ["host all all all md5", "host replication all all md5"]
        authentication: {replication: {username: copier, password: copier}}
        basebackup: [{checkpoint: fast}]
        remove_data_directory_on_diverged_timelines: true
        parameters: {unix_socket_directories: /tmp, shared_buffers: 16MB}
      END
      exec patroni patroni.yaml
  environment: {PATRONI_SUPERUSER_USERNAME: postgres, PATRONI_SUPERUSER_PASSWORD: xyzzy}
  depends_on: [store]
services:
  store:
    <<: *debian
    command: etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://store:2379
  one: {<<: *patroni, hostname: one}
  two: {<<: *patroni, hostname: two}
  front:
    <<: *debian
    command:
      - sh
      - -c
      - |
        cat > haproxy.cfg <<END
        defaults
          timeout connect 2s
          timeout client 1m
          timeout server 1m
          default-server inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
        listen anyone
          bind :5000
          server one one:5432
          server two two:5432
        listen primary
          bind :5001
          option httpchk GET /primary
          server one one:5432 check port 8008
          server two two:5432 check port 8008
        listen statistics
          bind :7000
          mode http
          stats uri /
        END
        exec haproxy -f haproxy.cfg
    ports: ["127.0.0.1::5000", "127.0.0.1::5001"]
    depends_on: [one, two]

# An etcd without published ports. Its job `init` empties the volumes, and the members wait for each other's health.
x-etcd: &etcd
  image: local/debian:${TAG:?}
  healthcheck: {test: [CMD, "true"], interval: 1s}
  environment:
    ETCD_DATA_DIR: /data/etcd
    ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
services:
  init:
    image: local/debian
    command: sh -c 'echo ran; rm -rf /d1/* /d2/* /d3/*'
    volumes: ["/usr:/usr:ro", "d1:/d1", "d2:/d2", "d3:/d3"]
  etcd1:
    <<: *etcd
    command: etcd --name etcd1 --initial-advertise-peer-urls http://etcd1:2380 --advertise-client-urls http://etcd1:2379
    volumes: ["/usr:/usr:ro", "d1:/data"]
    depends_on: {init: {condition: service_completed_successfully}}
  etcd2:
    <<: *etcd
    command: etcd --name etcd2 --initial-advertise-peer-urls http://etcd2:2380 --advertise-client-urls http://etcd2:2379
    volumes: ["/usr:/usr:ro", "d2:/data"]
    depends_on: {etcd1: {condition: service_healthy}}
  etcd3:
    <<: *etcd
    command: etcd --name etcd3 --initial-advertise-peer-urls http://etcd3:2380 --advertise-client-urls http://etcd3:2379
    volumes: ["/usr:/usr:ro", "d3:/data"]
    depends_on: {etcd1: {condition: service_healthy}}
volumes: {d1: , d2: , d3: }

"""Adapters for the workload `watch`: the change streams of etcd, NATS, Redis and PostgreSQL."""

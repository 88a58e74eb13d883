"""Declares the store. Replace the command and the requests with those of yours."""

from splitbrain import Http, store

system = store(
    command="python3 kvserver.py {address} {port} {reads} {cluster}",
    port=8080,
    client=Http(write="PUT /kv/{key} {value}", read="GET /kv/{key}", not_leader=409),
    options={"reads": ("primary", "local")},  # `-o reads=local` enables a bug
    failover=0,  # no backup ever becomes the primary
)

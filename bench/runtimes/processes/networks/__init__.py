"""The networks between server processes: proxies or namespaces, which can lose, delay and cut traffic."""

"""Records a cache that never invalidates its entries."""

from splitbrain import Recorder


class Cache:
    def __init__(self):
        self.database, self.cached = {}, {}

    def put(self, key, value):
        self.database[key] = value

    def get(self, key):
        return self.cached.setdefault(key, self.database[key])


def test_cache():
    cache = Recorder(Cache(), keyed=True, missing=KeyError, evicts=True)
    for value in (1, 2):
        cache.put("a", value)
        cache.get("a")
    cache.verify()

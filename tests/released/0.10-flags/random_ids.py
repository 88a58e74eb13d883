"""Declares a server that uses the random number generator of OpenSSL."""

from servers import Plain, declare, python


class RandomIds(Plain):
    def commands(self, site):
        return [python("random_id_server.py", site.address)]


system = declare("random_ids", RandomIds(), "unique_ids")

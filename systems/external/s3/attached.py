"""The client for an existing S3 endpoint, as in s3://KEY@host:9000/bucket.

`watch` polls one server's status. All objects of a run are under the unique `site.prefix`.
"""

from dataclasses import replace
from typing import Final

from ...database import Site
from ..cluster_client import ClusterClient, Status, Statuses
from . import system
from .link import bucket, open_client

GUARANTEE_NOTE: Final = (
    "not every store guarantees the strong consistency and the conditional writes that Amazon S3 documents"
)


class S3Client(ClusterClient):
    system = replace(system, fault_model=replace(system.fault_model, note=GUARANTEE_NOTE))
    options = ("driver",)
    port = 80
    scheme_ports = {"s3s": 443}
    tls_schemes = ("s3s",)
    data = "objects {prefix}/*"
    settings = {
        "database": "the bucket, which must exist",
        "region": "region for which requests are signed [default: us-east-1]",
        "token": "session token of temporary credentials",
        "prefix": "prepended to the run's key prefix, for users restricted to certain objects",
    }

    def watch(self, site: Site) -> Statuses:
        if "database" not in site.settings:
            raise ConnectionRefusedError("no bucket specified: add one, as in s3://KEY@host:port/bucket")
        with open_client(site) as client:
            while True:
                client.list_objects_v2(Bucket=bucket(site), Prefix=f"{site.prefix}/", MaxKeys=1)
                yield Status("gateway")

    def set_up(self, site: Site) -> None:
        with open_client(site) as client:  # this only checks the permission to write
            client.put_object(Bucket=bucket(site), Key=f"{site.prefix}/start", Body=b"")

    def remove(self, site: Site) -> None:
        with open_client(site) as client:
            for page in client.get_paginator("list_objects_v2").paginate(Bucket=bucket(site), Prefix=f"{site.prefix}/"):
                for each in page.get("Contents", ()):
                    if each["Key"].startswith(f"{site.prefix}/"):  # Do not trust the listing of the store under test.
                        client.delete_object(Bucket=bucket(site), Key=each["Key"])


CLIENT = S3Client()

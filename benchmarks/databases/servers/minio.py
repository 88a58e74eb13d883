"""Four servers of MinIO with one drive each, and the clients of the bundled system `s3`.

splitbrain run benchmarks/databases/servers/minio.py
"""

from contextlib import closing

from botocore.exceptions import BotoCoreError, ClientError

from splitbrain import Adapter, Site, external
from splitbrain.systems.external.s3.connection import Client
from splitbrain.systems.external.s3.link import LOCAL_SETTINGS, bucket, create_client


class MinIO(Adapter):
    programs = ("minio",)
    ports = (9000,)
    unknown = (BotoCoreError, ClientError)

    def commands(self, site: Site) -> list[list[str]]:
        drives = [f"http://{each.endpoint}{each.directory}/drive" for each in site.servers()]
        return [[site.binary("minio"), "server", "--address", site.endpoint, "--certs-dir", "certs", *drives]]

    def environment(self, site: Site) -> dict[str, str]:
        login = {"MINIO_ROOT_USER": LOCAL_SETTINGS["user"], "MINIO_ROOT_PASSWORD": LOCAL_SETTINGS["password"]}
        return login | {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}  # accepts the root disk

    def ready(self, site: Site) -> bool:
        with closing(create_client(site)) as client:
            return "Buckets" in client.list_buckets()

    def set_up(self, site: Site) -> None:
        with closing(create_client(site)) as client:
            if not client.list_buckets()["Buckets"]:
                client.create_bucket(Bucket=bucket(site))

    def connect(self, site: Site) -> Client:
        return Client(site)


system = external(
    "minio",
    "four servers of MinIO",
    MinIO(),
    workloads=("read_write",),
    servers=4,
    liveness="60s",
    defaults={"rate": 10, "timeout": "5s"},
)

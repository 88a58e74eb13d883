"""Starts SeaweedFS servers."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Final

from botocore.exceptions import BotoCoreError, ClientError

from ...database import Adapter, Connection, Group, Program, Site
from .connection import Client
from .link import LOCAL_SETTINGS, PORT, bucket, create_client

MASTER_PORT: Final = 9333
VOLUME_PORT: Final = 8080
FILER_PORT: Final = 8888


class SeaweedFS(Adapter):
    """A master, two volume servers that each hold all data, and gateways.

    A filer stores the object metadata. It runs in the first gateway, or with `filers=own` in every gateway.
    """

    groups = frozendict(
        {
            "master": Group(1, port=MASTER_PORT, clients=False),
            "volume": Group(2, port=VOLUME_PORT, clients=False),
            "gateway": Group(port=PORT, one_by_one=True),  # A filer exits if it finds another one still starting.
        }
    )
    failover = 0  # No server takes over from another.
    grace = "60s"  # A volume server gives its HTTP connections 30 s to close.
    # These driver errors leave an outcome unknown. During startup they cause a retry.
    unknown = (BotoCoreError, ClientError)
    programs = frozendict({"weed": Program(install="install SeaweedFS (conda-forge: seaweedfs)", version=("version",))})

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        here = site.directory
        master = f"-master={site.servers('master')[0].endpoint}"
        first = site.servers("gateway")[0]
        gateway = (f"localSocket={here}/s3.sock", "port.iceberg=0", "iam=false", f"ip.bind={site.address}")
        if site.group == "master":
            arguments = ["master", f"-ip={site.address}", f"-mdir={here}", "-peers=none", "-telemetry=false"]
            # Replication 001 keeps one more copy, on another server in the same rack.
            arguments += ["-defaultReplication=001", "-volumeSizeLimitMB=64", "-electionTimeout=1s"]
        elif site.group == "volume":
            arguments = ["volume", f"-ip={site.address}", f"-dir={here}", master, "-max=100", "-preStopSeconds=0"]
        elif site.name == first.name or site.options.get("filers") == "own":
            arguments = ["filer", f"-ip={site.address}", f"-defaultStoreDir={here}", master]
            arguments += [f"-localSocket={here}/filer.sock", "-s3", *(f"-s3.{flag}" for flag in gateway)]
        else:
            arguments = ["s3", f"-filer={first.address}:{FILER_PORT}", *(f"-{flag}" for flag in gateway)]
        return [[site.binary("weed"), "-logtostderr=true", *arguments]]

    def environment(self, site: Site) -> Mapping[str, str]:
        """Set the gateways' only credentials, and keep the user's credentials and ~/.seaweedfs unused."""
        login = {"AWS_ACCESS_KEY_ID": LOCAL_SETTINGS["user"], "AWS_SECRET_ACCESS_KEY": LOCAL_SETTINGS["password"]}
        return {**login, "AWS_EC2_METADATA_DISABLED": "true", "HOME": str(site.directory)}

    def ready(self, site: Site) -> bool:
        site.connect().close()
        return True

    def set_up(self, site: Site) -> None:
        with closing(create_client(site)) as client:
            if not client.list_buckets().get("Buckets"):
                client.create_bucket(Bucket=bucket(site))

    def connect(self, site: Site) -> Connection:
        return Client(site)

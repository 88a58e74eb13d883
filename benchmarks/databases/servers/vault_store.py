"""Vault with integrated Raft storage and TLS, as a declared store. Create its certificate in this folder first:

    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \\
        -subj /CN=vault.test -addext subjectAltName=DNS:vault.test -keyout vault.key -out vault.crt
    splitbrain run vault_store.py

The active server serves reads from its own copy, which is stale if it has been replaced. vault.py avoids that.
"""

import json
import ssl
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from splitbrain import Http, Refused, Site, Tls, Unknown, store

CERTIFICATE = Path(__file__).with_name("vault.crt")
CONFIG = """
disable_mlock = true
api_addr = "https://{endpoint}"
cluster_addr = "https://{address}:8201"
listener "tcp" {
  address = "{endpoint}"
  tls_cert_file = "{here}/vault.crt"
  tls_key_file = "{here}/vault.key"
}
storage "raft" {
  path = "{directory}"
  node_id = "{name}"
  performance_multiplier = 1
  autopilot_reconcile_interval = "2s"
  retry_join {
    leader_api_addr = "https://{first.endpoint}"
    leader_ca_cert_file = "{here}/vault.crt"
    leader_tls_servername = "vault.test"
  }
}
"""
OFFLINE = {
    "DBUS_SESSION_BUS_ADDRESS": "disabled:",
    "AWS_EC2_METADATA_DISABLED": "true",
    "SNOWFLAKE_DISABLE_PLATFORM_DETECTION": "true",
}
"""Keeps Vault's built-in plugins from contacting the desktop bus and cloud metadata services."""


def request(site: Site, method: str, path: str, **body: object) -> Any:
    context = ssl.create_default_context(cafile=CERTIFICATE)
    with closing(HTTPConnection(site.endpoint)) as link:
        link.sock = context.wrap_socket(site.connect(), server_hostname="vault.test")
        link.request(method, f"/v1/{path}", json.dumps(body), {"X-Vault-Token": site.secrets.get("token", "")})
        response = link.getresponse()
        text = response.read().decode()
    if response.status >= 300:
        raise Unknown(f"{path}: {response.status} {text}")
    return json.loads(text or "{}")


def initialize(site: Site) -> dict[str, str]:
    response = request(site, "PUT", "sys/init", secret_shares=1, secret_threshold=1)
    return {"token": response["root_token"], "unseal_key": response["keys"][0]}


def unseal(site: Site) -> None:
    if request(site, "PUT", "sys/unseal", key=site.secrets["unseal_key"])["sealed"]:
        raise Refused("it is still sealed")
    if site.first and not site.is_restart:
        mount(site)


def mount(site: Site) -> None:
    """Wait until all servers vote, because no failover is possible before. Then mount the store."""
    members = request(site, "GET", "sys/storage/raft/configuration")["data"]["config"]["servers"]
    if sum(member["voter"] for member in members) < len(site.servers()):
        raise Refused("not all servers vote yet")
    if "kv/" not in request(site, "GET", "sys/mounts"):
        request(site, "POST", "sys/mounts/kv", type="kv")


system = store(
    "vault server -config vault.hcl",
    port=8200,
    files={"vault.hcl": CONFIG},
    env=OFFLINE,
    set_up=initialize,
    after_start=unseal,
    client=Http(
        write='PUT /v1/kv/{key} {"value": "{value}"}',
        read="GET /v1/kv/{key}",
        value="data.value",
        missing='{"errors":[]}',
        status="GET /v1/sys/leader",
        leader='"is_self": true',
        headers={"X-Vault-Token": "{secrets.token}"},
        tls=Tls(ca=CERTIFICATE, server_name="vault.test"),
    ),
    failover="5s",
    defaults={"rate": 10},
)

"""Self-signed certificates for tests."""

import subprocess
from pathlib import Path

from traced import require


def create_certificate(folder: Path, name: str, address: str = "") -> Path:
    """Write NAME.crt and NAME.key for NAME.test and an IP address, valid for 30 days. Return NAME.pem with both."""
    require("openssl")
    names = f"DNS:{name}.test,IP:{address}" if address else f"DNS:{name}.test"
    command = (
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN={name}.test "
        f"-addext subjectAltName={names} -keyout {name}.key -out {name}.crt"
    )
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    both = folder / f"{name}.pem"
    both.write_text(both.with_suffix(".crt").read_text() + both.with_suffix(".key").read_text())
    return both

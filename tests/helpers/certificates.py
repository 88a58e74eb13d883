"""Self-signed certificates for tests."""

import subprocess
from pathlib import Path

from traced import require


def create_certificate(folder: Path, name: str) -> Path:
    """Write NAME.crt and NAME.key for the host NAME.test, valid for 30 days. Return NAME.pem, which has both."""
    require("openssl")
    command = (
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN={name}.test "
        f"-addext subjectAltName=DNS:{name}.test -keyout {name}.key -out {name}.crt"
    )
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    both = folder / f"{name}.pem"
    both.write_text(both.with_suffix(".crt").read_text() + both.with_suffix(".key").read_text())
    return both

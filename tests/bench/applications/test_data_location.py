"""An application passes power failures only if they can reach some of its data."""

import sys
from pathlib import Path

import compose_files
import pytest
from traced import needs_tracer

from splitbrain import Fault

pytestmark = [needs_tracer, pytest.mark.slow]

FILES = {
    "server.py": Path(compose_files.__file__).with_name("located_server.py").read_text(),
    "request": 'exec 3<>/dev/tcp/$1/7000 && echo "$2" >&3 && read -r _ <&3',
    "tests/parallel_driver_write": 'for name in web db; do bash request $name "x $ID" && bash request $name x; done',
}


def service(folder: str) -> str:
    command = f"{sys.executable} -IS server.py 0.0.0.0 {folder} log yes /tmp"
    return f"{{build: ., command: {command}, expose: [7000], volumes: [/data]}}"


@pytest.mark.sample
@pytest.mark.parametrize(
    ("web", "db", "grade", "codes"),
    [
        ("/data", "/data", "valid", []),
        ("/tmp", "/data", "valid", ["data-outside-disk"]),
        ("/tmp", "/tmp", "inert", ["data-outside-disk"]),
    ],
)
def test_power_failures_need_data_in_a_volume(project: Path, web: str, db: str, grade: str, codes: list[str]) -> None:
    files = FILES | {"compose.yaml": f"services: {{web: {service(web)}, db: {service(db)}}}"}
    power = Fault(family="power", on="web1", at="1s", lasts="200ms", delay="20ms")
    record = compose_files.simulated(project, files, schedule=[power], time="3s", rate=8).record
    reported = filter(None, (record.reason_code, *(caveat.code for caveat in record.caveats)))
    assert (record.grade, [*reported]) == (grade, codes)

"""The names of the files in run directories and campaigns. This module imports nothing, so it loads quickly."""

from typing import Final

TEST: Final = "test.json"
PLAN: Final = "plan.json"
HISTORY: Final = "history.jsonl"
FAULTS: Final = "faults.jsonl"
EVENTS: Final = "messages.jsonl"
COMPRESSED_EVENTS: Final = f"{EVENTS}.gz"
CALLS: Final = "calls.gz"
SERVERS: Final = "servers.json"
RESULTS: Final = "results.json"
EXTENDED_DIR: Final = "extended"
SHRUNK_DIR: Final = "smallest"
SHRINKING: Final = "shrinking.json"
COST: Final = "cost.json"
OTHERS: Final = "others"
REPORT: Final = "report.html"

SITES: Final = "sites.json"

LATEST_CAMPAIGN: Final = "latest.campaign"

CAMPAIGN: Final = "campaign.json"
ROWS: Final = "results.jsonl"
RERUNS: Final = "repeats.jsonl"
FAILURE_DB: Final = "causes.json"
PAGE: Final = "index.html"
HELD: Final = "held"

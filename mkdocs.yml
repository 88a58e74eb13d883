site_name: Splitbrain
site_description: A linearizability checker and fault-injection test bench for distributed systems
site_dir: build/site
use_directory_urls: false
strict: true
exclude_docs: |
  *.py
  *.txt
  __pycache__/
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  font: false
  features: [navigation.sections, navigation.footer, content.code.copy, search.highlight]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}
nav:
  - index.md
  - install.md
  - Tutorials:
      - tutorial/stores.md
      - tutorial/nodes.md
      - tutorial/server.md
  - Run a campaign:
      - Campaigns: how-to/campaigns.md
      - CI: how-to/ci.md
      - Multiple machines: how-to/bundles.md
      - Model checking: how-to/explore.md
  - Inspect a violation:
      - Failures: how-to/failures.md
      - Liveness failures: how-to/liveness.md
      - Histories: how-to/check.md
      - Threads and tasks: how-to/threads.md
      - Transactions: how-to/transactions.md
      - Troubleshooting: how-to/troubleshooting.md
  - Plug in a system:
      - Key-value stores: how-to/own-store.md
      - Client libraries: how-to/client-library.md
      - Course labs: how-to/course-labs.md
      - Other servers: how-to/own-server.md
      - Leader-based protocols: how-to/leaders.md
      - Asyncio services: how-to/own-service.md
      - Applications: how-to/applications.md
      - Maelstrom programs: how-to/maelstrom.md
      - Databases: how-to/databases.md
      - Running clusters: how-to/your-cluster.md
      - Your own faults: how-to/own-faults.md
      - A store with a coordinator: how-to/coordinated-store.md
      - Workloads and models: how-to/workloads.md
  - Reference:
      - reference/commands.md
      - reference/campaigns.md
      - reference/faults.md
      - reference/walks.md
      - reference/disks.md
      - reference/workloads.md
      - reference/simulator.md
      - reference/limits.md
      - reference/compatibility.md
      - reference/reports.md
      - reference/external-traces.md
      - reference/results.md
      - reference/logs.md
      - reference/json.md
      - reference/models.md
      - reference/histories.md
      - reference/inference.md
      - reference/sql.md
      - reference/api.md
      - reference/nodes.md
      - reference/services.md
      - reference/knobs.md
      - reference/stores.md
      - reference/adapters.md
      - reference/applications.md
      - reference/clusters.md
  - Background:
      - explanation/concepts.md
      - explanation/coming-from.md
      - explanation/search.md
      - explanation/measured.md
      - explanation/findings.md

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
  - Test your system:
      - Key-value stores: how-to/own-store.md
      - Other servers: how-to/own-server.md
      - Asyncio services: how-to/own-service.md
      - Compose applications: how-to/applications.md
      - Maelstrom programs: how-to/maelstrom.md
      - Course labs: how-to/course-labs.md
      - Databases: how-to/databases.md
      - Running clusters: how-to/your-cluster.md
  - Search:
      - Campaigns: how-to/campaigns.md
      - CI: how-to/ci.md
      - Model checking: how-to/explore.md
      - Workloads and models: how-to/workloads.md
  - Debug:
      - Failures: how-to/failures.md
      - Troubleshooting: how-to/troubleshooting.md
  - Check:
      - Recorded histories: how-to/check.md
      - Transactions: how-to/transactions.md
      - Threads and tasks: how-to/threads.md
  - Reference:
      - reference/commands.md
      - reference/campaigns.md
      - reference/faults.md
      - reference/workloads.md
      - reference/limits.md
      - reference/compatibility.md
      - reference/results.md
      - reference/reports.md
      - reference/json.md
      - reference/models.md
      - reference/histories.md
      - reference/sql.md
      - reference/api.md
      - reference/stores.md
      - reference/adapters.md
      - reference/nodes.md
  - Background:
      - explanation/concepts.md
      - explanation/search.md
      - explanation/measured.md
      - explanation/coming-from.md

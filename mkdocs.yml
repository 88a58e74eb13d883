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
  - Tutorial:
      - tutorial/split-brain.md
      - tutorial/store.md
      - tutorial/fix.md
      - tutorial/campaign.md
  - How-to guides:
      - how-to/own-service.md
      - how-to/own-server.md
      - how-to/maelstrom.md
      - how-to/any-language.md
      - how-to/own-nodes.md
      - how-to/assertions.md
      - how-to/workloads.md
      - how-to/applications.md
      - how-to/databases.md
      - how-to/simulate-servers.md
      - how-to/debug-servers.md
      - how-to/aimed-search.md
      - how-to/your-cluster.md
      - how-to/remote.md
      - how-to/versions.md
      - how-to/test-suites.md
      - how-to/campaigns.md
      - how-to/exploring.md
      - how-to/check.md
      - how-to/transactions.md
      - how-to/statements.md
      - how-to/python.md
      - how-to/labs.md
      - how-to/troubleshooting.md
  - Reference:
      - reference/commands.md
      - reference/api.md
      - reference/adapters.md
      - reference/systems.md
      - reference/faults.md
      - reference/processes.md
      - reference/networks.md
      - reference/services.md
      - reference/nodes.md
      - reference/models.md
      - reference/anomalies.md
      - reference/beyond.md
      - reference/histories.md
      - reference/results.md
      - reference/report.md
      - reference/json.md
  - Explanation:
      - explanation/concepts.md
      - explanation/checking.md
      - explanation/coming-from.md
      - explanation/measured.md
      - explanation/findings.md

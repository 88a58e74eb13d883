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
      - tutorial/find.md
      - tutorial/fix.md
      - tutorial/campaign.md
  - How-to guides:
      - how-to/bundled.md
      - how-to/own-store.md
      - how-to/own-server.md
      - how-to/applications.md
      - how-to/own-service.md
      - how-to/maelstrom.md
      - how-to/databases.md
      - how-to/your-cluster.md
      - how-to/check.md
      - how-to/transactions.md
      - how-to/failures.md
      - how-to/campaigns.md
      - how-to/bundles.md
      - how-to/workloads.md
      - how-to/troubleshooting.md
  - Reference:
      - reference/commands.md
      - reference/api.md
      - reference/stores.md
      - reference/adapters.md
      - reference/faults.md
      - reference/limits.md
      - reference/models.md
      - reference/histories.md
      - reference/results.md
      - reference/external-traces.md
  - Explanation:
      - explanation/concepts.md
      - explanation/search.md
      - explanation/coming-from.md
      - explanation/measured.md
      - explanation/findings.md

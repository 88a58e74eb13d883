# The checks that are too slow for every change.
name: long
on:
  schedule:
    - cron: "17 3 * * 1" # on Mondays
  workflow_call: # by release.yml, for a tag
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.step == 'sweeps' && 120 || 60 }}
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11"]
        step: [sweeps, real_time, servers, containers, file_systems, conda, pythons, url, lowest, confined, wine]
        include:
          - {python: "3.14", step: url}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - uses: mamba-org/setup-micromamba@v3
        if: contains(fromJSON('["servers", "containers", "conda", "pythons", "lowest", "wine"]'), matrix.step)
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: bash .ci/long ${{ matrix.step }}

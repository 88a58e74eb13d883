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
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step: [power_failures, real_time, servers, containers, file_systems, conda, free_threading, url, zig, lowest, confined, wine]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
        if: contains(fromJSON('["servers", "containers", "conda", "free_threading", "lowest", "wine"]'), matrix.step)
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: bash .ci/long ${{ matrix.step }}
  sweeps:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: bash .ci/long sweeps
        env:
          SPLITBRAIN_TEST_PART: ${{ matrix.part }}/${{ strategy.job-total }}
  sanitize:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step: [threads, modules, tracer]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - name: Keep random addresses out of the sanitizers' shadow memory
        run: sudo sysctl vm.mmap_rnd_bits=28
      - run: bash .ci/install tshark libpython3.12-testsuite
      - run: pip install -e '.[test,databases]'
      - run: bash .ci/sanitize ${{ matrix.step }}

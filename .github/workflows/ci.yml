name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.step == 'slow' && 60 || 30 }}
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14"]
        step: [test, slow, real_time]
        include:
          - {python: "3.11", step: lint}
          - {python: "3.11", step: front_end}
          - {python: "3.11", step: workflows}
          - {python: "3.11", step: docs}
          - {python: "3.11", step: servers}
          - {python: "3.11", step: containers}
          - {python: "3.11", step: confined}
          - {python: "3.11", step: glibc}
          - {python: "3.11", step: packages}
          - {python: "3.14", step: packages}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - uses: mamba-org/setup-micromamba@v3
        if: contains(fromJSON('["servers", "containers", "glibc", "workflows"]'), matrix.step)
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: bash .ci/run ${{ matrix.step }}
  stock_ubuntu: # without the sysctl setting, so AppArmor refuses namespaces
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: pip install .
      - run: splitbrain new demo --kind store && cd demo && splitbrain run kvstore.py --operations 50 --seed 1
  arm64: # the smoke test of .ci/arm64, on real hardware
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - name: Let ordinary users make namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: pip install -e '.[test]'
      - run: bash .ci/install redis-server
      - run: bash .ci/arm64-guest/smoke
      - run: bash .ci/confined docker
      - run: pytest -ra -m "not long" tests/bench/runtimes/tracer/test_tracer.py tests/conformance/test_laws.py
  services:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        id: python
        with:
          python-version: ${{ matrix.python }}
      - name: Get the tests of this Python
        uses: actions/checkout@v6
        with:
          repository: python/cpython
          ref: v${{ steps.python.outputs.python-version }}
          path: cpython
          sparse-checkout: /Lib/test/
          sparse-checkout-cone-mode: false
      - run: PYTHONPATH="$PWD/cpython/Lib" bash .ci/services
  platforms:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: pip install . pytest pytest-timeout pytest-xdist
      - run: pytest -ra --noconftest -m "slow or not slow" tests/bench/cli/test_other_platforms.py tests/support/test_durations.py

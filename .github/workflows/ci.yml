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
        step: [test, slow, real_time, lint, front_end, workflows, docs, servers, containers, confined, glibc, packages]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        if: matrix.step == 'front_end'
        with:
          node-version-file: package.json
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
          python-version-file: .python-version
      - run: pip install .
      - run: splitbrain new demo --kind store && cd demo && splitbrain run kvstore.py --operations 50 --seed 1
  arm64: # the smoke test of .ci/arm64, on real hardware
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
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
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        id: python
        with:
          python-version-file: .python-version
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
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: pip install . pytest pytest-timeout pytest-xdist
      - run: python .ci/native.py
      - run: pytest -ra --noconftest -m "slow or not slow" tests/bench/cli/test_other_platforms.py tests/support/test_durations.py

name: check

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        targets: [test, test-engine, demo, lint lint-scripts, test FULL=1 IN=test/arch, vulncheck]
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make ${{ matrix.targets }}

  # The real kOps and API server, on emulated clouds. Namespaces need root, and git has to accept a clone of the runner's user.
  kops:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: |
          sudo git config --system safe.directory "$PWD"
          sudo --preserve-env env "PATH=$PATH" MUSTER_REQUIRE_ALL=1 make test-kops

name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        targets:
          - samples test
          - vulncheck
          - fuzz
          - test-engine
          - test-kops
          - test-binaries
          - test-e2e E2E=^default-
          - test-e2e E2E=^loaded-
          - test-e2e E2E=^none-
          - test-e2e E2E=^migrate-
          - test-e2e E2E=^then-
          - test-e2e E2E=^direct-.*-1
          - test-e2e E2E=^direct-.*-3
          - test-e2e E2E=^successor-
          - test-e2e E2E=^outage-
          - test-e2e E2E=^recover-
          - test-e2e E2E=^hybrid-
          - test-e2e E2E=^rollback-
          - test-e2e E2E=^terraform-
          - test-e2e E2E=^karpenter-
          - test-e2e E2E=^hetzner-
          - test-e2e E2E=^openstack-
          - test-e2e E2E=^node-
          - test-e2e E2E=^blockers-
          - test-e2e E2E=^killed-
          - test-e2e E2E=^floating-ips-
          - test-e2e E2E=^sweep-1
          - test-e2e E2E=^versus-kops-
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          packages: haproxy debian-archive-keyring podman crun
      # Namespaces need root. The clone belongs to the runner's user, which git has to accept.
      - run: |
          sudo git config --system safe.directory "$PWD"
          sudo --preserve-env env "PATH=$PATH" MUSTER_REQUIRE_ALL=1 make FULL=1 ${{ matrix.targets }}

name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.parts.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: parts
        shell: bash
        run: make --silent parts | jq -Rnr '"targets=\([inputs, "vulncheck", "fuzz"])"' >>"$GITHUB_OUTPUT"

  make:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        targets: ${{ fromJSON(needs.list.outputs.targets) }}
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

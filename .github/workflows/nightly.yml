name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  RESULTS: internal/migrate/show/tested/results.tsv

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.parts.outputs.targets }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          packages: haproxy debian-archive-keyring podman crun
      # Namespaces need root. The clone belongs to the runner's user, which git has to accept.
      - run: |
          export TEST_SEED=$((SRANDOM + 1))
          echo "TEST_SEED=$TEST_SEED"
          sudo git config --system safe.directory "$PWD"
          sudo --preserve-env env "PATH=$PATH" MUSTER_REQUIRE_ALL=1 make FULL=1 ${{ matrix.targets }}
      - name: Extract the job's rows of the results
        if: ${{ !cancelled() && (startsWith(matrix.targets, 'test-e2e') || startsWith(matrix.targets, 'matrix')) }}
        run: |
          sudo git diff --unified=0 "$RESULTS" | sed -n 's/^+\([a-z]\)/\1/p' >"row-${{ strategy.job-index }}.tsv"
      - if: ${{ !cancelled() && (startsWith(matrix.targets, 'test-e2e') || startsWith(matrix.targets, 'matrix')) }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: row-${{ strategy.job-index }}
          path: row-*.tsv

  # The workflow may not push, so a maintainer commits the table from this job's artifact.
  results:
    needs: make
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: row-*
          merge-multiple: true
      - run: |
          { head -n 1 "$RESULTS"; { cat row-*.tsv; tail -n +2 "$RESULTS"; } | awk -F '\t' '!seen[$1]++' | LC_ALL=C sort; } >results.tsv
          cat results.tsv
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: results
          path: results.tsv

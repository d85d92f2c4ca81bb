name: Set up
description: Installs Go, micromamba and the Debian packages that the make targets need.
inputs:
  packages:
    description: More Debian packages.
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: "1.27" # the newest patch, which kOps 1.37 needs
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
    - shell: bash
      env:
        PACKAGES: ${{ inputs.packages }}
      run: sudo .ci/install $PACKAGES

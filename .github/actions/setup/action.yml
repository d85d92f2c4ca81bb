name: Set up
description: Installs Go, micromamba and the Debian packages that the make targets need.
inputs:
  packages:
    description: More Debian packages.
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
        cache-dependency-path: "**/go.sum"
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      env:
        PACKAGES: ${{ inputs.packages }}
      run: sudo .ci/install $PACKAGES

# The files of a release. Run it through make dist, which sets the DIST_ variables and explains the two passes (mk/dist.mk).
#
# Nothing here reads the clock, and versions and times come from make: GoReleaser ignores the commit of a clone without a remote.
version: 2
project_name: muster
dist: dist
env: [CGO_ENABLED=0, GOFLAGS=-trimpath, GOWORK=off]
snapshot:
  version_template: "{{ .Env.DIST_VERSION }}"

builds:
  - id: muster
    main: ./cmd/muster
    binary: muster
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64]
    flags: [-buildvcs=false]
    mod_timestamp: &epoch "{{ .Env.SOURCE_DATE_EPOCH }}"
    ldflags:
      - &ldflags -s -w -X github.com/muster-dev/muster/internal/node/daemon.version=v{{ .Version }}
      - -X github.com/muster-dev/muster/internal/cli/release.checksums={{ .Env.DIST_CHECKSUMS }}
      - -X github.com/muster-dev/muster/internal/migrate/show/tested.commitEpoch={{ .Env.DIST_TAG_EPOCH }}
  - &node
    id: muster-agent
    main: ./cmd/muster-agent
    binary: muster-agent
    targets: [linux_amd64, linux_arm64]
    flags: [-buildvcs=false]
    mod_timestamp: *epoch
    ldflags: [*ldflags]
    hooks:
      # GoReleaser renames a bare binary only when it uploads it. With these copies dist/ is complete, and can serve as a mirror.
      post: cp '{{ .Path }}' '{{ dir (dir .Path) }}/{{ .Name }}-{{ .Os }}-{{ .Arch }}'
  - <<: *node
    id: muster-peer
    main: ./cmd/muster-peer
    binary: muster-peer

archives:
  - id: archives
    name_template: muster-{{ .Os }}-{{ .Arch }}
    wrap_in_directory: true
    allow_different_binary_count: true # the node binaries are for Linux only
    format_overrides: [{goos: windows, formats: [zip]}]
    builds_info: {owner: root, group: root}
    files:
      - {src: LICENSE, info: &archived {owner: root, group: root, mode: 0644, mtime: &mtime "{{ .Env.DIST_DATE }}"}}
      - {src: &pages "{README,CHANGELOG,SECURITY,ARCHITECTURE,CONTRIBUTING,RELEASING}.md", info: *archived}
      - {src: docs/*.*, info: *archived}
      - {src: docs/*/*.md, info: *archived}
      - {src: examples, info: *archived}
  - id: node-binaries
    ids: [muster-agent, muster-peer]
    formats: [binary]
    name_template: "{{ .Binary }}-{{ .Os }}-{{ .Arch }}"

nfpms:
  - &package
    id: muster
    package_name: muster
    ids: [muster]
    description: |
      Migrates kOps clusters off gossip DNS
      The operator's CLI: audits, plans, rehearsals and migrations.
    recommends: [muster-peer, muster-agent] # rehearsals run them
    formats: [deb, rpm]
    file_name_template: "{{ .PackageName }}_{{ .Version }}_{{ .Arch }}"
    section: admin
    maintainer: The Muster authors
    homepage: https://github.com/muster-dev/muster
    license: Apache-2.0
    mtime: *mtime
    rpm: {buildhost: localhost}
    contents:
      - {src: LICENSE, dst: /usr/share/doc/muster/copyright, file_info: &plain {mode: 0644}, packager: deb}
      - {src: LICENSE, dst: /usr/share/licenses/muster/LICENSE, file_info: *plain, type: license, packager: rpm}
      # The manual keeps the repository's layout, so that its links work.
      - {src: *pages, dst: /usr/share/doc/muster/, file_info: *plain}
      - {src: docs/*.*, dst: /usr/share/doc/muster/docs/, file_info: *plain}
      - {src: docs/guides/*.md, dst: /usr/share/doc/muster/docs/guides/, file_info: *plain}
      - {src: docs/reference/*.md, dst: /usr/share/doc/muster/docs/reference/, file_info: *plain}
      - {src: docs/daemons/*.md, dst: /usr/share/doc/muster/docs/daemons/, file_info: *plain}
      - {src: docs/findings/*.md, dst: /usr/share/doc/muster/docs/findings/, file_info: *plain}
      - {src: examples/*.yaml, dst: /usr/share/doc/muster/examples/, file_info: *plain}
      - {src: examples/agent/*.yaml, dst: /usr/share/doc/muster/examples/agent/, file_info: *plain}
      - {src: bin/_dist/manual/*.1, dst: /usr/share/man/man1/, file_info: *plain}
      - {src: bin/_dist/manual/muster.bash, dst: /usr/share/bash-completion/completions/muster, file_info: *plain}
      - {src: bin/_dist/manual/muster.zsh, dst: /usr/share/zsh/vendor-completions/_muster, file_info: *plain, packager: deb}
      - {src: bin/_dist/manual/muster.zsh, dst: /usr/share/zsh/site-functions/_muster, file_info: *plain, packager: rpm}
      - {src: bin/_dist/manual/muster.fish, dst: /usr/share/fish/vendor_completions.d/muster.fish, file_info: *plain}

  - <<: *package
    id: muster-agent
    package_name: muster-agent
    ids: [muster-agent]
    description: |
      Muster's node daemon without gossip
      Keeps the API servers reachable from a node: hosts block and local balancer.
    recommends: []
    contents:
      - {src: LICENSE, dst: /usr/share/doc/muster-agent/copyright, file_info: *plain, packager: deb}
      - {src: LICENSE, dst: /usr/share/licenses/muster-agent/LICENSE, file_info: *plain, type: license, packager: rpm}
      - {src: *pages, dst: /usr/share/doc/muster-agent/, file_info: *plain}
      - {src: docs/*.*, dst: /usr/share/doc/muster-agent/docs/, file_info: *plain}
      - {src: docs/guides/*.md, dst: /usr/share/doc/muster-agent/docs/guides/, file_info: *plain}
      - {src: docs/reference/*.md, dst: /usr/share/doc/muster-agent/docs/reference/, file_info: *plain}
      - {src: docs/daemons/*.md, dst: /usr/share/doc/muster-agent/docs/daemons/, file_info: *plain}
      - {src: docs/findings/*.md, dst: /usr/share/doc/muster-agent/docs/findings/, file_info: *plain}
      - {src: examples/agent/*.yaml, dst: /usr/share/doc/muster-agent/examples/agent/, file_info: *plain}
      # Where the first release had them. Without a mode, a link takes that of the file in the clone, which depends on the umask.
      - {src: docs/daemons/agent.md, dst: /usr/share/doc/muster-agent/agent.md, type: symlink, file_info: &link {mode: 0777}}
      - {src: docs/daemons/node.md, dst: /usr/share/doc/muster-agent/node.md, type: symlink, file_info: *link}
      - {src: agent/static.yaml, dst: /usr/share/doc/muster-agent/examples/static.yaml, type: symlink, file_info: *link}
      - {src: agent/zoned.yaml, dst: /usr/share/doc/muster-agent/examples/zoned.yaml, type: symlink, file_info: *link}
      - {src: agent/slice.yaml, dst: /usr/share/doc/muster-agent/examples/slice.yaml, type: symlink, file_info: *link}
      - {src: agent/enrolled.yaml, dst: /usr/share/doc/muster-agent/examples/enrolled.yaml, type: symlink, file_info: *link}
      - {src: packaging/grafana/muster-agent.json, dst: /usr/share/doc/muster-agent/grafana.json, file_info: *plain}
      - {src: bin/_dist/manual/muster-agent.8, dst: /usr/share/man/man8/muster-agent.8, file_info: *plain}
      - {src: packaging/systemd/muster-agent.service, dst: /usr/lib/systemd/system/muster-agent.service, file_info: *plain}
      # Its contents stay on removal: keys and the last good addresses.
      - &etc {dst: /etc/muster, type: dir, file_info: {mode: 0700}}
    scripts:
      postinstall: packaging/scripts/postinstall.sh
      preremove: packaging/scripts/preremove-muster-agent.sh
      postremove: packaging/scripts/postinstall.sh

  - <<: *package
    id: muster-peer
    package_name: muster-peer
    ids: [muster-peer]
    description: |
      Muster's node daemon with gossip, which can replace protokube
      For clusters that still gossip. After a migration nodes use muster-agent.
    recommends: []
    contents:
      - {src: LICENSE, dst: /usr/share/doc/muster-peer/copyright, file_info: *plain, packager: deb}
      - {src: LICENSE, dst: /usr/share/licenses/muster-peer/LICENSE, file_info: *plain, type: license, packager: rpm}
      - {src: bin/_dist/manual/muster-peer.8, dst: /usr/share/man/man8/muster-peer.8, file_info: *plain}
      - {src: packaging/systemd/muster-peer.service, dst: /usr/lib/systemd/system/muster-peer.service, file_info: *plain}
      - {src: packaging/systemd/muster-protokube.service, dst: /usr/lib/systemd/system/muster-protokube.service, file_info: *plain}
      - {src: packaging/systemd/muster-protokube.default, dst: /etc/default/muster-protokube, type: config|noreplace, file_info: *plain}
      # What muster-peer takeover writes to /etc, for those who build machine images.
      - src: packaging/systemd/protokube.service.d/muster.conf
        dst: /usr/share/doc/muster-peer/protokube.service.d/muster.conf
        file_info: *plain
      - *etc
    scripts:
      postinstall: packaging/scripts/postinstall.sh
      preremove: packaging/scripts/preremove-muster-peer.sh
      postremove: packaging/scripts/postinstall.sh

# This is the only step between the builds and the checksums that can run a command of ours, so it writes the images as well.
sboms:
  - artifacts: any
    cmd: dist # packaging/dist, which make puts on the PATH
    args: [finish, ., "{{ .Env.DIST_CHECKSUMS }}"]
    env:
      - DIST_VERSION={{ .Version }}
      - DIST_LICENSE={{ .Env.DIST_LICENSE }}
      - SOURCE_DATE_EPOCH={{ .Env.SOURCE_DATE_EPOCH }}
    documents: [muster.cdx.json, muster.oci.tar, muster-agent.oci.tar, muster-peer.oci.tar]

checksum:
  name_template: SHA256SUMS

changelog:
  disable: true
release:
  github: {owner: muster-dev, name: muster}
  prerelease: auto
  header: |
    [Changes](https://github.com/muster-dev/muster/blob/{{ .Tag }}/CHANGELOG.md) and
    [how to install](https://github.com/muster-dev/muster/blob/{{ .Tag }}/docs/guides/install.md).

# Releases. .goreleaser.yaml says which files a release has; the same commit and the same Go give the same bytes.

# GORELEASER may name a binary of your own.
GORELEASER ?= bin/tools/goreleaser/2.11.2
# The same as Registry in internal/cli/release.
REGISTRY := ghcr.io/muster-dev
# Where the files go, and a list of platforms to build instead of all.
DIST_DIR = dist
DIST_PLATFORMS =
DIST_WORK := bin/_dist

# The version is VERSION, or else the commit's tag, or else a snapshot. A tree with changes is never its tag.
DIST_TAG = $(filter-out %-dirty,$(shell git describe --tags --exact-match --match 'v[0-9]*' --dirty 2>/dev/null))
DIST_VERSION = $(patsubst v%,%,$(or $(VERSION),$(DIST_TAG),0.0.0-snapshot.g$(shell git rev-parse HEAD | cut -c 1-12)))
DIST_ENV = TZ=UTC DIST_VERSION=$(DIST_VERSION) DIST_LICENSE='$(CURDIR)/LICENSE' PATH='$(CURDIR)/$(DIST_WORK)':"$$PATH" \
  DIST_TAG_EPOCH=$(if $(DIST_TAG),$$(git log -1 --format=%ct)) \
  SOURCE_DATE_EPOCH=$$(git log -1 --format=%ct) DIST_DATE=$$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y-%m-%dT%H:%M:%SZ)

# $(call goreleaser,DIRECTORY,ARGUMENTS) runs GoReleaser, which has no flags for its directory and its platforms.
# It archives binaries in the order in which they are finished, so it builds one at a time.
goreleaser = sed -e 's|^dist: .*|dist: $1|' $(if $(DIST_PLATFORMS),-e 's|targets: .*|targets: [$(DIST_PLATFORMS)]|') .goreleaser.yaml \
  >$(DIST_WORK)/goreleaser.yaml && $(DIST_ENV) DIST_CHECKSUMS=$$(cat $(DIST_WORK)/checksums) \
  $(GORELEASER) $2 --config $(DIST_WORK)/goreleaser.yaml --clean --parallelism 1 --timeout 2h

# The first pass builds the node binaries. The second links their checksums into muster, and fails if they have changed.
dist packages: $(filter bin/tools/%,$(GORELEASER)) dist-tool
	rm -rf $(DIST_WORK)/manual && go run ./packaging/manual $(DIST_WORK)/manual
	@: >$(DIST_WORK)/checksums
	@$(call goreleaser,$(DIST_WORK)/nodes,build --snapshot --id muster-agent --id muster-peer)
	@$(DIST_ENV) $(DIST_WORK)/dist checksums $(DIST_WORK)/nodes >$(DIST_WORK)/checksums
	@$(call goreleaser,$(DIST_DIR),release --snapshot)

dist: ## build the archives, packages and images of a release into dist/

# The same for Linux on this machine's architecture.
packages: DIST_DIR = bin/packages
packages: DIST_PLATFORMS = linux_$(ARCH)

# make dist links the binaries for every platform.
cross: dist

# Publishes the tag that is checked out. It needs GITHUB_TOKEN, and skopeo logged in to the registry. The images go first, since a
# released muster refers to them.
release: release-check
	$(MAKE) dist
	for image in muster muster-agent muster-peer; do for tag in $(DIST_TAG) $(if $(findstring -,$(DIST_TAG)),,latest); do \
	  skopeo copy --all --preserve-digests oci-archive:dist/$$image.oci.tar docker://$(REGISTRY)/$$image:$$tag || exit 1; done; done
	@export GORELEASER_CURRENT_TAG=$(DIST_TAG) && $(call goreleaser,dist,release)

release-check: ## refuse a release unless the matrix and the release suite have passed on its product code
	@go run ./test/suite check
	@[ -n '$(DIST_TAG)' ] && [ '$(DIST_TAG)' = 'v$(DIST_VERSION)' ] && [ -z "$$(git status --porcelain)" ] || \
	  { echo 'make: a release is made from a tag such as v1.2.3; check it out without changes, and leave VERSION unset'; exit 2; }
	@[ -n "$$GITHUB_TOKEN" ] || { echo 'make: a release is uploaded to GitHub; set GITHUB_TOKEN'; exit 2; }
	@command -v skopeo >/dev/null || { echo 'make: images are pushed with skopeo; install it, and run skopeo login'; exit 2; }

# The image of a fleet's Job. FLEET_KOPS is kOps 1.36 for Linux on ARCH. It needs only Go.
FLEET_KOPS ?= bin/kops-1.36
fleet-image: dist-tool $(FLEET_KOPS)
	GOOS=linux GOARCH=$(ARCH) go build $(GOFLAGS_BUILD) -o $(DIST_WORK)/fleet/ ./cmd/muster
	@$(DIST_ENV) $(DIST_WORK)/dist fleet-image $(DIST_WORK)/fleet/muster $(FLEET_KOPS) bin/muster-fleet.oci.tar

dist-tool:
	go build -o $(DIST_WORK)/ ./packaging/dist

.PHONY: dist packages cross release release-check fleet-image dist-tool

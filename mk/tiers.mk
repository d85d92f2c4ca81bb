# The five tiers of tests, each named for what is real in it, and the benchmarks. A test is in a tier by its file's build tag.
# make tiers prints the text after #>.

# FULL=1 adds what CI has no time for. IN=FOLDERS and RUN=PATTERN select tests, and show their output. See go doc ./test/tier.
TIER = MUSTER_BIN=$(CURDIR)/bin go run ./test/tier -run '$(RUN)' $(if $(FULL),-full) $(if $(IN)$(RUN),-v)
FOLDERS = $(IN:%=./%)
# in is not empty if IN selects one of these folders; in-full, if FULL is set as well.
in = $(filter $1 all,$(or $(IN),all))
in-full = $(and $(FULL),$(call in,$1))
# FIGURES keeps the lines that tests print, and drops those in which go test -v names each test.
FIGURES := grep --line-buffered -vE '^=== |^ *--- PASS'
# KOPS_PATCH=DIRECTORY has another patch of kOps, in the layout of bin/. Tests then find kOps in a folder of links, where those files take
# the place of the pinned ones. LINKKOPS makes that folder, once the target's prerequisites are in bin/.
KOPSDIR := $(CURDIR)/bin$(if $(KOPS_PATCH),/_kops-patch)
LINKKOPS = $(if $(KOPS_PATCH),tools/link-kops bin '$(KOPS_PATCH)' $(KOPSDIR))
# Where tests find other projects' programs.
PROGRAMS = ETCD=$(CURDIR)/bin/etcd KUBE_APISERVER=$(CURDIR)/bin/kube-apiserver KUBE_CONTROLLER_MANAGER=$(CURDIR)/bin/kube-controller-manager \
  KOPS_BINARIES=$(KOPSDIR) KOPS_CHANNEL=$$(cd test/cluster/kops-1.36 && go list -m -f '{{.Dir}}' k8s.io/kops)/channels/stable \
  CHANNELS=$(CURDIR)/bin/e2e/kops-1.35/channels GORELEASER=$(if $(findstring /,$(GORELEASER)),$(abspath $(GORELEASER)),$(GORELEASER))
# One seed decides the order of tests, the cases of properties, and random faults, so that a commit always gets the same verdict.
export TEST_SEED ?= 1
export RAPID_SEED := $(TEST_SEED)
# How long the tests with random faults run.
export SOAKTIME ?= 30m
export WEEKTIME ?= 1h
export CHURNTIME ?= 10m
# This folder's tests are whole migrations. They need no tag, and take as long as all others without one together.
ENGINE := internal/migrate/executor/kopsexec

tiers: ## list the tiers of tests
	@awk -F ':.*#> ' '/^[a-z0-9-]+:.*#> /{printf "  make %-14s %s\n", $$1, $$2}' mk/tiers.mk
	@echo 'FULL=1 runs all of a tier, and make full-run all five. IN=FOLDER and RUN=PATTERN select tests.'

# Many tests wait, so more packages run at once than there are CPUs.
test: ## run the tests that need only Go
test: kops-sources #> each package, against fakes; needs only Go
	@$(LESSGC) $(TIER) -except 'the other four tiers (make tiers)' $(or $(FOLDERS),$$(go list -find ./... | grep -v '/$(ENGINE)$$')) \
	  -- -p $$(($$(nproc) + 2)) -timeout 40m -shuffle=$(TEST_SEED)
	$(if $(call in-full,test/arch),GOOS=linux GOARCH=arm64 go build -o /dev/null ./cmd/muster-agent)

# Only packages with concurrent code can have a data race. Cloud SDKs compile faster without optimization.
CONCURRENT := ^\s*(defer )?go |\.Go\(|"sync(/atomic|test)?"|"testing/synctest"|"net/http/httptest"|net\.Listen
RACEPACKAGES = $(filter-out ./$(ENGINE)/,$(sort $(patsubst %,./%,$(dir $(shell grep -rlE --include='*.go' '$(CONCURRENT)' $1)))))
RACE := CGO_ENABLED=1 go run ./test/tier
RACEFLAGS := -race -timeout 40m -shuffle=$(TEST_SEED) $(foreach p,github.com/aws/... github.com/Azure/... k8s.io/...,-gcflags='$p=-N -l')
test-engine: engine-migrations $(if $(RUN),,engine-race) #> whole migrations in virtual time, on fake clouds; the race detector
engine-migrations: kops-sources
	$(LESSGC) $(TIER) ./$(ENGINE) -- -timeout $(if $(FULL),4h,85m) -shuffle=$(TEST_SEED)
	$(if $(RUN),,$(LESSGC) $(TIER) -full ./internal/migrate/engine/roll -- -timeout 1h)
engine-race: kops-sources $(if $(FULL),moto)
	$(RACE) $(call RACEPACKAGES,$(if $(FULL),internal,$(addprefix internal/,node gossip migrate/engine))) -- $(RACEFLAGS)
	$(if $(FULL),$(RACE) -tag race_sample -- $(RACEFLAGS))

test-kops: build kubernetes kops samples $(if $(call in-full,test/terraform),opentofu) $(if $(call in-full,test/upgrade test/order test/cluster),bin/kops-1.37)
test-kops: $(if $(call in-full,test/cluster),$(CLIENTS) $(if $(if $(RUN),$(findstring UpgradePath,$(RUN)),all),old-kops opentofu))
test-kops: #> the real kOps, API server and OpenTofu on emulated clouds, with fake nodes (root)
	@$(LINKKOPS)
	$(PROGRAMS) $(TIER) -tag kops $(FOLDERS) -- -timeout 4h | $(FIGURES)

# One package at a time, since many of these tests measure time.
test-binaries: build $(if $(call in,test/lab test/protokube test/manual),samples) $(if $(FULL)$(call in,test/peers),kubernetes kops-programs)
test-binaries: #> Muster's binaries in labs, under systemd, among real protokubes and in packages (root)
	@$(LINKKOPS)
	$(if $(call in-full,packaging),$(MAKE) packages VERSION=1.2.3)
	$(if $(filter-out test/browser,$(or $(IN),all)),$(PROGRAMS) $(TIER) -tag binaries $(filter-out ./test/browser,$(FOLDERS)) -- -p 1 -timeout 4h | $(FIGURES))
	$(if $(call in-full,test/browser),cd test/browser && go test -count=1 -timeout 15m ./...)

# Nodes run the test binary, so it stays below bin/.
test-e2e: build moto e2e-programs #> real nodes on emulated clouds; E2E=PATTERN selects scenarios (root)
	@go test -c -vet=off -tags e2e -o bin/e2e/ ./test/e2e
	@$(LINKKOPS)
	@KOPS_BINARIES=$(KOPSDIR) go run ./test/suite $(SUITEFLAGS) scenarios $(call selected,.)

# With ROWS, the selected rows run even if they have passed. See go doc ./test/matrix.
matrix: build kubernetes kops bin/kops-1.37 moto opentofu | kops-sources
matrix: ## run the rows of the matrix that have not passed on this product code; ROWS=PATTERN selects rows (root)
	@go test -c -vet=off -tags kops,full,matrix -o bin/matrix/ ./test/cluster ./test/clouds
	@$(LINKKOPS)
	@$(PROGRAMS) go run ./test/suite $(if $(ROWS),matrix '$(ROWS)',-release matrix)

# One cluster runs at a time, since two would break the limits on latency. See go doc ./test/suite.
release-suite: ## run the scenarios of a release that have not passed on this product code (root)
	@$(MAKE) test-e2e SCHEDULES='inCI|forRelease' SUITEFLAGS=-release

commit-results: ## commit the results of both, and have README install that commit; PARTIAL=1 accepts passes from before a fix
	@go run ./test/suite commit $(if $(PARTIAL),partial)

bench: build $(if $(call in,test/bench),moto) $(if $(call in,test/cluster),moto kubernetes kops bin/muster-1bef375 bin/muster-a9bfe0d)
bench: $(if $(call in,test/peers),kubernetes kops-programs bin/optimized/protokube) #> the benchmarks of each figures.md (root, a quiet machine)
	@$(LINKKOPS)
	$(if $(filter-out test/e2e,$(or $(IN),all)),$(PROGRAMS) $(TIER) -full -v -tag bench $(filter-out ./test/e2e,$(FOLDERS)) -- -p 1 -parallel 3 -timeout 1h | $(FIGURES))
	$(if $(RUN),,$(if $(call in,test/e2e),$(MAKE) test-e2e SCHEDULES=inBench))

# A released muster, as the peer of a benchmark.
bin/muster-1bef375 bin/muster-a9bfe0d:
	source=$$(mktemp -d) && git archive $(@:bin/muster-%=%) | tar -x -C $$source && \
	  go -C $$source build $(GOFLAGS_BUILD) -o $(CURDIR)/$@ ./cmd/muster && rm -r $$source

full-run: ## run all five tiers in full, which takes many hours (root)
	$(MAKE) --keep-going FULL=1 ROWS=. samples test test-engine test-kops matrix test-binaries test-e2e

# The same run in parts, as one line of make's arguments each. The nightly workflow has a job for each.
parts: SCHEDULES = $(NIGHTLY)
parts:
	@printf '%s\n' 'samples test' test-engine test-kops 'matrix ROWS=.' 'previews test IN=test/previews' test-binaries $(foreach s,$(call selected,.),'test-e2e E2E=^$s')

.PHONY: tiers test test-engine engine-migrations engine-race test-kops test-binaries test-e2e matrix release-suite commit-results bench full-run parts

# The tests that make test leaves out. A test is in a tier by its file's build tag, or by its folder. make tiers prints the text after #>.

APISERVER := ETCD=$(CURDIR)/bin/etcd KUBE_APISERVER=$(CURDIR)/bin/kube-apiserver KUBE_CONTROLLER_MANAGER=$(CURDIR)/bin/kube-controller-manager
REALKOPS := $(APISERVER) KOPS=$(CURDIR)/bin/kops-1.36 \
  KOPS_CHANNEL=$$(cd test/cluster/kops-1.36 && go list -m -f '{{.Dir}}' k8s.io/kops)/channels/stable
# FIGURES keeps the lines that tests print, and drops those in which go test -v names each test.
FIGURES := grep --line-buffered -vE '^=== |^ *--- PASS'

# Muster's own code, against fakes.

test-unit: test

test-lab: build samples ## test whole clusters of local processes
	$(TIER) -tag lab -- -p 1 -timeout 30m

test-faults: build samples #> labs with injected faults, and a rollback from every step
	$(TIER) -tag faults -- -timeout 40m

test-broken: build samples kubernetes #> audit and rehearsal agree on twenty broken clusters (root)
	$(TIER) -tag broken -- -timeout 25m

test-migrations: kops-sources #> whole migrations in virtual time, with a fake kops and a fake AWS
	$(LESSGC) $(TIER) ./$(MIGRATIONS) -- -timeout 20m -shuffle=on -short

test-kills: #> a migration is killed at every point, then resumed or rolled back
	$(LESSGC) $(TIER) -tag kills -- -timeout 40m

test-clouds: kops-sources #> migrations on fakes of the clouds other than AWS
	$(LESSGC) $(TIER) -tag clouds -- -timeout 40m

# Only packages with concurrent code can have a data race. Cloud SDKs compile faster without optimization.
CONCURRENT := ^\s*(defer )?go |\.Go\(|"sync(/atomic|test)?"|"testing/synctest"|"net/http/httptest"|net\.Listen
RACEPACKAGES = $(filter-out ./$(MIGRATIONS)/,\
  $(sort $(patsubst %,./%,$(dir $(shell grep -rlE --include='*.go' '$(CONCURRENT)' internal)))))
RACE := -race -timeout 40m -shuffle=on -short $(foreach p,github.com/aws/... github.com/Azure/... k8s.io/...,-gcflags='$p=-N -l')
test-race: kops-sources ## test concurrent packages with the race detector
	CGO_ENABLED=1 $(TIER) $(RACEPACKAGES) -- $(RACE)
	CGO_ENABLED=1 $(TIER) -tag race_sample -- $(RACE)

test-browser: #> reports and muster web in Chromium
	cd test/browser && go test -count=1 -timeout 15m ./...

test-elsewhere: #> type-checks the binaries for macOS, Windows and arm64
	$(TIER) -tag elsewhere
	GOOS=linux GOARCH=arm64 go build -o /dev/null ./cmd/muster-agent

# An emulated AWS.

test-aws: build samples kops-sources ## test against an emulated AWS
	$(TIER) -tag aws -- -timeout 30m

test-aws-migrations: samples #> whole migrations on the emulated AWS, with a fake kops
	$(TIER) -tag aws_migrations -- -timeout 30m

# Real Kubernetes, kOps and OpenTofu, with fake nodes.

test-cluster: test-cluster-labs test-cluster-reconcile

test-cluster-labs: build kubernetes #> labs with real API servers and etcd (root)
	$(APISERVER) $(TIER) -tag cluster_labs -- -timeout 20m

test-cluster-reconcile: build kubernetes samples #> muster reconcile with a real API server and a fake kops (root)
	$(APISERVER) $(TIER) -tag cluster_reconcile -- -timeout 45m

test-fleet: build kubernetes samples #> labs migrate in waves, here and as a Job (root)
	$(APISERVER) $(TIER) -tag fleet -- -timeout 40m

test-kops: test-kops-136 test-kops-135 ## test migrations with the real kOps and fake nodes (root)

# Each migration adds a line to bin/migrations: NAME STEPS REPLACED PROBES FAILED ok|late|lost.
MIGRATE = rm -f bin/migrations; MIGRATIONS_FILE=$(CURDIR)/bin/migrations $(REALKOPS) $(TIER) -tag $1 -- -timeout 90m; \
  status=$$?; sort -s -r -k1,1 bin/migrations 2>/dev/null; exit $$status

test-kops-136: build kubernetes kops samples #> the real kOps 1.36 migrates sample clusters (root)
	@$(call MIGRATE,kops)

test-kops-135: build kubernetes kops samples #> the same where kOps 1.35 creates the cluster or rolls it back (root)
	@export KOPS_BEFORE=$(CURDIR)/bin/kops-1.35; $(call MIGRATE,kops135)

test-order: moto kops kops-sources #> the real kOps runs a plan's updates on the clusters of its own tests; RUN=/NAME (root)
	$(REALKOPS) KOPS_BEFORE=$(CURDIR)/bin/kops-1.35 $(TIER) -v -tag order -- -timeout 2h | $(FIGURES)

test-versus-kops: build kubernetes kops samples #> Muster stops wherever kops rolling-update stops; RUN=/FAULT (root)
	$(REALKOPS) $(TIER) -tag versus_kops -- -timeout 30m

test-refusals: kops bin/kops-1.37 #> Muster refuses the specs that kOps refuses; REFUSALS=missing asks about new ones only
	KOPS_BINARIES=$(CURDIR)/bin REFUSALS=$(REFUSALS) $(TIER) -v -tag refusals -- -timeout 90m | $(FIGURES)

test-terraform: build moto opentofu kops #> real OpenTofu applies each step, and wrong saved plans are refused (root)
	$(REALKOPS) $(TIER) -tag terraform -- -timeout 40m

test-manual: build kubernetes kops samples #> the manual's command lines that need a cluster, a lab or a node (root)
	$(REALKOPS) $(TIER) -tag manual -- -p 1 -timeout 40m

# Real nodes. They run the test binary, so it stays below bin/.

test-e2e: build moto e2e-programs ## migrate clusters of real nodes; E2E=PATTERN selects scenarios (root)
	@go test -c -vet=off -tags e2e -o bin/e2e/ ./test/e2e
	@cd test/e2e && E2E='$(E2E)' MUSTER_BIN=$(CURDIR)/bin $(CURDIR)/bin/e2e/e2e.test -test.v -test.run '^TestE2E$$'

# The node binaries.

test-systemd: build #> the units and their sandbox on a real systemd (root)
	$(TIER) -tag systemd -- -p 1 -timeout 20m

test-protokube: build samples kops-sources #> muster-peer in place of protokube, on every cloud (root)
	$(TIER) -tag protokube -- -parallel 8 -timeout 20m

test-addons: build kubernetes bin/e2e/kops-1.35/stable #> the same on a control-plane node of kOps 1.35 (root)
	$(APISERVER) CHANNELS=$(CURDIR)/bin/e2e/kops-1.35/channels $(TIER) -tag addons -- -timeout 20m

test-peers: build kubernetes bin/e2e/kops-1.35/stable bin/e2e/kops-1.36/stable #> muster-peer among the real protokube and dns-controller (root)
	$(TIER) -v -tag peers -- -parallel 32 -timeout 15m | $(FIGURES)

CHURNTIME ?= 10m
test-churn: build #> hosts files among sixty peers that come and go; CHURNTIME, CHURNSEED (root)
	CHURNTIME=$(CHURNTIME) $(TIER) -v -tag churn -- -timeout 1h | $(FIGURES)

test-address: build #> a floating IP has one owner through splits and hangs (root)
	$(TIER) -v -tag address -- -parallel 3 -timeout 15m | $(FIGURES)

test-failover: build #> what failing API servers cost a worker, beside HAProxy; ROWS (root, a quiet machine)
	$(TIER) -v -tag failover -- -timeout 1h | $(FIGURES)

test-soak: build #> nothing leaks under random faults; SOAKTIME, SOAKSEED (root)
	SOAKTIME=$(or $(SOAKTIME),30m) $(TIER) -v -tag soak -- -timeout 2h | $(FIGURES)

test-week: build #> thirteen nodes with random faults of their own; WEEKTIME, WEEKSEED (root)
	WEEKTIME=$(or $(WEEKTIME),1h) $(TIER) -v -tag week -- -timeout 2h | $(FIGURES)

# Benchmarks. docs/figures.md has their results.

bench: build #> gossip convergence, and CPU and memory per peer
	$(TIER) -v -tag bench ./test/bench -- -timeout 30m | $(FIGURES)

bench-aws: build moto #> describing and auditing 1,000 instances on the emulated AWS
	$(TIER) -v -tag bench_aws -- -timeout 20m | $(FIGURES)

bench-balancer: build #> the local balancer beside HAProxy; BASELINE (root, a quiet machine)
	$(TIER) -v -tag bench ./test/bench/balancer -- -timeout 15m | $(FIGURES)

bench-peers: build kubernetes bin/e2e/kops-1.35/stable bin/optimized/protokube #> muster-peer beside protokube; RUN=/10 or /50 (root)
	$(TIER) -v -tag bench ./test/peers -- -parallel 3 -timeout 30m | $(FIGURES)

bench-roll: build kubernetes kops samples #> replacing workers, beside kops rolling-update (root)
	$(REALKOPS) $(TIER) -v -tag bench ./$(MIGRATIONS) ./test/cluster -- -p 1 -timeout 30m | $(FIGURES)

.PHONY: $(shell grep -oE '^(test|bench)[a-z0-9-]*' mk/tiers.mk)

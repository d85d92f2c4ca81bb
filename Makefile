SHELL := /bin/bash -o pipefail
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help

# Binaries, tests and tools are all compiled the same way, so that what they share is compiled once.
export CGO_ENABLED := 0
export GOFLAGS := $(strip $(filter-out -trimpath,$(shell go env GOFLAGS)) -trimpath)

# Saves up to a third of the CPU time of the compiler, the linter and tests that only compute. Other tests measure the memory of what they start.
LESSGC := GOGC=400 GOMEMLIMIT=4GiB

# Without a VERSION, binaries report the commit that they were built from.
VERSION ?=
GOFLAGS_BUILD = -ldflags='-s -w$(if $(VERSION), -X github.com/muster-dev/muster/internal/node/daemon.version=v$(VERSION:v%=%))'

# GOLANGCI_LINT may name a binary of your own.
GOLANGCI_LINT ?= go run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
ACTIONLINT := go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
GOVULNCHECK := go run golang.org/x/vuln/cmd/govulncheck@v1.11.0
ARCH := $(shell go env GOARCH)
FUZZTIME ?= 20s

help: ## show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build muster, muster-peer and muster-agent into bin/
	$(LESSGC) go build $(GOFLAGS_BUILD) -o bin/ ./cmd/...

demo: ## run muster migrate on a simulated cluster
	@$(LESSGC) go build $(GOFLAGS_BUILD) -o bin/muster-demo ./demo
	@bin/muster-demo

picture: ## draw README's picture from the demo
	go test ./demo -run '^TestTheDemoInATerminal$$' -update

# With -trimpath, clones would share cached findings, and the linter would look for //nolint in the files of another clone.
lint: ## run gofmt and golangci-lint, which includes go vet
	@test -z "$$(gofmt -l cmd demo internal packaging test)" || { gofmt -l cmd demo internal packaging test; echo 'gofmt: run gofmt -w on these'; exit 1; }
	GOLANGCI_LINT_CACHE=$(CURDIR)/bin/_lint-cache $(LESSGC) $(GOLANGCI_LINT) run
	cd test/browser && go vet ./...

lint-scripts: ## run shellcheck, pyflakes3 and actionlint
	shellcheck .ci/run .ci/install tools/fuzz tools/link-kops $$(git ls-files '*.sh' ':!*/testdata/boothook-*') # those are as earlier releases wrote them
	pyflakes3 $$(git ls-files '*.py' ':!*/aging.py' ':!*/emulator.py' ':!*/etcdmanager.py') # those run appended to truths.py
	$(ACTIONLINT)

vulncheck: ## look for known vulnerabilities in what the binaries call
	$(GOVULNCHECK) ./cmd/...

fuzz: ## run each fuzzer for FUZZTIME (20s); FUZZDIRS selects folders
	@tools/fuzz $(FUZZTIME) $(or $(FUZZDIRS),internal)

clean: ## remove all that make built, other projects' binaries included
	rm -rf bin dist

include mk/*.mk

.PHONY: help build demo picture lint lint-scripts vulncheck fuzz clean

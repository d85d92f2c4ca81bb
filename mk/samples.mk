# The AWS emulator, and the sample clusters that kOps creates in it. Both targets succeed on a machine that cannot have moto:
# the tests that need it then skip, and say so.

MOTO := $(shell sed -n 's/^moto.*==//p' internal/testing/fixture/requirements.txt)
VENV := bin/_venv
# The same search as in fixture.Python.
has-moto-in = [ "$$($(1) -c 'from importlib.metadata import version; version("flask-cors"); print(version("moto"))' 2>/dev/null)" = $(MOTO) ]
HASMOTO := $(call has-moto-in,$(VENV)/bin/python3) || $(call has-moto-in,python3)

moto:
	@if $(HASMOTO); then exit; fi; \
	give_up() { rm -rf $(VENV); echo "make: $$1, so the tests that need an emulated AWS or sample clusters will skip"; exit 0; }; \
	command -v python3 >/dev/null || give_up 'python3 is not installed'; \
	mkdir -p bin; \
	python3 -m venv --clear $(VENV) >$(VENV).log 2>&1 || give_up 'python3 cannot create a venv (on Debian, install python3-venv)'; \
	$(VENV)/bin/python3 -m pip install --no-cache-dir --disable-pip-version-check --no-input --retries 1 \
	  --requirement internal/testing/fixture/requirements.txt >$(VENV).log 2>&1 || give_up 'pip cannot install moto (see $(VENV).log)'

# Without moto, kOps is not compiled in vain. Only on Linux does kOps trust the fake download sites, through SSL_CERT_FILE.
samples: moto ## generate the sample clusters with the real kOps, which is compiled the first time
	@if [ "$$(uname)" != Linux ]; then echo 'make: sample clusters can be generated only on Linux, so the tests that need them will skip'; \
	elif $(HASMOTO); then $(MAKE) --no-print-directory bin/samples; fi

SAMPLESOURCES := $(wildcard internal/testing/fixture/gensamples/*.go internal/testing/awstest/*.py) \
  internal/testing/fixture/cluster.go internal/testing/fixture/requirements.txt internal/testing/offline/site.go
GENSAMPLES = go run ./internal/testing/fixture/gensamples \
  -channel "$$(cd test/cluster/kops-1.36 && go list -m -f '{{.Dir}}' k8s.io/kops)/channels/stable"
bin/samples: $(SAMPLESOURCES) bin/kops-1.35 bin/kops-1.36 | kops-sources
	$(GENSAMPLES) -out $@

# The sample is in the repository, since the six old releases take an hour to compile.
aged-sample: build moto old-kops bin/kops-1.35 | kops-sources ## regenerate the aged sample with the old releases of kOps
	$(GENSAMPLES) -old-kops bin -out internal/testing/fixture/testdata/aged.json

# RUN is matched against the names of the files in test/previews/testdata. Only the clusters named direct need kOps 1.37.
previews: build kubernetes kops moto $(if $(RUN),$(if $(findstring direct,$(RUN)),bin/kops-1.37),bin/kops-1.37) | kops-sources
previews: ## record again what the real kOps prints for untouched clusters; RUN=PATTERN selects clusters (root)
	go build -o bin/ ./test/previews/recordpreviews
	@$(LINKKOPS)
	$(PROGRAMS) MUSTER_BIN=$(CURDIR)/bin go test -vet=off -count=1 -v -timeout 4h -tags kops,full,record -run '^TestRecord$$/($(RUN))' ./test/clouds ./test/order

.PHONY: moto samples aged-sample previews

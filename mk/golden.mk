# Tests compare Muster with the output that kOps's own tests expect. They read it from Go's module cache and never download.
# Only kOps itself is downloaded, not its dependencies; the go.sum next to each pin verifies it. Offline, those tests skip.
# The source of each pinned release is downloaded, except for those of make old-kops.
KOPSPINS := $(patsubst test/cluster/kops-%/go.mod,%,$(wildcard test/cluster/kops-*/go.mod))
kops-sources:
	@for minor in $(filter-out $(OLDKOPS),$(KOPSPINS)); do go -C test/cluster/kops-$$minor mod download k8s.io/kops || \
	  echo "make: cannot download the source of kOps $$minor, so the tests that read it will not run" >&2; done

.PHONY: kops-sources

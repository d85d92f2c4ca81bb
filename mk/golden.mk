# Tests compare Muster with the output that kOps's own tests expect. They read it from Go's module cache and never download.
# Only kOps itself is downloaded, not its dependencies; the go.sum next to each pin verifies it. Offline, those tests skip.
kops-sources:
	@for minor in 1.35 1.36; do go -C test/cluster/kops-$$minor mod download k8s.io/kops || \
	  echo "make: cannot download the source of kOps $$minor, so the tests that read it will not run" >&2; done

.PHONY: kops-sources

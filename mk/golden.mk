# Tests compare Muster with the output that kOps's own tests expect. They read it from Go's module cache and never download.
# Only kOps itself is downloaded, not its dependencies; the go.sum next to each pin verifies it.
kops-sources:
	@for minor in 1.35 1.36; do go -C test/cluster/kops-$$minor mod download k8s.io/kops || exit 1; done

.PHONY: kops-sources

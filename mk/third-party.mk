# Other projects' binaries that tests run. Each is pinned, and goes below bin/.

kubernetes: bin/kubelet bin/etcd ## put Kubernetes and etcd into bin/, for muster lab up --apiserver real

K8SVERSION = $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2}' test/cluster/kubernetes/go.mod)
# conda-forge's build of the pinned release saves a quarter of an hour. With CONDA=false, or without micromamba, it is compiled.
CONDA ?= micromamba
KUBERNETES := kube-apiserver kube-controller-manager kube-scheduler kube-proxy kube-log-runner kubelet
bin/kubelet: test/cluster/kubernetes/go.mod
	rm -rf bin/_conda
	if $(CONDA) create --quiet --yes --no-deps --prefix $(CURDIR)/bin/_conda --override-channels --channel conda-forge \
	  kubernetes-server=$(K8SVERSION:v%=%) kubernetes-node=$(K8SVERSION:v%=%); then cp $(KUBERNETES:%=bin/_conda/bin/%) bin/; \
	else cd $(<D) && go build -ldflags='-s -w -X k8s.io/component-base/version.gitVersion=$(K8SVERSION)' -o $(CURDIR)/bin/ tool; fi
	rm -rf bin/_conda

bin/etcd: test/cluster/etcd/go.mod
	cd $(<D) && go build -ldflags='-s -w' -o $(CURDIR)/$@ go.etcd.io/etcd/server/v3

TOFU := 1.11.5
TOFUAWS := 6.46.0
# OpenTofu and its AWS provider take 1.5 GB.
# The provider is in a filesystem mirror, whose name keeps go list out of it. To OpenTofu, hashicorp/aws is in its own registry.
AWSPROVIDER := bin/_terraform-providers/registry.opentofu.org/hashicorp/aws/$(TOFUAWS)
opentofu: $(AWSPROVIDER)

$(AWSPROVIDER):
	@command -v $(CONDA) >/dev/null || { echo 'make: OpenTofu is installed from conda-forge: install micromamba, or set CONDA to conda or mamba'; exit 1; }
	rm -rf bin/_tofu bin/_terraform-providers
	$(CONDA) create --quiet --yes --no-deps --prefix $(CURDIR)/bin/_tofu --override-channels --channel conda-forge \
	  opentofu=$(TOFU) terraform-provider-aws=$(TOFUAWS)
	rm -f bin/tofu && mv bin/_tofu/bin/tofu bin/
	mkdir -p $(@D) && mv bin/_tofu/plugins/registry.terraform.io/hashicorp/aws/$(TOFUAWS) $@
	rm -rf bin/_tofu

kops: bin/kops-1.35 bin/kops-1.36

# kOps waits for its cloud, so optimizing it would only make the build longer. Without the tags, which kOps's own build has,
# protokube and dns-controller cannot use weave gossip.
KOPSTAGS := -tags=peer_name_alternative,peer_name_hash
KOPSBUILD := go build $(KOPSTAGS) -gcflags='all=-N -l -dwarf=false' -gcflags=std= -ldflags='-s -w'
bin/kops-%: test/cluster/kops-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$@ k8s.io/kops/cmd/kops

# Its module needs a newer Go, which the go command downloads.
bin/kops-1.37: export GOTOOLCHAIN := auto

# What a release of kOps runs on nodes, and its channel.
bin/e2e/kops-%/stable: test/cluster/kops-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$(@D)/ $$(go list tool | grep -v /kops$$) && \
	  install -m 644 $$(go list -m -f '{{.Dir}}' k8s.io/kops)/channels/stable $(CURDIR)/$@

# protokube as a kOps release compiles it, for make bench-peers.
bin/optimized/protokube: test/cluster/kops-1.35/go.mod
	cd $(<D) && go build $(KOPSTAGS) -ldflags='-s -w' -o $(CURDIR)/$@ k8s.io/kops/protokube/cmd/protokube

# The nodes' operating system. Its name keeps go list out of it.
ROOTFS := systemd,systemd-sysv,dbus,cloud-init,python3-cffi-backend,curl,ca-certificates,iproute2,iptables,nftables,procps,kmod,logrotate,libapparmor1,netbase,busybox-static,containerd,runc,containernetworking-plugins
bin/e2e/_rootfs:
	@[ "$$(id -u)" = 0 ] || { echo 'make: real nodes need root'; exit 1; }
	@command -v debootstrap >/dev/null || { echo 'make: real nodes need the Debian package debootstrap'; exit 1; }
	rm -rf $@.partial && mkdir -p $(@D)
	unshare --mount debootstrap --variant=minbase --include=$(ROOTFS) bookworm $@.partial | tail -n 3
	rm $@.partial/etc/systemd/system/multi-user.target.wants/containerd.service $@.partial/var/cache/apt/archives/*.deb
	mv $@.partial $@

# The AWS CLI and kubectl, for the commands that Muster prints.
AWSCLI := 2.36.47
CLIENTS := bin/e2e/_clients/awscli-$(AWSCLI)-kubectl-$(K8SVERSION)
$(CLIENTS): | opentofu
	rm -rf bin/e2e/_clients
	$(CONDA) create --quiet --yes --prefix $(CURDIR)/bin/e2e/_clients --override-channels --channel conda-forge \
	  awscli=$(AWSCLI) kubernetes-client=$(K8SVERSION:v%=%)
	touch $@

# Only the terraform scenarios need micromamba, and two more gigabytes.
E2ETERRAFORM = $(if $(shell grep -o 'terraform-[a-z0-9-]*' test/e2e/main_test.go | grep -E -e '$(E2E)'),opentofu $(CLIENTS))

e2e-programs: $(E2ETERRAFORM) bin/e2e/_rootfs kubernetes bin/kops-1.35 bin/kops-1.36 bin/e2e/kops-1.35/stable bin/e2e/kops-1.36/stable
	go build -buildvcs=false -ldflags='-s -w' -o bin/e2e/ ./test/e2e/fake

.PHONY: kubernetes opentofu kops e2e-programs

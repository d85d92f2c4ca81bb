# Other projects' binaries that tests run. Each is pinned, and goes below bin/.

CONDA ?= micromamba
# $(call conda,DIRECTORY,PACKAGES) installs packages of conda-forge into a new directory.
conda = (command -v $(CONDA) >/dev/null || { echo 'make: $@ comes from conda-forge: install micromamba, or set CONDA to conda or mamba'; exit 2; }; \
  rm -rf $1; $(CONDA) create --quiet --yes --prefix '$(CURDIR)/$1' --override-channels --channel conda-forge $2 || { rm -rf $1; exit 1; })

# A package that is one binary, such as bin/tools/goreleaser/2.11.2.
bin/tools/%:
	@$(call conda,bin/_$(*D),--no-deps $(*D)=$(*F))
	install -D bin/_$(*D)/bin/$(*D) $@ && rm -rf bin/_$(*D)

kubernetes: bin/kubelet bin/etcd ## put Kubernetes and etcd into bin/, for muster lab up --apiserver real

K8SVERSION := v1.34.3
KUBERNETES := kube-apiserver kube-controller-manager kube-scheduler kube-proxy kube-log-runner kubelet
bin/kubelet: bin/_kubernetes-$(K8SVERSION)
	ln -f $(KUBERNETES:%=$</bin/%) bin/ && touch $@

bin/_kubernetes-v%:
	@$(call conda,$@,--no-deps --copy kubernetes-server=$* kubernetes-node=$*)

# The version that the pinned kOps 1.36 runs.
bin/etcd: bin/e2e/etcd-v3.6.12
	ln -f $< $@

TOFU := 1.11.5
TOFUAWS := 6.46.0
# OpenTofu and its AWS provider take 1.5 GB.
# The provider is in a filesystem mirror, whose name keeps go list out of it. To OpenTofu, hashicorp/aws is in its own registry.
AWSPROVIDER := bin/_terraform-providers/registry.opentofu.org/hashicorp/aws/$(TOFUAWS)
opentofu: $(AWSPROVIDER)

$(AWSPROVIDER):
	@$(call conda,bin/_tofu,--no-deps opentofu=$(TOFU) terraform-provider-aws=$(TOFUAWS))
	rm -rf bin/tofu bin/_terraform-providers && mv bin/_tofu/bin/tofu bin/
	mkdir -p $(@D) && mv bin/_tofu/plugins/registry.terraform.io/hashicorp/aws/$(TOFUAWS) $@
	rm -rf bin/_tofu

kops: bin/kops-1.35 bin/kops-1.36

# The releases on the upgrade path of a cluster of 2022. Its test also reads their source.
OLDKOPS := 1.25 1.26 1.27 1.28 1.32
old-kops: $(OLDKOPS:%=bin/kops-%)
	@for minor in $(OLDKOPS); do go -C test/cluster/kops-$$minor mod download k8s.io/kops || exit 1; done

# kOps waits for its cloud, so optimizing it would only make the build longer. Without the tags, which kOps's own build has,
# protokube and dns-controller cannot use weave gossip.
KOPSTAGS := -tags=peer_name_alternative,peer_name_hash
KOPSBUILD := $(LESSGC) go build $(KOPSTAGS) -gcflags='all=-N -l -dwarf=false' -gcflags=std= -ldflags='-s -w'
bin/kops-%: test/cluster/kops-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$@ k8s.io/kops/cmd/kops

# What a release of kOps runs on nodes, and its channel.
kops-programs: bin/e2e/kops-1.35/stable bin/e2e/kops-1.36/stable
bin/e2e/kops-%/stable: test/cluster/kops-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$(@D)/ $$(go list tool | grep -v /kops$$) && \
	  install -m 644 $$(go list -m -f '{{.Dir}}' k8s.io/kops)/channels/stable $(CURDIR)/$@

# Nodes of kOps 1.37 download it compressed.
bin/e2e/kops-1.37/nodeup.xz: bin/e2e/kops-1.37/stable
	xz -0 --keep --force $(@D)/nodeup && touch $@

# protokube as a kOps release compiles it, for the benchmark of test/peers.
bin/optimized/protokube: test/cluster/kops-1.35/go.mod
	cd $(<D) && go build $(KOPSTAGS) -ldflags='-s -w' -o $(CURDIR)/$@ k8s.io/kops/protokube/cmd/protokube

# What else runs on real nodes, as kOps asks for it. These modules require the same versions as kOps 1.35 where they can, and are compiled with its
# flags, so that most of their packages are in the build cache already.
bin/e2e/etcd-v%: test/cluster/etcd-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$@ tool

# The patches of kOps 1.36 ask for these versions. A cluster of kOps 1.35 keeps running 3.5.30, so that stands in for them.
ETCD35 := bin/e2e/etcd-v3.5.31 bin/e2e/etcd-v3.5.35
$(ETCD35): bin/e2e/etcd-v3.5.30
	ln -f $< $@

# The oldest Kubernetes that can be migrated, and what kOps runs with it.
OLDEST := bin/e2e/_kubernetes-1.31 bin/e2e/etcd-v3.5.30 $(ETCD35) bin/e2e/containerd-1.7/containerd
bin/e2e/_kubernetes-1.31: bin/_kubernetes-v1.31.4
	mkdir -p $@ && ln -f $(KUBERNETES:%=$</bin/%) $@/ && touch $@

bin/e2e/containerd-%/containerd: test/cluster/containerd-%/go.mod
	cd $(<D) && $(KOPSBUILD) -tags=no_btrfs,no_devmapper,no_zfs -o $(CURDIR)/$(@D)/ tool && touch $(CURDIR)/$@

bin/e2e/coredns: test/cluster/coredns/go.mod test/cluster/coredns/main.go
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$@ .

bin/e2e/cloud-controller-manager-%: test/cluster/cloud-controller-%/go.mod
	cd $(<D) && $(KOPSBUILD) -o $(CURDIR)/$@ tool

# Cilium's programs, the scripts of its image, and the sources that its agent compiles on each node. kOps passes the operator a flag that it
# has only with AWS's provider.
bin/e2e/_cilium/bpf: test/cluster/cilium/go.mod
	rm -rf $(@D)
	cd $(<D) && $(KOPSBUILD) -tags=ipam_provider_aws,ipam_provider_operator -o $(CURDIR)/$(@D)/ tool && \
	  cd $$(go list -m -f '{{.Dir}}' github.com/cilium/cilium) && cp -r --no-preserve=mode \
	  images/cilium/init-container.sh plugins/cilium-cni/install-plugin.sh plugins/cilium-cni/cni-uninstall.sh bpf $(CURDIR)/$(@D)/

bin/e2e/_clang:
	@$(call conda,$@,clang-19=19.1.7)

# The nodes' operating system. Its name keeps go list out of it.
ROOTFS := systemd,systemd-sysv,dbus,cloud-init,python3-cffi-backend,curl,ca-certificates,iproute2,iptables,nftables,procps,kmod,logrotate,libapparmor1,netbase,xz-utils,busybox-static,runc,containernetworking-plugins
bin/e2e/_rootfs:
	@[ "$$(id -u)" = 0 ] || { echo 'make: real nodes need root'; exit 1; }
	@command -v debootstrap >/dev/null || { echo 'make: real nodes need the Debian package debootstrap'; exit 1; }
	rm -rf $@.partial && mkdir -p $(@D)
	unshare --mount debootstrap --variant=minbase --include=$(ROOTFS) bookworm $@.partial | tail -n 3
	rm $@.partial/var/cache/apt/archives/*.deb
	mv $@.partial $@

# The AWS CLI and kubectl, for the commands that Muster prints.
AWSCLI := 2.36.47
CLIENTS := bin/e2e/_clients/awscli-$(AWSCLI)-kubectl-$(K8SVERSION)
$(CLIENTS):
	@$(call conda,$(@D),awscli=$(AWSCLI) kubernetes-client=$(K8SVERSION:v%=%))
	touch $@

# E2E selects scenarios by name, and SCHEDULES by the second field of their lines. Without either, CI's scenario is selected.
NIGHTLY := inCI|forRelease|atNight
SCHEDULES := $(if $(E2E),.*,$(if $(FULL),$(NIGHTLY),inCI))
# selected returns those of the selected scenarios whose lines match grep's arguments.
selected = $(shell grep -E '^[[:space:]][{]"[^"]+", ($(SCHEDULES)),' test/e2e/scenarios_test.go | grep $1 | cut -d '"' -f 2 | grep -E -e '$(E2E)')
E2EPROGRAMS = kops kops-programs bin/e2e/etcd-v3.6.11 bin/e2e/etcd-v3.6.12 $(if $(KOPS_PATCH),bin/e2e/etcd-v3.6.16) \
  bin/e2e/containerd-2.2/containerd bin/e2e/coredns bin/e2e/cloud-controller-manager-1.34 \
  $(if $(call selected,-w aged),bin/e2e/cloud-controller-manager-1.36) $(if $(call selected,Kubernetes131),$(OLDEST)) \
  $(if $(call selected,-vw light),bin/e2e/_cilium/bpf bin/e2e/_clang) $(if $(call selected,Terraform),opentofu) \
  $(if $(call selected,-E 'Terraform|Kubectl|AWSCLI'),$(CLIENTS)) \
  $(if $(call selected,-E 'Kops137|1\.37'),bin/kops-1.37) \
  $(if $(call selected,-F 1.37),bin/e2e/kops-1.37/nodeup.xz bin/e2e/etcd-v3.6.16 bin/e2e/containerd-2.3/containerd)

e2e-programs: bin/e2e/_rootfs bin/kubelet $(E2EPROGRAMS)
	go build -buildvcs=false -ldflags='-s -w' -o bin/e2e/ ./test/e2e/fake

.PHONY: kubernetes opentofu kops old-kops kops-programs e2e-programs

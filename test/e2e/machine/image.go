//go:build linux

package machine

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// Site is what an image has to know about the network in which it boots.
type Site struct {
	Resolver netip.Addr
	Metadata string // URL of the instance metadata service
	CA       []byte // PEM; the only certificate authority that machines trust
}

// CABundle is where Go and curl look for certificate authorities on Debian.
const CABundle = "/etc/ssl/certs/ca-certificates.crt"

// MetadataVariable returns the environment variable that points the AWS SDK at the site's metadata service.
func (s Site) MetadataVariable() string { return "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + s.Metadata }

// maskedUnits need hardware or a kernel of their own, or would only use CPU time.
const maskedUnits = `
	systemd-firstboot.service systemd-pstore.service systemd-binfmt.service systemd-random-seed.service systemd-modules-load.service
	console-getty.service getty-static.service cron.service e2scrub_reap.service nftables.service
	apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer
	proc-sys-fs-binfmt_misc.automount sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount
	sys-fs-fuse-connections.mount dev-hugepages.mount`

// WriteLayer writes into dir the files that turn a debootstrap of Debian into a cloud image for the site. It goes on top
// of that in [Config.Image].
func (s Site) WriteLayer(dir string) error {
	files := map[string]string{
		CABundle:           string(s.CA),
		"/etc/environment": s.MetadataVariable() + "\n",
		"/etc/resolv.conf": fmt.Sprintf("nameserver %s\n", s.Resolver),
		"/etc/hosts":       "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n",
		"/etc/machine-id":  "uninitialized\n",
		// nodeup refreshes the package lists; what it wants is installed.
		"/etc/apt/sources.list": "",

		"/etc/cloud/ds-identify.cfg": "policy: enabled\n",
		"/etc/cloud/cloud.cfg.d/90_site.cfg": `datasource_list: [Ec2]
datasource: {Ec2: {metadata_urls: ["` + s.Metadata + `"], strict_id: false}}
network: {config: disabled}
cloud_init_modules: [bootcmd, write-files, set_hostname, update_hostname, update_etc_hosts]
cloud_config_modules: [runcmd]
cloud_final_modules: [scripts-per-boot, scripts-user, final-message]
`,

		"/etc/systemd/system.conf.d/site.conf":   "[Manager]\nDefaultTimeoutStartSec=300\nDefaultEnvironment=" + s.MetadataVariable() + "\n",
		"/etc/systemd/journald.conf.d/site.conf": "[Journal]\nStorage=persistent\nReadKMsg=no\nAudit=\nCompress=no\n",
		// The machine's cgroup may have no controllers.
		"/etc/systemd/system/kubelet.service.d/site.conf": "[Service]\nExecStart=\nExecStart=/usr/local/bin/kubelet $DAEMON_ARGS --cgroups-per-qos=false --enforce-node-allocatable=\n",
		// On a first boot systemd would enable every unit that is installed, containerd among them.
		"/etc/systemd/system-preset/00-site.preset": "enable cloud-*\ndisable *\n",
	}
	var errs []error
	for name, content := range files {
		errs = append(errs, writeFile(filepath.Join(dir, name), content))
	}
	for unit := range strings.FieldsSeq(maskedUnits) {
		errs = append(errs, os.Symlink("/dev/null", filepath.Join(dir, "etc/systemd/system", unit)))
	}
	errs = append(errs, os.MkdirAll(filepath.Join(dir, "usr/lib/modules"), 0o755)) // kube-proxy mounts it
	return errors.Join(errs...)
}

package bootconfig_test

import (
	"fmt"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
)

func TestUserDataTellsWhatHappensToTheHostsFile(t *testing.T) {
	part := func(name, kind, content string) string {
		return fmt.Sprintf("--B\r\nContent-Disposition: attachment; filename=%q\r\nContent-Type: %s\r\n\r\n%s\r\n", name, kind, content)
	}
	nodeup := "Content-Type: multipart/mixed; boundary=B\r\n\r\n" + part("nodeup.sh", "text/x-shellscript",
		"#!/bin/bash\ncat > conf/kube_env.yaml << '__EOF'\nClusterName: a.k8s.local\nConfigBase: s3://b/a.k8s.local\nInstanceGroupName: nodes\nInstanceGroupRole: Node\n__EOF\n")
	managed := part("own", "text/cloud-config", "manage_etc_hosts: true")
	for _, tt := range []struct {
		parts     string
		hosts     cloudinit.Hosts
		preserves bool
	}{
		{"", cloudinit.Unknown, false},
		{managed, cloudinit.Rewritten, false},
		{managed + part("later", "text/cloud-config", "manage_etc_hosts: localhost"), cloudinit.Kept, false},
		{managed + part(cluster.HostsBoothook, "text/cloud-boothook", "#!/bin/sh\n"), cloudinit.Rewritten, true},
		{part(cluster.Boothook, "text/cloud-boothook", "#!/bin/sh\n"), cloudinit.Unknown, true},
	} {
		b, err := bootconfig.Parse([]byte(nodeup + tt.parts + "--B--\r\n"))
		if err != nil || b.Hosts != tt.hosts || b.PreservesHosts != tt.preserves {
			t.Errorf("%q: %+v, %v; want %q, preserved: %v", tt.parts, b, err, tt.hosts, tt.preserves)
		}
	}
}

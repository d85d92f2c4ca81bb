package audit

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/shell"
)

const oneEtcdMember = "etcdClusters: [{name: main, etcdMembers: [{name: a}]}]"

var (
	liveVolume  = cloud.EtcdVolume{ID: "vol-live", Name: "a.etcd-main." + name, Etcd: "main", Member: "a", Instance: "i-cp"}
	spareVolume = cloud.EtcdVolume{ID: "vol-spare", Name: "restore-test", Etcd: "main", Member: "a"}
)

// withVolumes returns a gossip cluster whose etcd has one member.
func withVolumes(t *testing.T, volumes ...cloud.EtcdVolume) change {
	return both(withRun(RunInspection{EtcdVolumes: append([]cloud.EtcdVolume{}, volumes...)}), withFields(t, oneEtcdMember))
}

func TestEachMemberOfEtcdNeedsOneAttachedVolume(t *testing.T) {
	at := func(v cloud.EtcdVolume, instance string) cloud.EtcdVolume { v.Instance = instance; return v }
	twin, stranger, removed := spareVolume, spareVolume, spareVolume
	twin.Name, stranger.Member, removed.Etcd = liveVolume.Name, "b", "cilium"
	const (
		untag     = "keep vol-live, and remove the tag from the rest: aws ec2 delete-tags --resources vol-spare --tags Key=k8s.io/etcd/main"
		uncertain = "for each other one: aws ec2 delete-tags --resources VOLUME --tags Key=k8s.io/etcd/main"
	)
	for what, tt := range map[string]struct {
		volumes []cloud.EtcdVolume
		ending  string
	}{
		"one":                       {[]cloud.EtcdVolume{liveVolume}, ""},
		"one of a removed etcd":     {[]cloud.EtcdVolume{liveVolume, removed}, ""},
		"a copy":                    {[]cloud.EtcdVolume{spareVolume, liveVolume}, "vol-spare (restore-test, detached), vol-live (a.etcd-main.atlas.k8s.local, attached to i-cp); " + untag},
		"a copy on a worker":        {[]cloud.EtcdVolume{liveVolume, at(spareVolume, "i-1")}, untag},
		"a copy with the same name": {[]cloud.EtcdVolume{twin, liveVolume}, untag + " Key=Name,Value=a.etcd-main.atlas.k8s.local"},
		"both detached":             {[]cloud.EtcdVolume{spareVolume, at(liveVolume, "")}, untag},
		"two detached twins":        {[]cloud.EtcdVolume{twin, at(liveVolume, "")}, uncertain},
		"the copy is in use":        {[]cloud.EtcdVolume{at(spareVolume, "i-cp"), at(liveVolume, "")}, uncertain},
		"both are in use":           {[]cloud.EtcdVolume{at(spareVolume, "i-cp"), liveVolume}, uncertain},
		"one of a removed member":   {[]cloud.EtcdVolume{liveVolume, stranger}, "remove its tag: aws ec2 delete-tags --resources vol-spare --tags Key=k8s.io/etcd/main"},
		"none":                      {nil, "aws ec2 describe-volumes --filters Name=tag:Name,Values=a.etcd-main.atlas.k8s.local"},
		"detached":                  {[]cloud.EtcdVolume{at(liveVolume, "")}, "has the fix for each"},
		"on a worker":               {[]cloud.EtcdVolume{at(liveVolume, "i-1")}, "has the fix for each"},
	} {
		got := outcome(withVolumes(t, tt.volumes...), cluster.None)
		if !strings.HasSuffix(got, tt.ending) || strings.HasPrefix(got, "blocker MU717") != (tt.ending != "") || strings.Contains(got, "\n") {
			t.Errorf("%s: got %q, want one blocker that ends in %q", what, got, tt.ending)
		}
	}
	wantOutcome(t, both(withVolumes(t, at(liveVolume, "")), func(in *Input) { in.Run = &Progress{} }), cluster.None, "")
}

func TestEtcdVolumesThatAreNotFoundOutsideAWSAreNotChecked(t *testing.T) {
	in := healthy()
	both(gossiping, withFields(t, oneEtcdMember))(&in)
	in.Spec.Cloud = cluster.GCE
	if got := strings.Join(CheckUpgrade(in, cluster.None).NotChecked, "\n"); !strings.Contains(got, "etcd volumes: Muster has found none of member a") {
		t.Errorf("not checked: %q", got)
	}
}

func TestTheLossOfEtcdsDataCannotBeAccepted(t *testing.T) {
	in := healthy()
	withVolumes(t, liveVolume, spareVolume)(&in)
	in.Inspection.Run.EtcdControl = []EtcdControl{{Etcd: "main"}}
	until := in.Now.Add(time.Hour)
	if got := Run(in, []Acceptance{{ID: "MU716", Until: until}, {ID: "MU717", Until: until}}).Blockers(); len(got) != 2 {
		t.Errorf("the blockers are %v, want MU716 and MU717", got)
	}
}

// commandOf returns the command that is printed on lines of its own below a finding, as a run shows it.
func commandOf(f Finding) string {
	_, lines, _ := shell.CutCommand(redact.Text(f.Next))
	return strings.Join(lines, " ")
}

func TestTheFixesOfControlFilesUseTheCLIOfTheStore(t *testing.T) {
	const endpoint = `aws --endpoint-url "$S3_ENDPOINT" s3`
	const blob = "--auth-mode login --account-name a --container-name b --name c/d"
	for url, want := range map[string][2]string{
		"s3://b/c/d":          {"echo '{}' | aws s3 cp - s3://b/c/d", "aws s3 rm s3://b/c/d"},
		"do://b/c/d":          {"echo '{}' | " + endpoint + " cp - s3://b/c/d", endpoint + " rm s3://b/c/d"},
		"gs://b/c/d":          {"echo '{}' | gcloud storage cp - gs://b/c/d", "gcloud storage rm gs://b/c/d"},
		"swift://b/c/d":       {"echo '{}' | swift upload --object-name c/d b -", "swift delete b c/d"},
		"azureblob://a/b/c/d": {"az storage blob upload " + blob + " --overwrite --data '{}'", "az storage blob delete " + blob},
		"file:///b/c/d":       {"mkdir -p /b/c && echo '{}' > /b/c/d", "rm /b/c/d"},
	} {
		got := CheckEtcdControl(healthy(), []EtcdControl{{Etcd: "main", MarkerURL: url, Restores: []string{url}}})
		if len(got) != 2 || commandOf(got[0]) != want[0] || commandOf(got[1]) != want[1] {
			t.Errorf("%s: got %q, want %q", url, Summaries(got, name), want)
		}
	}
}

package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http/httptest"
	"net/mail"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"go.yaml.in/yaml/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/testing/addresstest"
	"github.com/muster-dev/muster/internal/testing/iamtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// listSite is a site with one control-plane node and no load balancer. Machines run muster-agent with the arguments and the
// configuration that kOps rendered, or that the DaemonSet has. Only fetching it and systemd are left out.
type listSite struct {
	scene      *realScene
	dir        string
	vpc        addresstest.VPC
	machines   map[string]*machine // by instance; the booter's alone
	launched   int
	floatingIP atomic.Pointer[relay] // the API at the floating IP

	mu      sync.Mutex                // guards what follows
	samples map[string][]probe.Sample // through local balancers, by instance
	gaps    [][2]time.Time            // from the end of a control-plane node until the next has its address
}

// machine is what runs on an instance.
type machine struct {
	stops   []func()
	aws     string // URL of its metadata and EC2
	stopPod func() // nil while it runs none of the DaemonSet
	serves  bool   // at a floating IP
}

func (m *machine) end() {
	for _, stop := range slices.Backward(m.stops) {
		stop()
	}
}

func newListSite(s *realScene) *listSite {
	l := &listSite{scene: s, dir: s.TempDir(), machines: map[string]*machine{}, samples: map[string][]probe.Sample{}}
	l.vpc.Permit = l.assign
	s.Cleanup(func() {
		for _, m := range l.machines {
			m.end()
		}
	})
	return l
}

// Prepare implements [kopstest.Environment].
func (l *listSite) Prepare(ctx context.Context, seen *observe.Cluster) error {
	living := map[string]bool{}
	for _, g := range seen.Cloud.Groups {
		for _, i := range g.Living() {
			living[i.ID] = true
		}
	}
	// Workers first: the last probe of one that has ended would wait for the next control-plane node, which boots after this.
	for _, serves := range []bool{false, true} {
		for id, m := range l.machines {
			if !living[id] && m.serves == serves {
				m.end()
				delete(l.machines, id)
			}
		}
	}
	errs := []error{l.scene.site.Prepare(ctx, seen)}
	for _, g := range seen.Cloud.Groups {
		for _, i := range g.Living() {
			if m := l.machines[i.ID]; m != nil && g.Role == cluster.RoleControlPlane {
				errs = append(errs, l.runDaemonSet(ctx, m), l.deliver(m, i))
			}
		}
	}
	return errors.Join(errs...)
}

// Boot implements [kopstest.Environment].
func (l *listSite) Boot(ctx context.Context, g cloud.Group, i cloud.Instance) (err error) {
	m := &machine{}
	switch boot := kopstest.UserData(g, i); {
	case l.machines[i.ID] != nil:
		return nil
	case g.Role == cluster.RoleControlPlane:
		err = l.bootControlPlane(ctx, m, g, i)
	case boot != nil && len(boot.Servers) > 0:
		err = l.bootWorker(ctx, m, g, i)
	default:
		return l.scene.site.Boot(ctx, g, i)
	}
	if err != nil {
		l.scene.Logf("%s of %s has not booted yet: %v", i.ID, g.Name, err)
		m.end()
		return err
	}
	l.machines[i.ID] = m
	return nil
}

// agent runs muster-agent until the machine ends, or stop is called.
func (l *listSite) agent(m *machine, args ...string) (stop func(), err error) {
	cmd := exec.Command(filepath.Join(os.Getenv("MUSTER_BIN"), "muster-agent"), args...)
	cmd.Env, cmd.Stderr = addresstest.Environ(m.aws), l.scene.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })
	m.stops = append(m.stops, stop)
	return stop, nil
}

func shell(script string) error {
	if out, err := exec.Command("/bin/sh", "-ec", script).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// fileAsset returns a file of the node configuration that an instance was launched with; empty if there is none.
func fileAsset(config []byte, boot *cloud.BootConfig, path string) string {
	var c struct {
		Assets []struct{ Path, Content string } `yaml:"FileAssets"`
	}
	if sum := sha256.Sum256(config); base64.StdEncoding.EncodeToString(sum[:]) != boot.ConfigHash || yaml.Unmarshal(config, &c) != nil {
		return ""
	}
	for _, a := range c.Assets {
		if a.Path == path {
			return a.Content
		}
	}
	return ""
}

func (l *listSite) bootControlPlane(ctx context.Context, m *machine, g cloud.Group, i cloud.Instance) error {
	server := httptest.NewServer(l.vpc.Instance(i.ID, i.Addr.String()))
	m.aws = server.URL
	m.stops = append(m.stops, server.Close, func() { l.vpc.Delete(i.ID); shell("ip link delete eth0") })
	if err := shell(fmt.Sprintf("ip link add eth0 up type veth; ip address add %s/16 dev eth0", i.Addr)); err != nil {
		return err
	}
	config, err := l.scene.store.Get(ctx, store.Paths(l.scene.name).NodeConfig("control-plane", g.Name))
	if _, args, ok := strings.Cut(fileAsset(config.Data, kopstest.UserData(g, i), "/etc/muster/hold-address.sh"), `exec "$program"`); ok {
		_, err = l.agent(m, strings.Fields(args)...)
	}
	return err
}

func (l *listSite) runDaemonSet(ctx context.Context, m *machine) error {
	set, err := l.scene.kube.Client.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, "muster-address", metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		if m.stopPod != nil {
			m.stopPod()
		}
		return nil
	case err == nil && m.stopPod == nil:
		m.stopPod, err = l.agent(m, set.Spec.Template.Spec.Containers[0].Args...)
	}
	return err
}

// assign gives an address to an instance in the emulated AWS, if the control plane's role allows it.
func (l *listSite) assign(id, addr string) error {
	site, ctx := l.scene.site, l.scene.Context()
	out, err := site.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
	if err != nil || len(out.Reservations[0].Instances[0].NetworkInterfaces) == 0 {
		return errors.New("InvalidNetworkInterfaceID.NotFound")
	}
	const arn = "arn:aws:ec2:us-east-1:123456789012:"
	i := out.Reservations[0].Instances[0]
	device := i.NetworkInterfaces[0]
	request := iamtest.Call{Action: "ec2:AssignPrivateIpAddresses", Resource: arn + "network-interface/" + *device.NetworkInterfaceId,
		Context: map[string]string{"ec2:Subnet": arn + "subnet/" + *device.SubnetId}}
	for _, t := range i.Tags {
		request.Context["aws:ResourceTag/"+*t.Key] = *t.Value
	}
	site.mu.Lock()
	roles := site.seen.Cloud.Roles
	site.mu.Unlock()
	if !slices.ContainsFunc(roles, func(r cloud.Role) bool {
		return slices.Contains(r.Roles, cluster.RoleControlPlane) && kopstest.Authorize(roles, r.Name, request) == nil
	}) {
		return errors.New("UnauthorizedOperation")
	}
	_, err = site.ec2.AssignPrivateIpAddresses(ctx, &ec2.AssignPrivateIpAddressesInput{NetworkInterfaceId: device.NetworkInterfaceId, PrivateIpAddresses: []string{addr}})
	return err
}

// deliver leads connections to an address to the node that AWS has assigned it to, once it is on its interface.
func (l *listSite) deliver(m *machine, i cloud.Instance) error {
	if m.serves || len(i.FloatingIPs) == 0 {
		return nil
	}
	if shell(fmt.Sprintf("ip address show dev eth0 | grep -F %s/32", i.FloatingIPs[0])) != nil {
		return fmt.Errorf("%s is not on the interface of %s yet", i.FloatingIPs[0], i.ID)
	}
	for _, port := range []uint16{443, kops.ControllerPort} {
		r, err := startRelay(netip.AddrPortFrom(i.FloatingIPs[0], port))
		if err != nil {
			return err
		}
		r.send(netip.AddrPortFrom(i.Addr, port))
		m.stops = append(m.stops, func() { r.Close() })
		if port == 443 {
			l.floatingIP.Store(r)
		}
	}
	m.serves, m.stops = true, append(m.stops, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.gaps = append(l.gaps, [2]time.Time{time.Now()})
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.gaps) > 0 {
		l.gaps[len(l.gaps)-1][1] = time.Now()
	}
	return nil
}

// boothook returns what cloud-init runs first on a new instance of a group.
func (l *listSite) boothook(ctx context.Context, g cloud.Group) (string, error) {
	out, err := l.scene.site.ec2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: &g.Template.ID, Versions: []string{g.Template.Version}})
	if err != nil {
		return "", err
	}
	data, _ := base64.StdEncoding.DecodeString(*out.LaunchTemplateVersions[0].LaunchTemplateData.UserData)
	message, err := mail.ReadMessage(bytes.NewReader(data))
	if err != nil {
		return "", err
	}
	_, params, _ := mime.ParseMediaType(message.Header.Get("Content-Type"))
	for parts := multipart.NewReader(message.Body, params["boundary"]); ; {
		part, err := parts.NextPart()
		if err != nil {
			return "", fmt.Errorf("no boothook: %w", err)
		}
		if part.Header.Get("Content-Type") == "text/cloud-boothook" {
			script, err := io.ReadAll(part)
			return string(script), err
		}
	}
}

// bootWorker runs the boothook, asks for the configuration by name as nodeup does, and starts the agent; all in a
// directory that stands for the machine's files.
func (l *listSite) bootWorker(ctx context.Context, m *machine, g cloud.Group, i cloud.Instance) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	site, boot, dir := l.scene.site, kopstest.UserData(g, i), filepath.Join(l.dir, i.ID)
	hook, err := l.boothook(ctx, g)
	if err := errors.Join(err, os.MkdirAll(dir, 0o700), shell(strings.ReplaceAll(hook, "/etc/", dir+"/"))); err != nil {
		return err
	}
	config, err := bootstrap(ctx, boot.Servers[0], boot.TLSServerName, i.ID, site.roots(), lookUp(dir+"/hosts"))
	if err != nil {
		return err
	}
	l.launched++
	local := fmt.Sprintf("127.1.0.%d", l.launched)
	node := strings.NewReplacer("/run/muster", dir, "/var/lib/kubelet", dir, "127.0.0.1", local).Replace(fileAsset(config, boot, "/etc/muster/node.yaml")) +
		fmt.Sprintf("node: %s\nstateDir: %s/state\nhosts: {path: %[2]s/hosts}\nstatus: {listen: '%s:7948'}\n", i.ID, dir, local)
	if err := errors.Join(os.WriteFile(dir+"/node.yaml", []byte(node), 0o600), os.WriteFile(dir+"/ca.crt", []byte(boot.CA), 0o600), l.writeKubeconfig(dir, i.ID)); err != nil {
		return err
	}
	if _, err := l.agent(m, "--config", dir+"/node.yaml"); err != nil {
		return err
	}
	c := probe.Config{
		ServerName: "api.internal." + site.cluster, HostsFile: dir + "/hosts", Roots: site.roots(), Interval: 250 * time.Millisecond, Timeout: 30 * time.Second,
		Targets: []probe.Target{{Path: probe.LocalBalancer, Addr: netip.MustParseAddrPort(local + ":7443")}},
	}
	for err := c.Once(ctx, c.Targets[0]); err != nil; err = c.Once(ctx, c.Targets[0]) {
		if time.Sleep(100 * time.Millisecond); ctx.Err() != nil {
			return err
		}
	}
	l.watch(m, i.ID, c)
	return nil
}

// watch probes until the machine ends.
func (l *listSite) watch(m *machine, id string, c probe.Config) {
	ctx, stop := context.WithCancel(context.Background())
	var probing sync.WaitGroup
	probing.Go(func() {
		probe.Watch(ctx, c, func(s probe.Sample) error {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.samples[id] = append(l.samples[id], s)
			return nil
		})
	})
	m.stops = append(m.stops, probing.Wait, stop)
}

// reachedSince reports whether a worker has reached a control-plane node that came after a time.
func (l *listSite) reachedSince(id string, since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	back := l.gaps[len(l.gaps)-1][1]
	return back.After(since) && slices.ContainsFunc(l.samples[id], func(s probe.Sample) bool { return s.OK() && s.Began.After(back) })
}

// tally counts the workers' probes. Those that failed while there was no control plane to reach are away.
func (l *listSite) tally() (sent, away int, failed []string) {
	sent, _, failed = l.scene.site.probed()
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, samples := range l.samples {
		sent += len(samples)
		for _, s := range samples {
			switch {
			case s.OK():
			case slices.ContainsFunc(l.gaps, func(gap [2]time.Time) bool { return s.Began.Add(s.Took).After(gap[0]) && s.Began.Before(gap[1]) }):
				away++
			default:
				failed = append(failed, fmt.Sprint(id, " ", s.Began.Format(time.StampMilli), " ", s.Err))
			}
		}
	}
	return sent, away, failed
}

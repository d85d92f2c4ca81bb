//go:build linux

package aws

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path"
	"sync"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/muster-dev/muster/test/e2e/machine"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// resyncInterval covers changes that the emulator makes by itself.
const resyncInterval = 5 * time.Second

// bastionTag marks the instances that are left without a machine: kOps gives them nothing to run.
const bastionTag = "k8s.io/role/bastion"

// Instance is an EC2 instance that was launched.
type Instance struct {
	*vpc.Instance
	Zone, Type, IAMRole string
	AMI                 string
	Tags                map[string]string

	userData []byte
	eni      networkInterface

	mu        sync.Mutex
	volumes   VolumeTimes
	secondary []netip.Addr
}

// TemplateVersion returns the version of the launch template that the instance was launched from.
func (i *Instance) TemplateVersion() string { return i.Tags["aws:ec2launchtemplate:version"] }

// Instance returns the instance with an ID, or nil.
func (c *Cloud) Instance(id string) *Instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.instances[id]
}

// runInstances launches and terminates machines as the emulator's instances come and go.
func (c *Cloud) runInstances(ctx context.Context) error {
	var transitions sync.WaitGroup
	defer transitions.Wait()
	for {
		described, err := c.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{
			Filters: []types.Filter{{Name: new("instance-state-name"), Values: []string{"running"}}},
		})
		if err != nil {
			return err
		}
		running := map[string]bool{}
		for _, reservation := range described.Reservations {
			for _, record := range reservation.Instances {
				running[*record.InstanceId] = true
				if i := c.Instance(*record.InstanceId); i != nil {
					i.routeSecondaryAddresses(record)
					continue
				}
				if tagMap(record.Tags)[bastionTag] != "" {
					continue
				}
				if err := c.launch(ctx, record, &transitions); err != nil {
					return fmt.Errorf("launch %s: %w", *record.InstanceId, err)
				}
			}
		}
		for _, i := range c.Network.Instances() {
			if i.Running() && !running[i.ID] {
				c.Network.MarkTerminated(i)
				transitions.Go(func() { c.terminate(ctx, c.Instance(i.ID)) })
			}
		}
		select {
		case <-c.instancesChanged:
		case <-time.After(resyncInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Cloud) launch(ctx context.Context, record types.Instance, transitions *sync.WaitGroup) error {
	i := &Instance{Zone: *record.Placement.AvailabilityZone, Type: string(record.InstanceType), Tags: tagMap(record.Tags)}
	i.Instance = &vpc.Instance{ID: *record.InstanceId, Group: i.Tags["kops.k8s.io/instancegroup"], Role: vpc.Worker}
	if i.Tags["k8s.io/role/control-plane"] != "" {
		i.Role = vpc.ControlPlane
	}
	version := i.TemplateVersion()
	versions, err := c.ec2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: new(i.Tags["aws:ec2launchtemplate:id"]), Versions: []string{version},
	})
	if err != nil {
		return err
	}
	template := versions.LaunchTemplateVersions[0].LaunchTemplateData
	i.AMI = *template.ImageId
	if i.userData, err = base64.StdEncoding.DecodeString(*template.UserData); err != nil {
		return err
	}
	profile, err := c.iam.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{
		InstanceProfileName: new(path.Base(sdk.ToString(template.IamInstanceProfile.Name) + sdk.ToString(template.IamInstanceProfile.Arn))),
	})
	if err != nil {
		return err
	}
	i.IAMRole = *profile.InstanceProfile.Roles[0].RoleName
	if i.eni, err = c.describeInterface(ctx, record, template); err != nil {
		return err
	}
	mounts, err := c.volumeMounts(ctx, i.Zone)
	if err != nil {
		return err
	}

	addr, err := netip.ParseAddr(*record.PrivateIpAddress)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.instances[i.ID] = i
	err = c.Network.Add(i.Instance, machine.Config{Image: c.Images[i.AMI], Volumes: mounts, Addr: addr, SubnetBits: i.eni.subnet.Bits()})
	c.mu.Unlock()
	if err != nil {
		return err
	}
	wake(c.balancersChanged) // it may be a target
	c.Network.Log.Printf("launching %s (%s) of %s from launch template version %s", i.ID, addr, i.Group, version)
	delay := c.currentFaults().BootDelay
	if delay == 0 {
		return i.Start()
	}
	transitions.Go(func() {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
		if i.Running() {
			if err := i.Start(); err != nil {
				c.Network.Log.Print(err)
			}
		}
	})
	return nil
}

// terminate presses the power button, as EC2 does (EC2 User Guide, "What happens when you terminate an instance"). The
// guide does not say how long EC2 waits for the operating system; the machine's limit is this package's choice.
func (c *Cloud) terminate(ctx context.Context, i *Instance) {
	released := time.After(c.currentDelays().Release)
	if err := errors.Join(i.Stop(), c.Network.Delete(i.Instance)); err != nil {
		c.Network.Log.Printf("terminate %s: %v", i.ID, err)
	}
	select {
	case <-released:
		c.detachVolumes(i)
	case <-ctx.Done():
	}
}

// getConsoleOutput answers with cloud-init's output, which its units also send to the console. The kernel is the host's, and prints nothing.
func (c *Cloud) getConsoleOutput(w http.ResponseWriter, form url.Values) {
	var output []byte
	if i := c.Instance(form.Get("InstanceId")); i != nil {
		output, _ = os.ReadFile(i.Path("var/log/cloud-init-output.log")) // there is none before it boots
	}
	fmt.Fprintf(w, "<GetConsoleOutputResponse><output>%s</output></GetConsoleOutputResponse>", base64.StdEncoding.EncodeToString(output))
}

func tagMap(tags []types.Tag) map[string]string {
	m := map[string]string{}
	for _, tag := range tags {
		m[sdk.ToString(tag.Key)] = sdk.ToString(tag.Value)
	}
	return m
}

//go:build linux && kops && full

package order

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/trialtest"
	"github.com/muster-dev/muster/internal/trial"
)

// The package trial judges the manifests of all seeded clusters by kOps's rules. This test confirms those rules with kOps.
func TestKopsCreatesTheCopiesThatDifferMost(t *testing.T) {
	emulator := startEmulator(t)
	for i, original := range trialtest.MostDifferent(trialtest.Seeded(), 10) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Log(original)
			copied, err := trial.New(trial.Config{Original: original.Cluster, State: trialtest.State})
			must(t, err)

			a := emptyAccount(t, emulator, kops.MigrationRelease)
			a.cluster = copied.Name
			a.run(a.kops135, "create", "--filename", a.writeFile("trial.yaml", copied.Manifest))
			a.updateAsOperator(a.kops135)

			a.wantRoutesOut()
			a.wantAddressesAsAnnounced(copied.Quotas)

			if strings.HasPrefix(original.Traits["balancer"], "Network") {
				if refusal := a.checkPreviews(a.plan(0)); refusal != "" {
					t.Errorf("Muster refuses to migrate the copy: %s", refusal)
				}
			}
		})
	}
}

// wantRoutesOut checks that the instances of each group have a NAT gateway, or public addresses and an internet gateway.
func (a *account) wantRoutesOut() {
	groups, err := autoscaling.NewFromConfig(a.config).DescribeAutoScalingGroups(a.Context(), nil)
	must(a.T, err)
	if len(groups.AutoScalingGroups) == 0 {
		a.Fatal("kOps has created no Auto Scaling group")
	}

	client := ec2.NewFromConfig(a.config)
	for _, g := range groups.AutoScalingGroups {
		templates, err := client.DescribeLaunchTemplateVersions(a.Context(), &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateName: g.AutoScalingGroupName})
		must(a.T, err)
		isPublic := aws.ToBool(templates.LaunchTemplateVersions[0].LaunchTemplateData.NetworkInterfaces[0].AssociatePublicIpAddress)

		tables, err := client.DescribeRouteTables(a.Context(), &ec2.DescribeRouteTablesInput{
			Filters: []ec2types.Filter{{Name: new("association.subnet-id"), Values: []string{*g.VPCZoneIdentifier}}},
		})
		must(a.T, err)

		leadsOut := func(r ec2types.Route) bool {
			isDefault := aws.ToString(r.DestinationCidrBlock) == "0.0.0.0/0"
			return isDefault && (r.NatGatewayId != nil || isPublic && strings.HasPrefix(aws.ToString(r.GatewayId), "igw-"))
		}
		if len(tables.RouteTables) != 1 || !slices.ContainsFunc(tables.RouteTables[0].Routes, leadsOut) {
			a.Errorf("the instances of %s cannot reach the internet", *g.AutoScalingGroupName)
		}
	}
}

func (a *account) wantAddressesAsAnnounced(quotas []string) {
	described, err := ec2.NewFromConfig(a.config).DescribeAddresses(a.Context(), nil)
	must(a.T, err)

	n, text := len(described.Addresses), strings.Join(quotas, "\n")
	if n > 2 || strings.Contains(text, fmt.Sprint(n, " Elastic IP")) != (n > 0) {
		a.Errorf("the copy has %d Elastic IPs, and the output says: %s", n, text)
	}
}

// Without this rule, the scenario trial-1 would pass with a copy of any size.
func TestTheEmulatorHasAWSsQuotaOfAddresses(t *testing.T) {
	client := ec2.NewFromConfig(emptyAccount(t, startEmulator(t), kops.MigrationRelease).config)
	for range 5 {
		_, err := client.AllocateAddress(t.Context(), nil)
		must(t, err)
	}

	_, err := client.AllocateAddress(t.Context(), nil)
	if err == nil || !strings.Contains(err.Error(), "AddressLimitExceeded") {
		t.Errorf("the sixth address: got the error %v, want AddressLimitExceeded", err)
	}
}

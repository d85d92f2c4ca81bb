package aws

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	metrictypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// clientsTimeout bounds each search for a load balancer's clients, since an operator waits for it.
const clientsTimeout = 20 * time.Second

// ClassicConnections reads from CloudWatch how a Classic Load Balancer was used since a time. For a TCP listener, RequestCount counts
// connections as they are made, so only the estimate has those that stay open (User Guide, "CloudWatch metrics for your Classic Load Balancer").
func (o *Operator) ClassicConnections(ctx context.Context, name string, since time.Time) (c cloud.Connections, _ error) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	made, err := o.metricByMinute(ctx, name, "RequestCount", since)
	if err != nil {
		return c, err
	}
	for _, point := range made {
		c.Made += int(aws.ToFloat64(point.Sum))
	}
	open, err := o.metricByMinute(ctx, name, "EstimatedALBActiveConnectionCount", since)
	for _, point := range open {
		c.Open = max(c.Open, int(aws.ToFloat64(point.Maximum)))
	}
	return c, err
}

func (o *Operator) metricByMinute(ctx context.Context, balancer, metric string, since time.Time) ([]metrictypes.Datapoint, error) {
	out, err := callUnrecorded(ctx, getMetrics, balancer, o.cloudwatch.GetMetricStatistics, &cloudwatch.GetMetricStatisticsInput{
		Namespace: new("AWS/ELB"), MetricName: &metric, Dimensions: []metrictypes.Dimension{{Name: new("LoadBalancerName"), Value: &balancer}},
		StartTime: &since, EndTime: new(time.Now()), Period: new(int32(60)), Statistics: []metrictypes.Statistic{metrictypes.StatisticSum, metrictypes.StatisticMaximum},
	})
	if err != nil {
		return nil, err
	}
	return out.Datapoints, nil
}

// RecordsTo returns the names of the account's records in Route 53 that are an alias or a CNAME of a load balancer. With an error it
// returns those that it has found nevertheless.
func (o *Operator) RecordsTo(ctx context.Context, dnsName string) (names []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	for in := (&route53.ListHostedZonesInput{}); ; {
		out, err := callUnrecorded(ctx, listZones, "", o.route53.ListHostedZones, in)
		if err != nil {
			return names, err
		}
		for _, zone := range out.HostedZones {
			found, err := o.recordsOfZoneTo(ctx, zone.Id, dnsName)
			if names = sortedUnique(append(names, found...)); err != nil {
				return names, err
			}
		}
		if in.Marker = out.NextMarker; !out.IsTruncated {
			return names, nil
		}
	}
}

func (o *Operator) recordsOfZoneTo(ctx context.Context, zone *string, dnsName string) (names []string, _ error) {
	for in := (&route53.ListResourceRecordSetsInput{HostedZoneId: zone}); ; {
		out, err := callUnrecorded(ctx, listRecords, aws.ToString(zone), o.route53.ListResourceRecordSets, in)
		if err != nil {
			return names, err
		}
		for _, set := range out.ResourceRecordSets {
			if leadsTo(set, dnsName) {
				names = append(names, strings.TrimSuffix(aws.ToString(set.Name), "."))
			}
		}
		if !out.IsTruncated {
			return names, nil
		}
		in.StartRecordName, in.StartRecordType, in.StartRecordIdentifier = out.NextRecordName, out.NextRecordType, out.NextRecordIdentifier
	}
}

// leadsTo also accepts the prefix dualstack, which the console adds to the alias of a load balancer.
func leadsTo(set dnstypes.ResourceRecordSet, dnsName string) bool {
	is := func(target *string) bool {
		return strings.EqualFold(strings.TrimPrefix(strings.TrimSuffix(aws.ToString(target), "."), "dualstack."), dnsName)
	}
	return set.AliasTarget != nil && is(set.AliasTarget.DNSName) ||
		slices.ContainsFunc(set.ResourceRecords, func(r dnstypes.ResourceRecord) bool { return is(r.Value) })
}

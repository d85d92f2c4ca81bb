package aws

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	metrictypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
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

// RecordsTo returns the names of the account's records in Route 53 that are an alias or a CNAME of a load balancer, each with its TTL. Of
// several records with one name, the longest counts. With an error it returns those that it has found nevertheless.
func (o *Operator) RecordsTo(ctx context.Context, dnsName string) (map[string]time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()

	ttls := map[string]time.Duration{}
	err := forEachRecord(ctx, o.route53, func(set dnstypes.ResourceRecordSet) {
		if leadsTo(set, dnsName) {
			name := strings.TrimSuffix(aws.ToString(set.Name), ".")
			ttls[name] = max(ttls[name], ttlOf(set))
		}
	})

	return ttls, err
}

// aliasTTL is that of a load balancer's own records, which Route 53 uses for an alias (Route 53 Developer Guide, "Choosing between alias
// and non-alias records").
const aliasTTL = time.Minute

func ttlOf(set dnstypes.ResourceRecordSet) time.Duration {
	if set.AliasTarget != nil {
		return aliasTTL
	}

	return time.Duration(aws.ToInt64(set.TTL)) * time.Second
}

// leadsTo also accepts the prefix dualstack, which the console adds to the alias of a load balancer.
func leadsTo(set dnstypes.ResourceRecordSet, dnsName string) bool {
	is := func(target *string) bool {
		return strings.EqualFold(strings.TrimPrefix(strings.TrimSuffix(aws.ToString(target), "."), "dualstack."), dnsName)
	}
	return set.AliasTarget != nil && is(set.AliasTarget.DNSName) ||
		slices.ContainsFunc(set.ResourceRecords, func(r dnstypes.ResourceRecord) bool { return is(r.Value) })
}

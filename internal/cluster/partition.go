package cluster

import (
	"regexp"
	"strings"
)

// awsPartitions has AWS's partitions besides the commercial one, by the prefix of their regions' names
// (aws-sdk-go-v2, internal/endpoints/awsrulesfn/partitions.json).
var awsPartitions = map[string]string{
	"cn-": "aws-cn", "us-gov-": "aws-us-gov", "eusc-": "aws-eusc",
	"us-iso-": "aws-iso", "us-isob-": "aws-iso-b", "eu-isoe-": "aws-iso-e", "us-isof-": "aws-iso-f",
}

// AWSPartition returns the partition of an AWS region or zone, as ARNs have it. Like the SDK, it answers aws for any other text.
func AWSPartition(region string) string {
	for prefix, partition := range awsPartitions {
		if strings.HasPrefix(region, prefix) {
			return partition
		}
	}
	return "aws"
}

// AWSPartition returns the partition of the cluster's zones; empty if no subnet names one.
func (c *Cluster) AWSPartition() string {
	for _, s := range c.Subnets {
		if s.Zone != "" {
			return AWSPartition(s.Zone)
		}
	}
	return ""
}

// zoneName matches the region at the beginning of an AWS zone's name, which may be a local zone.
var zoneName = regexp.MustCompile(`^[a-z]{2,}(?:-[a-z]+)+-[0-9]+`)

// AWSRegion returns the region of the cluster's zones, as kOps does; empty if no subnet names one, or on another cloud.
func (c *Cluster) AWSRegion() string {
	for _, s := range c.Subnets {
		if r := zoneName.FindString(s.Zone); r != "" && c.Cloud == AWS {
			return r
		}
	}
	return ""
}

package aws

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
)

// forEachRecord visits the records of all the account's hosted zones. It sends one request at a time, since Route 53 allows an account only
// five in a second.
func forEachRecord(ctx context.Context, api route53API, visit func(dnstypes.ResourceRecordSet)) error {
	in := &route53.ListHostedZonesInput{}
	for {
		out, err := callUnrecorded(ctx, listZones, "", api.ListHostedZones, in)
		if err != nil {
			return err
		}

		for _, zone := range out.HostedZones {
			if err := forEachRecordOfZone(ctx, api, zone.Id, visit); err != nil {
				return err
			}
		}

		if !out.IsTruncated {
			return nil
		}
		in.Marker = out.NextMarker
	}
}

func forEachRecordOfZone(ctx context.Context, api route53API, zone *string, visit func(dnstypes.ResourceRecordSet)) error {
	in := &route53.ListResourceRecordSetsInput{HostedZoneId: zone}
	for {
		out, err := callUnrecorded(ctx, listRecords, aws.ToString(zone), api.ListResourceRecordSets, in)
		if err != nil {
			return err
		}

		for _, set := range out.ResourceRecordSets {
			visit(set)
		}

		if !out.IsTruncated {
			return nil
		}
		in.StartRecordName, in.StartRecordType, in.StartRecordIdentifier = out.NextRecordName, out.NextRecordType, out.NextRecordIdentifier
	}
}

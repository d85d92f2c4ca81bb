package cloudapi

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
)

// AWS calls AWS with the instance's role.
type AWS struct {
	identity    imds.InstanceIdentityDocument
	credentials *ec2rolecreds.Provider
}

// NewAWS asks the metadata service where it runs.
func NewAWS(ctx context.Context) (*AWS, error) {
	metadata := imds.New(imds.Options{})
	document, err := metadata.GetInstanceIdentityDocument(ctx, nil)
	if err != nil {
		return nil, err
	}
	return &AWS{document.InstanceIdentityDocument, ec2rolecreds.New(func(o *ec2rolecreds.Options) { o.Client = metadata })}, nil
}

// Self returns the caller's instance.
func (a *AWS) Self(context.Context) (Server, error) {
	return Server{ID: a.identity.InstanceID, Zone: a.identity.AvailabilityZone}, nil
}

// Server returns an instance.
func (a *AWS) Server(ctx context.Context, id string) (Server, error) {
	var answer struct {
		Addr string `xml:"reservationSet>item>instancesSet>item>privateIpAddress"`
	}
	err := a.ec2(ctx, "DescribeInstances", url.Values{"InstanceId.1": {id}}, &answer)
	return Server{ID: id, Addr: answer.Addr}, err
}

// Volumes returns all volumes.
func (a *AWS) Volumes(ctx context.Context) (all []Volume, err error) {
	var answer struct {
		Volumes []struct {
			ID       string `xml:"volumeId"`
			Zone     string `xml:"availabilityZone"`
			Instance string `xml:"attachmentSet>item>instanceId"`
			Status   string `xml:"attachmentSet>item>status"`
			Tags     []struct {
				Key   string `xml:"key"`
				Value string `xml:"value"`
			} `xml:"tagSet>item"`
		} `xml:"volumeSet>item"`
	}
	err = a.ec2(ctx, "DescribeVolumes", url.Values{}, &answer)
	for _, v := range answer.Volumes {
		tags := map[string]string{}
		for _, tag := range v.Tags {
			tags[tag.Key] = tag.Value
		}
		all = append(all, Volume{ID: v.ID, Zone: v.Zone, Server: v.Instance, Attaching: v.Status == "attaching", Tags: tags})
	}
	return all, err
}

// Attach attaches a volume to an instance.
func (a *AWS) Attach(ctx context.Context, volume, server string) error {
	return a.ec2(ctx, "AttachVolume", url.Values{"VolumeId": {volume}, "InstanceId": {server}, "Device": {"/dev/disk/by-id/" + volume}}, new(struct{}))
}

// ReadObject reads BUCKET/KEY.
func (a *AWS) ReadObject(ctx context.Context, path string) ([]byte, error) {
	return a.call(ctx, "s3", http.MethodGet, path, "")
}

// WriteObject writes JSON to BUCKET/KEY.
func (a *AWS) WriteObject(ctx context.Context, path, text string) error {
	_, err := a.call(ctx, "s3", http.MethodPut, path, text)
	return err
}

func (a *AWS) ec2(ctx context.Context, action string, form url.Values, answer any) error {
	form.Set("Action", action)
	form.Set("Version", "2016-11-15")
	data, err := a.call(ctx, "ec2", http.MethodPost, "", form.Encode())
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	return xml.Unmarshal(data, answer)
}

func (a *AWS) call(ctx context.Context, service, method, path, body string) ([]byte, error) {
	contentType := "application/x-www-form-urlencoded"
	if method == http.MethodPut {
		contentType = "application/json"
	}
	data, _, err := Request{
		Method: method, URL: fmt.Sprintf("https://%s.%s.amazonaws.com/%s", service, a.identity.Region, path),
		Header: http.Header{"Content-Type": {contentType}}, Body: body,
		sign: func(r *http.Request) error {
			credentials, err := a.credentials.Retrieve(r.Context())
			if err != nil {
				return err
			}
			return v4.NewSigner().SignHTTP(r.Context(), credentials, r, "UNSIGNED-PAYLOAD", service, a.identity.Region, time.Now())
		},
	}.Send(ctx)
	return data, err
}

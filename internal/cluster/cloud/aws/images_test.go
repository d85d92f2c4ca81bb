package aws_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestImagesTellsDeprecatedDisabledAndDeregisteredAMIsApart(t *testing.T) {
	api := &fakeAWS{answers: map[string][]answer{"DescribeImages": {{http.StatusOK, `<DescribeImagesResponse><imagesSet>
<item><imageId>ami-1</imageId><name>a</name><imageOwnerId>075585003325</imageOwnerId><description>A</description><architecture>arm64</architecture><imageState>available</imageState><isPublic>true</isPublic><deprecationTime>2999-01-01T00:00:00.000Z</deprecationTime></item>
<item><imageId>ami-2</imageId><name>b</name><imageState>available</imageState><isPublic>true</isPublic><deprecationTime>2024-10-18T12:00:00.000Z</deprecationTime></item>
<item><imageId>ami-3</imageId><name>c</name><imageState>disabled</imageState><isPublic>false</isPublic><deprecationTime>2024-10-18T12:00:00.000Z</deprecationTime></item>
</imagesSet></DescribeImagesResponse>`}}}}
	server := httptest.NewServer(api)
	defer server.Close()
	got, err := connect(t, server.URL).(cloud.ImageReader).Images(t.Context(), []string{"ami-1", "ami-2", "ami-3", "ami-4"})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]cloud.Image{
		"ami-1": {Name: "a", Description: "A", Owner: "075585003325", ARM: true},
		"ami-2": {Name: "b", Unlisted: true},
		"ami-3": {Name: "c", Unusable: "is in state disabled"},
		"ami-4": {Unusable: "does not exist in us-east-1, or is no longer shared with this account"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	// EC2 leaves deprecated AMIs out by default, and they would look deregistered.
	if len(api.asked) != 1 || api.asked[0].Get("IncludeDeprecated") != "true" {
		t.Errorf("calls %v; want one that includes deprecated AMIs", api.asked)
	}
}

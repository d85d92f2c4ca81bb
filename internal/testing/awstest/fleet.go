package awstest

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// LoadSamples loads samples side by side into the emulated AWS, which is at url, each as the cluster LABEL.k8s.local. A label
// has at most five characters, since names of target groups are made from it.
func LoadSamples(t testing.TB, url string, byLabel map[string]string) {
	t.Helper()
	for _, label := range slices.Sorted(maps.Keys(byLabel)) {
		load(t, url, rename(t, fixture.Sample(t, byLabel[label]), label))
	}
}

// rename returns a copy of a sample with another first label in the cluster's name.
func rename(t testing.TB, sample *fixture.Cluster, label string) *fixture.Cluster {
	t.Helper()
	old, _, _ := strings.Cut(sample.Name, ".")
	hash := func(text string) string {
		sum := sha256.Sum256([]byte(text))
		return base64.StdEncoding.EncodeToString(sum[:])
	}
	manifestHash := func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.TrimSpace(text)))) }
	renames := []string{old, label}
	for _, object := range sample.Store.Objects { // user-data has the hash of its node configuration, and the channel that of each add-on
		renamed := strings.ReplaceAll(object, old, label)
		renames = append(renames, hash(object), hash(renamed), manifestHash(object), manifestHash(renamed))
	}
	data, err := json.Marshal(sample)
	must(t, err)
	return convert[*fixture.Cluster](t, json.RawMessage(strings.NewReplacer(renames...).Replace(string(data))))
}

// Forget makes the emulator of the environment discard its cached answers, as any call does that changes something.
func Forget(t testing.TB) {
	t.Helper()
	cfg, err := config.LoadDefaultConfig(t.Context())
	must(t, err)
	_, err = ec2.NewFromConfig(cfg).DeleteKeyPair(t.Context(), &ec2.DeleteKeyPairInput{KeyName: new("none")})
	must(t, err)
}

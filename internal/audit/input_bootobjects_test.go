package audit

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBootObjectsAreWhatNodeupReads(t *testing.T) {
	for config, want := range map[string][]BootObject{
		"channels: [s3://b/c/addons/bootstrap-channel.yaml, https://example.com/own.yaml]":        {{URL: "s3://b/c/addons/bootstrap-channel.yaml"}},
		"{KeypairIDs: {kubernetes-ca: '69'}, etcdManifests: [s3://b/c/manifests/etcd/main.yaml]}": {{URL: "s3://b/c/manifests/etcd/main.yaml"}},
		`
APIServerConfig: {EncryptionConfigSecretHash: abc}
KeypairIDs: {kubernetes-ca: "69", etcd-clients-ca: "70"}
channelsManifest: s3://b/c/manifests/channels/kops-channels.yaml
configStore: {keypairs: s3://keys/c, secrets: s3://b/c/secrets}
etcdManifests: [s3://b/c/manifests/etcd/main-a.yaml]
staticManifests: [{key: kube-apiserver-healthcheck, path: manifests/static/kube-apiserver-healthcheck.yaml}]
`: {
			{URL: "s3://b/c/manifests/channels/kops-channels.yaml"},
			{URL: "s3://b/c/manifests/etcd/main-a.yaml"},
			{URL: "s3://b/c/addons/bootstrap-channel.yaml"},
			{URL: "s3://b/c/manifests/static/kube-apiserver-healthcheck.yaml"},
			{URL: "s3://keys/c/private/etcd-clients-ca/keyset.yaml"},
			{URL: "s3://keys/c/private/kubernetes-ca/keyset.yaml", LegacyURL: "s3://keys/c/private/ca/keyset.yaml"},
			{URL: "s3://b/c/secrets/encryptionconfig"},
		},
	} {
		got, err := BootObjects([]byte(config), "s3://b/c/")
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
}

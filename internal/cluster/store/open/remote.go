package open

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/azureblob"
	"github.com/muster-dev/muster/internal/cluster/store/gs"
	"github.com/muster-dev/muster/internal/cluster/store/guard"
	"github.com/muster-dev/muster/internal/cluster/store/s3"
	"github.com/muster-dev/muster/internal/cluster/store/swift"
)

// remote opens a store that is not on this machine.
func remote(ctx context.Context, scheme, rest string, c Config) (store.Store, error) {
	where := scheme + "://" + rest
	bucket, prefix, err := splitBucket(where, rest)
	if err != nil {
		return nil, err
	}
	switch scheme {
	case "s3", "do", "linode", "hos", "scw":
		return openS3(ctx, c, s3.Config{Scheme: scheme, Bucket: bucket, Prefix: prefix})
	case "gs":
		return gs.Open(ctx, gs.Config{Bucket: bucket, Prefix: prefix, Endpoint: emulatorURL(c.Getenv("STORAGE_EMULATOR_HOST"))})
	case "azureblob":
		// If the container's name were treated as an account, the user's token would go to whoever owns an account of
		// that name.
		if account := c.Getenv("AZURE_STORAGE_ACCOUNT"); account != "" && account != bucket {
			return nil, &store.Error{
				Where: where, What: "AZURE_STORAGE_ACCOUNT is set, so this URL has the format used before kOps 1.36, without an account",
				Next: "unset the variable, and write the URL as azureblob://" + account + "/" + rest,
			}
		}
		container, prefix, _ := strings.Cut(prefix, "/")
		if container == "" {
			return nil, &store.Error{Where: where, What: "names no container", Next: "write it as azureblob://account/container or azureblob://account/container/path, as kOps does since 1.36"}
		}
		return azureblob.Open(ctx, azureblob.Config{Account: bucket, Container: container, Prefix: prefix})
	case "swift":
		st, err := swift.Open(ctx, swift.Config{Container: bucket, Prefix: prefix, Login: openstack.FromEnv("", c.Getenv)})
		if err != nil {
			return nil, err
		}
		return guard.New(st, guard.Config{ListingsLag: true}), nil
	default:
		return nil, &store.Error{Where: where, What: fmt.Sprintf("scheme %q is not one that muster knows", scheme), Next: "use one of " + knownSchemes}
	}
}

// splitBucket splits what follows the scheme into bucket and prefix.
func splitBucket(where, rest string) (bucket, prefix string, err error) {
	bucket, prefix, _ = strings.Cut(strings.Trim(rest, "/"), "/")
	if strings.Contains(rest, "@") { // it may be a password
		where = where[:strings.Index(where, "://")] + "://..."
	}
	if u, err := url.Parse("//" + bucket); bucket == "" || err != nil || u.Host != bucket || u.User != nil || strings.ContainsAny(rest, "?#") {
		return "", "", &store.Error{Where: where, What: "names no bucket", Next: "write it as scheme://bucket, or scheme://bucket/path"}
	}
	if prefix != "" && store.CheckKey(prefix) != nil {
		return "", "", &store.Error{Where: where, What: fmt.Sprintf("the path %q cannot be used", prefix), Next: "write it as scheme://bucket/path, without dots and double slashes"}
	}
	return bucket, prefix, nil
}

// emulatorURL returns the URL of an emulator; Google's tools allow a bare host.
func emulatorURL(host string) string {
	if host == "" || strings.Contains(host, "://") {
		return host
	}
	return "http://" + host
}

func openS3(ctx context.Context, c Config, s s3.Config) (store.Store, error) {
	where := s.Scheme + "://" + s.Bucket
	s.Endpoint = c.Getenv("S3_ENDPOINT")
	if s.Endpoint == "" {
		if s.Scheme != "s3" {
			return nil, &store.Error{Where: where, What: "no S3 endpoint is set", Next: "set S3_ENDPOINT, S3_REGION, S3_ACCESS_KEY_ID and S3_SECRET_ACCESS_KEY, as for kOps"}
		}
		return openGuarded(ctx, c, s)
	}
	if !strings.Contains(s.Endpoint, "://") {
		s.Endpoint = "https://" + s.Endpoint
	}
	if u, err := url.Parse(s.Endpoint); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, &store.Error{Where: where, What: fmt.Sprintf("S3_ENDPOINT %q is not a URL", s.Endpoint), Next: "write it as https://host"}
	}
	s.Region = c.Getenv("S3_REGION")
	s.AccessKey, s.SecretKey = c.Getenv("S3_ACCESS_KEY_ID"), c.Getenv("S3_SECRET_ACCESS_KEY")
	if (s.AccessKey == "") != (s.SecretKey == "") {
		return nil, &store.Error{Where: where, What: "only one of S3_ACCESS_KEY_ID and S3_SECRET_ACCESS_KEY is set", Next: "set both, or neither to use the AWS credentials", Err: store.ErrDenied}
	}
	return openGuarded(ctx, c, s)
}

// openGuarded opens a bucket. It does not trust servers other than Amazon's to honour preconditions.
func openGuarded(ctx context.Context, c Config, s s3.Config) (store.Store, error) {
	st, err := s3.Open(ctx, s)
	if err != nil {
		return nil, err
	}
	if st.Endpoint() == "" {
		return st, nil
	}
	return guard.New(st, guard.Config{Notice: c.Notice}), nil
}

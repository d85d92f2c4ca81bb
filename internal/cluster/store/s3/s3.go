// Package s3 is a state store in a bucket of Amazon S3 or a compatible server.
//
// An object's version is its ETag; writes and deletes carry If-Match or If-None-Match. Amazon and most compatible servers
// honour them; package guard detects and handles the others. Each write has a unique identifier in the object's metadata,
// so that a write whose response was lost is recognised as our own.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/logging"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/store"
)

const (
	// writeID is the metadata key of a write's identifier.
	writeID = "muster-write"

	maxAttempts    = 6
	maxBackoff     = 5 * time.Second
	requestTimeout = time.Minute
	// openTimeout bounds finding the bucket's region.
	openTimeout = 15 * time.Second
	// fallbackRegion is the region whose endpoint is asked for a bucket's region.
	fallbackRegion = "us-east-1"
)

// Config identifies the bucket and how to reach it. Empty fields are resolved by the AWS SDK: environment, shared files,
// instance metadata.
type Config struct {
	// Bucket and Prefix are the base; the prefix may be empty.
	Bucket string
	Prefix string
	// Scheme is that of the store's URL. Empty means s3.
	Scheme string
	// Endpoint is the server's URL. Empty means Amazon, unless the SDK's own
	// AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL says otherwise.
	Endpoint string
	// Region is the bucket's region. Empty means that of the SDK's configuration, corrected by asking Amazon.
	Region string
	// AccessKey and SecretKey are static credentials. Empty means the SDK's credential chain.
	AccessKey string
	SecretKey string
}

// Store is a store in a bucket. Make one with [Open].
type Store struct {
	client   *s3.Client
	bucket   string
	prefix   string // empty, or ends in a slash
	url      string
	region   string
	endpoint string // empty when it is Amazon
	acl      types.ObjectCannedACL
	// regionAssumed is true if no region is configured. Amazon then finds only buckets of the commercial partition.
	regionAssumed bool
	// encrypts is set once the bucket has refused a write that did not ask for encryption.
	encrypts atomic.Bool
}

// Open finds credentials and, on Amazon, the bucket and its region.
func Open(ctx context.Context, c Config) (*Store, error) {
	s := &Store{bucket: c.Bucket, endpoint: c.Endpoint}
	c.Scheme = cmp.Or(c.Scheme, "s3")
	s.url = c.Scheme + "://" + c.Bucket
	if c.Prefix = strings.Trim(c.Prefix, "/"); c.Prefix != "" {
		s.prefix = c.Prefix + "/"
		s.url += "/" + c.Prefix
	}
	// As for kOps. In a bucket that accounts share, the owner cannot read what another account wrote without bucket-owner-full-control.
	s.acl = types.ObjectCannedACL(strings.TrimSpace(os.Getenv("KOPS_STATE_S3_ACL")))
	if known := s.acl.Values(); s.acl != "" && !slices.Contains(known, s.acl) {
		return nil, &store.Error{Where: s.url, What: fmt.Sprintf("KOPS_STATE_S3_ACL %.40q is not an S3 object ACL", s.acl), Next: "set bucket-owner-full-control, or unset it"}
	}
	cfg, err := s.loadConfig(ctx, c)
	if err != nil {
		return nil, &store.Error{Where: s.url, What: fmt.Sprintf("the AWS configuration cannot be used: %v", err), Next: "correct AWS_PROFILE or the files that it names", Err: err}
	}
	if _, err := cfg.Credentials.Retrieve(ctx); err != nil {
		return nil, s.errNoCredentials(err)
	}
	s.initClient(cfg)
	if s.endpoint == "" {
		if err := s.findRegion(ctx, cfg); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// loadConfig returns the SDK's configuration. A store without keys of its own shares the credentials of the command's other clients.
func (s *Store) loadConfig(ctx context.Context, c Config) (aws.Config, error) {
	options := []func(*config.LoadOptions) error{
		config.WithRetryer(func() aws.Retryer { return retryer() }),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(requestTimeout)),
		config.WithLogger(logging.Nop{}), // it would write to standard error; errors are returned
	}
	if c.Region != "" {
		options = append(options, config.WithRegion(c.Region))
	}
	if c.AccessKey != "" {
		options = append(options, config.WithCredentialsProvider(credentials.NewStaticCredentialsProvider(c.AccessKey, c.SecretKey, "")))
	}

	cfg, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return cfg, err
	}
	if cfg.Region == "" {
		cfg.Region, s.regionAssumed = fallbackRegion, true
	}

	if c.AccessKey == "" {
		err = awslogin.FromContext(ctx).Use(ctx, &cfg, "")
	}
	return cfg, err
}

func retryer() aws.Retryer {
	// Amazon answers a conditional write that races with another one with 409: neither done nor refused.
	return retry.AddWithErrorCodes(retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.MaxBackoff = maxAttempts, maxBackoff
	}), "ConditionalRequestConflict", "OperationAborted")
}

func (s *Store) initClient(cfg aws.Config) {
	s.region = cfg.Region
	s.client = s3.NewFromConfig(cfg, func(o *s3.Options) {
		if s.endpoint != "" {
			o.BaseEndpoint = aws.String(s.endpoint)
		}
		if o.BaseEndpoint == nil {
			return
		}
		s.endpoint = *o.BaseEndpoint
		o.UsePathStyle = true
		// Compatible servers reject checksums that they do not know.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
}

// findRegion asks Amazon for the bucket's region, which may differ from the configured one. If the response does not tell,
// the first read or write fails with it.
func (s *Store) findRegion(ctx context.Context, cfg aws.Config) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()

	head, err := s.client.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &s.bucket})
	region := ""
	switch {
	case err == nil:
		region = aws.ToString(head.BucketRegion)
	case httpStatusOf(err) == http.StatusNotFound:
		return s.errNoBucket(err)
	default:
		var response *awshttp.ResponseError
		if !errors.As(err, &response) {
			return s.classifyError(ctx, "open", "", err)
		}
		region = response.HTTPResponse().Header.Get("X-Amz-Bucket-Region")
	}
	if region != "" && region != s.region {
		cfg.Region = region
		s.initClient(cfg)
	}
	return nil
}

// Endpoint is the server's URL, or empty when it is Amazon.
func (s *Store) Endpoint() string { return s.endpoint }

// URL returns the state store's base URL as kOps spells it, without credentials.
func (s *Store) URL() string { return s.url }

// Get reads the object at key, with its ETag as the version. A missing one is [store.ErrNotFound].
func (s *Store) Get(ctx context.Context, key string) (store.Object, error) {
	if err := store.CheckKey(key); err != nil {
		return store.Object{}, err
	}
	out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: s.objectKey(key)})
	if err != nil {
		return store.Object{}, s.classifyError(ctx, "read", key, err)
	}
	defer out.Body.Close()
	data, err := store.ReadContent(out.Body)
	if err != nil {
		return store.Object{}, s.classifyError(ctx, "read", key, err)
	}
	return store.Object{Key: key, Data: data, Version: store.Version(aws.ToString(out.ETag)), Modified: aws.ToTime(out.LastModified)}, nil
}

// Put writes the object if its version is old and returns the new version; otherwise it returns [store.ErrConflict].
func (s *Store) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if err := store.CheckKey(key); err != nil {
		return "", err
	}
	id := rand.Text()
	in := &s3.PutObjectInput{
		Bucket: &s.bucket, Key: s.objectKey(key), Metadata: map[string]string{writeID: id}, ACL: s.acl,
	}
	switch old {
	case store.Any:
	case store.Absent:
		in.IfNoneMatch = aws.String("*")
	default:
		in.IfMatch = aws.String(string(old))
	}
	out, err := s.putObject(ctx, in, data)
	if err == nil {
		return store.Version(aws.ToString(out.ETag)), nil
	}
	err = s.classifyError(ctx, "write", key, err)
	var storeErr *store.Error // a missing bucket
	if old != store.Absent && old != store.Any && errors.Is(err, store.ErrNotFound) && !errors.As(err, &storeErr) {
		return "", fmt.Errorf("write %s: %w", store.Where(s, key), store.ErrConflict)
	}
	if errors.Is(err, store.ErrConflict) {
		if v, ok := s.findOwnWrite(ctx, key, id); ok {
			return v, nil
		}
	}
	return "", err
}

// putObject writes an object. kOps asks for AES256 unless it sees that the bucket encrypts by default
// (v1.36.2:util/pkg/vfs/s3fs.go:277), so a bucket's policy may require that. Here it is asked for only after a refusal: it would
// override a KMS key that these credentials may not see.
func (s *Store) putObject(ctx context.Context, in *s3.PutObjectInput, data []byte) (*s3.PutObjectOutput, error) {
	put := func(encrypt bool) (*s3.PutObjectOutput, error) {
		if in.Body = bytes.NewReader(data); encrypt {
			in.ServerSideEncryption = types.ServerSideEncryptionAes256
		}
		return s.client.PutObject(ctx, in)
	}
	encrypt := s.encrypts.Load()
	out, err := put(encrypt)
	if encrypt || httpStatusOf(err) != http.StatusForbidden {
		return out, err
	}
	if _, unseen := s.client.GetBucketEncryption(ctx, &s3.GetBucketEncryptionInput{Bucket: &s.bucket}); unseen == nil {
		return out, err
	}
	out, err = put(true)
	s.encrypts.Store(httpStatusOf(err) != http.StatusForbidden)
	return out, err
}

// findOwnWrite reports whether the current object is the result of this very write: the response to an earlier attempt was
// lost, and the precondition of the retry failed on our own object.
func (s *Store) findOwnWrite(ctx context.Context, key, id string) (store.Version, bool) {
	head, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.objectKey(key)})
	if err != nil || head.Metadata[writeID] != id {
		return "", false
	}
	return store.Version(aws.ToString(head.ETag)), true
}

// Delete removes the object if its version is old. S3 does not report whether it existed, so that is checked first.
func (s *Store) Delete(ctx context.Context, key string, old store.Version) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	if _, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.objectKey(key)}); err != nil {
		return s.classifyError(ctx, "delete", key, err)
	}
	in := &s3.DeleteObjectInput{Bucket: &s.bucket, Key: s.objectKey(key)}
	switch old {
	case store.Any:
	case store.Absent: // it exists
		return fmt.Errorf("delete %s: %w", store.Where(s, key), store.ErrConflict)
	default:
		in.IfMatch = aws.String(string(old))
	}
	if _, err := s.client.DeleteObject(ctx, in); err != nil {
		return s.classifyError(ctx, "delete", key, err)
	}
	return nil
}

// List returns the keys of all objects below prefix, at any depth, sorted.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, prefix, "")
}

// Names returns the names of the objects and common prefixes directly below prefix, sorted.
func (s *Store) Names(ctx context.Context, prefix string) ([]string, error) {
	keys, err := s.list(ctx, prefix, "/")
	return store.BaseNames(keys), err
}

// list returns the keys below prefix and, with a delimiter, the common prefixes.
func (s *Store) list(ctx context.Context, prefix, delimiter string) ([]string, error) {
	if err := store.CheckPrefix(prefix); err != nil {
		return nil, err
	}
	fullPrefix := s.prefix
	if prefix != "" {
		fullPrefix += prefix + "/"
	}
	in := &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: &fullPrefix}
	if delimiter != "" {
		in.Delimiter = &delimiter
	}
	var keys []string
	for pages := s3.NewListObjectsV2Paginator(s.client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, s.classifyError(ctx, "list", prefix, err)
		}
		for _, o := range page.Contents {
			// Some tools create empty objects as folders; they are not kOps's.
			if key := aws.ToString(o.Key); !strings.HasSuffix(key, "/") {
				keys = append(keys, strings.TrimPrefix(key, s.prefix))
			}
		}
		for _, p := range page.CommonPrefixes {
			keys = append(keys, strings.TrimPrefix(aws.ToString(p.Prefix), s.prefix))
		}
	}
	slices.Sort(keys)
	return keys, nil
}

func (s *Store) objectKey(key string) *string { return aws.String(s.prefix + key) }

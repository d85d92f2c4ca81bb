package cloud

import "context"

// ImageReader is a [Provider] that can describe machine images.
type ImageReader interface {
	// Images returns an entry for each ID, also for an image that does not exist.
	Images(ctx context.Context, ids []string) (map[string]Image, error)
}

// Image is a machine image.
type Image struct {
	Name, Description string
	Owner             string // the ID of an account
	ARM               bool
	// Unusable says why no instance can be launched from it, such as "is disabled"; empty if one can.
	Unusable string
	// Unlisted images can be launched, but only a search by ID finds them: on AWS, the public AMIs that are deprecated.
	Unlisted bool
}

// Package store is kOps's state store: objects under a base URL, written with a precondition on the version that was
// read, so that two writers cannot lose an update.
//
// [Store] is the contract of every driver; each driver is a subpackage, and package open lists them. [Paths] has the
// keys of kOps's and Muster's objects; [Read] reads a cluster.
//
// The package is not a file system: there are no directories to make or remove, and nothing is renamed. It decides
// nothing about clusters.
package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Version is an opaque identifier of an object's content: an ETag, a generation, a hash. Only equality is meaningful.
type Version string

// Preconditions of [Store.Put] and [Store.Delete] besides a version that was read.
const (
	// Absent: the object must not exist.
	Absent Version = ""
	// Any: no precondition. For objects with a single writer.
	Any Version = "*"
)

// MaxSize is the largest object that drivers read, in bytes. Those that Muster reads have a thousandth of that.
const MaxSize = 32 << 20

// Object is an object as read.
type Object struct {
	Key     string
	Data    []byte
	Version Version
	// Modified is when the object was last written, by the store's clock. It is zero in a file store, which nodes
	// cannot read and which is therefore only a copy.
	Modified time.Time
}

// Store holds objects by key: one that [CheckKey] accepts, relative to the store's base. Methods retry transient errors a
// few times, within ctx, and are safe for concurrent use. Their errors wrap one of the kinds below, or ctx's error.
type Store interface {
	// URL is the base in kOps's spelling, without credentials.
	URL() string
	// Get reads an object. A missing one is [ErrNotFound].
	Get(ctx context.Context, key string) (Object, error)
	// Put writes an object if the current version is old, and returns the new version. Otherwise it changes nothing and
	// returns [ErrConflict]. Readers never see a partial write.
	Put(ctx context.Context, key string, data []byte, old Version) (Version, error)
	// Delete removes an object if its current version is old. A missing object is [ErrNotFound].
	Delete(ctx context.Context, key string, old Version) error
	// List returns the keys of all objects below prefix (itself a key, or
	// empty), sorted.
	List(ctx context.Context, prefix string) ([]string, error)
	// Names returns the names directly below prefix, sorted: of objects and of common prefixes. It does not list what is
	// below those, so that it is cheap at the top of a store with years of backups.
	Names(ctx context.Context, prefix string) ([]string, error)
}

// BucketOpener is a [Store] that can open other buckets of its own service, with its own credentials.
type BucketOpener interface {
	// OpenBucket returns the store with a base URL. It returns [ErrUnsupported] for a URL of another service.
	OpenBucket(ctx context.Context, url string) (Store, error)
}

// The kinds of error that callers tell apart. Drivers wrap them.
var (
	ErrNotFound  = errors.New("not found")
	ErrConflict  = errors.New("changed since it was read")
	ErrDenied    = errors.New("denied")
	ErrTransient = errors.New("no answer")
	// ErrNoStore: the bucket, container or directory does not exist. It is not ErrNotFound, which callers take for a
	// missing cluster or run.
	ErrNoStore = errors.New("no such state store")
	// ErrUnsupported: the server does not implement the request, such as a precondition.
	ErrUnsupported = errors.New("not supported")
)

// Error is an error that the user can correct.
type Error struct {
	// Where is the URL of the store or object.
	Where string
	// What is wrong, as one line.
	What string
	// Next is what to do about it.
	Next string
	// Err is the kind or the cause, for errors.Is. May be nil.
	Err error
}

// Error returns "where: what; what to do" on one line.
func (f *Error) Error() string {
	line := f.Where + ": " + f.What + "; " + f.Next
	return strings.Join(strings.FieldsFunc(line, func(r rune) bool { return r == '\n' || r == '\r' }), " ")
}

// Unwrap returns the kind or the cause.
func (f *Error) Unwrap() error { return f.Err }

// CheckKey returns an error for an invalid key. Keys are UTF-8 text of at most 900 bytes without control characters or
// backslashes, in components separated by single slashes, none of them empty or beginning with a dot.
func CheckKey(key string) error {
	switch {
	case key == "":
		return errors.New("key is empty")
	case len(key) > 900:
		return fmt.Errorf("key %.40q... has %d bytes, over the limit of 900", key, len(key))
	case !utf8.ValidString(key) || strings.ContainsFunc(key, func(r rune) bool { return unicode.IsControl(r) || r == '\\' }):
		return fmt.Errorf("key %q has characters that some state stores do not allow", key)
	}
	for part := range strings.SplitSeq(key, "/") {
		if part == "" || part[0] == '.' {
			return fmt.Errorf("key %q has the part %q; parts must not be empty or begin with a dot", key, part)
		}
	}
	return nil
}

// CheckPrefix returns an error unless prefix, as passed to List and Names, is empty or a valid object key.
func CheckPrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	return CheckKey(prefix)
}

// Where names an object of a store in messages.
func Where(s Store, key string) string {
	return strings.TrimSuffix(s.URL(), "/") + "/" + key
}

// ErrTooLarge is what [ReadContent] returns for more than [MaxSize] bytes.
var ErrTooLarge = fmt.Errorf("larger than %d bytes; not a state store's object", MaxSize)

// ReadContent reads an object's content for a driver.
func ReadContent(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if len(data) > MaxSize {
		return nil, ErrTooLarge
	}
	return data, err
}

// BaseNames replaces each key or common prefix by its last element, and returns them sorted and without duplicates.
func BaseNames(keys []string) []string {
	for i, key := range keys {
		key = strings.TrimSuffix(key, "/")
		keys[i] = key[strings.LastIndex(key, "/")+1:]
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

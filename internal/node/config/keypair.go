package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"

	"github.com/muster-dev/muster/internal/disk/kubeconfig"
)

// ReadKeyPair reads a client certificate from PEM files, or from a kubeconfig given as both paths. Errors begin with a
// path.
func ReadKeyPair(certificate, key string) (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(certificate, key)
	if err != nil && certificate == key {
		if present, other := kubeconfig.Read(certificate); other == nil {
			pair, err = present.Certificate()
		}
	}
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("%s: %w", failed.Path, failed.Err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certificate, err)
	}
	return &pair, nil
}

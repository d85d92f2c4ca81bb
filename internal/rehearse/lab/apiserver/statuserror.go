package apiserver

import (
	"errors"
	"net/http"
)

// StatusError is a response other than 200.
type StatusError struct {
	Code    int
	Message string
}

func (e *StatusError) Error() string { return e.Message }

// IsNotFound reports whether an API server answered that an object does not exist.
func IsNotFound(err error) bool {
	status := (*StatusError)(nil)
	return errors.As(err, &status) && status.Code == http.StatusNotFound
}

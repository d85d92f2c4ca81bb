package aws

import (
	"sync"
	"time"
)

// sharedReads lets many waits poll one resource with the requests of one. Its zero value is ready for use.
type sharedReads[T any] struct {
	mu     sync.Mutex // is held during a request
	latest map[string]sharedRead[T]
}

type sharedRead[T any] struct {
	value T
	began time.Time
}

// since returns the result of a read that has begun after some time, and makes one if there is none.
func (s *sharedReads[T]) since(t time.Time, resource string, read func() (T, error)) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if last := s.latest[resource]; last.began.After(t) {
		return last.value, nil
	}

	began := time.Now()
	value, err := read()
	if err != nil {
		return value, err
	}

	if s.latest == nil {
		s.latest = map[string]sharedRead[T]{}
	}
	s.latest[resource] = sharedRead[T]{value, began}

	return value, nil
}

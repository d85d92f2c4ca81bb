package stream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
)

// TLS record types, from RFC 8446 section 5.1.
const (
	recordAlert     = 21
	recordHandshake = 22
)

const (
	recordHeader = 5
	// maxHello bounds a ClientHello: the largest record that TLS allows.
	maxHello = recordHeader + 1<<14
	// usualHello is room for most hellos.
	usualHello = 2 << 10
)

// hellos are pooled: they would be most of the garbage that many short connections make.
var hellos = sync.Pool{New: func() any { return new([usualHello]byte) }}

// Opening is what a client sent before it was joined to a server.
//
// A TLS client speaks first, and its ClientHello commits it to nothing, so it
// may be sent to several servers until one answers. That is what keeps a client
// from being joined to a server whose kernel still accepts connections while
// nothing behind it runs.
type Opening struct {
	Hello []byte // a whole ClientHello record; nil if the client speaks no TLS
	Rest  []byte // what came after it, or instead of it: for one server only
}

// Recycle returns the hello's buffer to its pool, unless Rest shares it. The hello must
// not be used afterwards.
func (o Opening) Recycle() {
	if len(o.Rest) == 0 && cap(o.Hello) == usualHello {
		hellos.Put((*[usualHello]byte)(o.Hello[:usualHello]))
	}
}

// OpeningBuffer collects what a client sends first until it is a whole hello, or proves
// to be something else.
type OpeningBuffer struct {
	buf []byte
	n   int
}

// Space returns the free part of the buffer, to read into.
func (w *OpeningBuffer) Space() []byte {
	if w.buf == nil {
		w.buf = hellos.Get().(*[usualHello]byte)[:]
	}
	return w.buf[w.n:]
}

// Add takes n bytes read into Space. whole means that a TLS ClientHello is complete, or that the data is not one.
func (w *OpeningBuffer) Add(n int) (o Opening, whole bool) {
	w.n += n
	want := helloSize(w.buf[:w.n])
	switch {
	case want == 0:
		return w.Partial(), true
	case w.n >= want && w.n > recordHeader:
		return Opening{Hello: w.buf[:want], Rest: w.buf[want:w.n]}, true
	case want > len(w.buf):
		w.buf = append(make([]byte, 0, want), w.buf[:w.n]...)[:want]
	}
	return Opening{}, false
}

// Partial returns the bytes that the client has sent so far as plain data, not to be treated as a TLS ClientHello.
func (w *OpeningBuffer) Partial() Opening { return Opening{Rest: w.buf[:w.n]} }

// helloSize returns the size of a ClientHello record that starts with b: at least a
// record header. 0 means that it is no ClientHello.
func helloSize(b []byte) int {
	if len(b) > 0 && b[0] != recordHandshake || len(b) > 1 && b[1] != 3 {
		return 0
	}
	if len(b) < recordHeader {
		return recordHeader
	}
	size := recordHeader + int(binary.BigEndian.Uint16(b[3:recordHeader]))
	if size > maxHello {
		return 0
	}
	return size
}

// AnswerError is the error of a server that closed instead of answering a hello.
func AnswerError(err error) error {
	if err == nil {
		err = errors.New("empty response")
	}
	return fmt.Errorf("after the TLS ClientHello: %w", err)
}

// ClassifyAnswer reports whether the answer is a TLS alert; one that is no TLS at all is
// an error.
func ClassifyAnswer(answer []byte) (alert bool, err error) {
	switch answer[0] {
	case recordHandshake:
		return false, nil
	case recordAlert:
		return true, nil
	default:
		return false, errors.New("response to the TLS ClientHello is not TLS")
	}
}

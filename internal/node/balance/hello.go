package balance

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// firstRead is the number of bytes read to classify a server's answer to a hello.
const firstRead = 4 << 10

// answers are pooled: they would be most of the garbage that many short connections make.
var answers = sync.Pool{New: func() any { return new([firstRead]byte) }}

func recycleHelloResponseBuffer(answer []byte) {
	if cap(answer) == firstRead {
		answers.Put((*[firstRead]byte)(answer[:firstRead]))
	}
}

// readOpening reads what the client sends first, for as long as wait. A client
// that sends nothing by then may be waiting for the server to speak, which is no
// error; one that hangs up is.
func readOpening(client net.Conn, wait time.Duration) (stream.Opening, error) {
	if wait < 0 {
		return stream.Opening{}, nil
	}
	if err := client.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return stream.Opening{}, err
	}
	var first stream.OpeningBuffer
	for {
		n, err := client.Read(first.Space())
		o, whole := first.Add(n)
		switch {
		case whole:
			return o, client.SetReadDeadline(time.Time{})
		case errors.Is(err, os.ErrDeadlineExceeded):
			return first.Partial(), client.SetReadDeadline(time.Time{})
		case err != nil:
			return stream.Opening{}, err
		}
	}
}

// exchangeHello sends a hello, unless it is empty, and returns the start of the server's
// answer. alert reports that the answer is a TLS alert.
func exchangeHello(server net.Conn, hello []byte) (answer []byte, alert bool, err error) {
	if len(hello) > 0 {
		if _, err := server.Write(hello); err != nil {
			return nil, false, err
		}
	}
	answer = answers.Get().(*[firstRead]byte)[:]
	n, err := server.Read(answer)
	if n == 0 {
		return nil, false, stream.AnswerError(err)
	}
	alert, err = stream.ClassifyAnswer(answer[:n])
	return answer[:n], alert, err
}

//go:build unix

package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/node/confine"
)

// openHostsVerb starts the helper process. It is an internal command.
const openHostsVerb = "open-hosts"

// openTimeout bounds the wait for the hosts file.
const openTimeout = 5 * time.Second

// An opener is the daemon's connection to the helper process. Safe for concurrent use.
type opener struct {
	mu      sync.Mutex // held from a request to its response
	conn    *net.UnixConn
	pending bool // the last request has no response yet; guarded by mu
}

// startOpener starts the process that opens the hosts file. It gets a socket as descriptor 3 and exits when it closes.
func startOpener(cmd *exec.Cmd) (*opener, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	cmd.ExtraFiles = []*os.File{theirs}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start the helper process for the hosts file: %w", err), ours.Close())
	}
	return &opener{conn: ours}, nil
}

func socketPair() (*net.UnixConn, *os.File, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	for _, fd := range fds {
		syscall.CloseOnExec(fd)
	}
	mine, theirs := os.NewFile(uintptr(fds[0]), "opener"), os.NewFile(uintptr(fds[1]), "opener")
	defer mine.Close()
	conn, err := net.FileConn(mine)
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn.(*net.UnixConn), theirs, nil
}

// open returns the hosts file, open for reading and writing.
func (o *opener) open() (*os.File, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.conn.SetDeadline(time.Now().Add(openTimeout)); err != nil {
		return nil, hostsHelperUnresponsiveError(err)
	}
	if o.pending {
		// An answer that came too late may be a file that has been replaced since.
		late, err := o.receive()
		if o.pending {
			return nil, err
		}
		if err == nil {
			late.Close()
		}
	}
	if _, err := o.conn.Write([]byte{'?'}); err != nil {
		return nil, hostsHelperUnresponsiveError(err)
	}
	o.pending = true
	return o.receive()
}

func hostsHelperUnresponsiveError(err error) error {
	return fmt.Errorf("the helper process for the hosts file does not respond: %w; if this persists, restart the daemon", err)
}

// receive reads the helper process's reply: the open hosts file, or an error. The caller holds mu.
func (o *opener) receive() (*os.File, error) {
	answer, rights := make([]byte, 512), make([]byte, syscall.CmsgSpace(4))
	n, m, flags, _, err := o.conn.ReadMsgUnix(answer, rights)
	if err != nil || n == 0 {
		return nil, hostsHelperUnresponsiveError(cmp.Or(err, io.EOF))
	}
	o.pending = false
	if flags&syscall.MSG_CTRUNC != 0 {
		return nil, syscall.EMFILE // unix(7): there was no descriptor for it
	}
	if m == 0 {
		return nil, errors.New(string(answer[:n]))
	}
	messages, err := syscall.ParseSocketControlMessage(rights[:m])
	if err != nil || len(messages) != 1 {
		return nil, hostsHelperUnresponsiveError(errors.Join(err, errors.New("no file descriptor received")))
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 {
		return nil, hostsHelperUnresponsiveError(errors.Join(err, errors.New("no file descriptor received")))
	}
	syscall.CloseOnExec(fds[0])
	return os.NewFile(uintptr(fds[0]), "hosts"), nil
}

// runOpenHostsHelper is the helper process: it opens the file at path on each request, until the daemon exits.
func runOpenHostsHelper(path string) error {
	if err := confine.DisablePtrace(); err != nil {
		return err
	}
	socket := os.NewFile(3, "opener")
	if socket == nil {
		return errors.New("no socket; this command is for the daemon's internal use")
	}
	conn, err := net.FileConn(socket)
	socket.Close()
	if err != nil {
		return fmt.Errorf("no socket; this command is for the daemon's internal use: %w", err)
	}
	defer conn.Close()
	unix, ok := conn.(*net.UnixConn)
	if !ok {
		return errors.New("no socket; this command is for the daemon's internal use")
	}
	for request := make([]byte, 1); ; {
		if n, err := unix.Read(request); err != nil || n == 0 {
			return nil // the daemon has ended
		}
		f, err := os.OpenFile(writableFilePath(path), os.O_RDWR, 0)
		if err != nil {
			_, err = unix.Write([]byte(err.Error()))
		} else {
			_, _, err = unix.WriteMsgUnix([]byte{'!'}, syscall.UnixRights(int(f.Fd())), nil)
			f.Close()
		}
		if err != nil {
			return nil
		}
	}
}

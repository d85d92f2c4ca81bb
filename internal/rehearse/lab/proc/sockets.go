package proc

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Socket is a socket that accepts traffic from anybody: a listening TCP socket, or a bound UDP socket without a fixed
// peer. A UDP client that has sent without connecting first looks the same to the kernel, and so here.
type Socket struct {
	// Network is "tcp" or "udp", for IPv4 and IPv6.
	Network string
	// Local is the bound address. An unspecified IPv6 address accepts IPv4 as well unless the program requested IPv6
	// only; the kernel's tables do not tell.
	Local netip.AddrPort
	// Inode identifies the socket within its network namespace.
	Inode uint64
}

// The state of a listener in the kernel's tables: TCP_LISTEN, and TCP_CLOSE for UDP without peer.
const (
	tcpListens = "0A"
	udpBound   = "07"
)

// SocketsOf returns those of the sockets from [NamespaceListeners] that the process has open. Reading the kernel's tables
// is expensive, so they are read once for all processes of a namespace. Reading another user's process needs root. A
// socket from a namespace other than that of the process's main thread is not seen.
func SocketsOf(pid int, sockets []Socket) ([]Socket, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return nil, fmt.Errorf("sockets of process %d: %w", pid, err)
	}
	open, err := p.FileDescriptorTargets()
	if err != nil {
		return nil, fmt.Errorf("sockets of process %d: %w", pid, err)
	}
	return slices.DeleteFunc(slices.Clone(sockets), func(s Socket) bool {
		return !slices.Contains(open, fmt.Sprintf("socket:[%d]", s.Inode))
	}), nil
}

// NamespaceListeners returns the listening TCP and unconnected UDP sockets in the network namespace of the process,
// whichever process has them, sorted by network and address. It is a snapshot.
func NamespaceListeners(pid int) ([]Socket, error) {
	dir := fmt.Sprintf("/proc/%d", pid) // netlink would show no other namespace
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("sockets around process %d: %w", pid, err)
	}
	var sockets []Socket
	for _, name := range []string{"tcp", "tcp6", "udp", "udp6"} {
		table, err := os.Open(dir + "/net/" + name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // a kernel without IPv6
		}
		if err != nil {
			return nil, fmt.Errorf("sockets around process %d: %w", pid, err)
		}
		found, err := readListeners(table, strings.TrimSuffix(name, "6"))
		table.Close()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", table.Name(), err)
		}
		sockets = append(sockets, found...)
	}
	slices.SortFunc(sockets, func(a, b Socket) int {
		return cmp.Or(cmp.Compare(a.Network, b.Network), a.Local.Compare(b.Local), cmp.Compare(a.Inode, b.Inode))
	})
	return sockets, nil
}

// readListeners parses a table such as /proc/net/tcp.
//
// A TCP table begins with its listeners (Linux, Documentation/networking/proc_net_tcp.rst), so reading stops at the first
// other socket. A lab's probes leave thousands in TIME_WAIT, and on a busy machine reading those makes a check time out.
func readListeners(table io.Reader, network string) ([]Socket, error) {
	const localField, stateField, inodeField = 1, 3, 9
	var sockets []Socket
	lines := bufio.NewScanner(table)
	lines.Scan() // the column names
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) <= inodeField {
			return nil, fmt.Errorf("too few fields in %q", lines.Text())
		}
		if network == "tcp" && fields[stateField] != tcpListens {
			break
		}
		if network == "udp" && fields[stateField] != udpBound {
			continue
		}
		local, badAddr := parseAddrPort(fields[localField])
		inode, badInode := strconv.ParseUint(fields[inodeField], 10, 64)
		if err := cmp.Or(badAddr, badInode); err != nil {
			return nil, err
		}
		if local.Port() != 0 {
			sockets = append(sockets, Socket{network, local, inode})
		}
	}
	return sockets, lines.Err()
}

// parseAddrPort parses 0100007F:01BB. The kernel prints each 32 bits of the address as a number in the host's byte order.
func parseAddrPort(text string) (netip.AddrPort, error) {
	hexAddr, hexPort, _ := strings.Cut(text, ":")
	bytes, badAddr := hex.DecodeString(hexAddr)
	port, badPort := strconv.ParseUint(hexPort, 16, 16)
	if badAddr != nil || badPort != nil || len(bytes) != 4 && len(bytes) != 16 {
		return netip.AddrPort{}, fmt.Errorf("%q is not a socket's address", text)
	}
	for word := range slices.Chunk(bytes, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	addr, _ := netip.AddrFromSlice(bytes)
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), nil
}

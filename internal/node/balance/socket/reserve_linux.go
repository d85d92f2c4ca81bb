package socket

import "golang.org/x/sys/unix"

// Clients must not get the process's last file descriptors: the hosts block, the status and the health checks need
// some. The kernel hands out the lowest free number, so nothing has to be counted: the balancer leaves the highest
// numbers alone.

const (
	// The reserve is a share of the limit, and no more than the rest of the daemon can use.
	reserveShare = 8
	maxReserve   = 1024
	// Below minCheckedFD the limit is not read, which saves most connections a system call.
	minCheckedFD = 128
)

// isReserved reports whether fd is so close to RLIMIT_NOFILE that the balancer must leave it to the rest of the daemon.
func isReserved(fd int) bool { return isNearLimit(fd, 1) }

// IsScarce reports whether a descriptor is reserved or nearly so. Such descriptors are for dials on behalf of existing
// clients, not for new clients or pipes.
func IsScarce(fd int) bool { return isNearLimit(fd, 2) }

// isNearLimit reports whether fd is among the last descriptors below RLIMIT_NOFILE: reserves times the usual reserve.
func isNearLimit(fd int, reserves uint64) bool {
	var limit unix.Rlimit
	if fd < minCheckedFD || unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return false
	}
	return uint64(fd) >= limit.Cur-reserves*min(limit.Cur/reserveShare, maxReserve)
}

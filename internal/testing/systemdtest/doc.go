// Package systemdtest boots this machine's own systemd in namespaces, on a copy of this machine's files, for tests of
// units. What a test does there leaves no trace here, and reaches no network. Linux only, and for root.
//
// SYSTEMDROOT names the directory of another system to boot, for another version of systemd:
//
//	mmdebstrap --variant=essential --include=systemd,dbus trixie DIR
package systemdtest

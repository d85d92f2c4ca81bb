//go:build linux

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/muster-dev/muster/test/e2e/ebs"
)

const pkiDir = "/etc/kubernetes/pki/etcd-manager/"

// runEtcdManager does what etcd-manager does for a healthy cluster, by the flags that kOps renders: it attaches a volume
// of its etcd cluster, runs the real etcd on it as the member that the volume's tag names, and keeps its peers' addresses
// in its hosts file. It makes no backups and never changes the membership.
//
// Like the real one (kubernetes-sigs/etcd-manager, cmd/etcd-manager and pkg/etcd), it does not handle SIGTERM, so it gives
// etcd no time to hand over its leadership. It is faster than the real one, which polls an attachment every 10 s
// (pkg/volumes/aws) and sends out the members' addresses every 10 s (pkg/controller).
func runEtcdManager(ctx context.Context, args []string) error {
	signal.Reset(syscall.SIGTERM)
	flags := map[string]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags[name] = value
	}
	var node ebs.Attachment
	if data, err := os.ReadFile("/rootfs" + ebs.NodeFile); err != nil {
		return err
	} else if err := json.Unmarshal(data, &node); err != nil {
		return err
	}

	tag := flags["volume-name-tag"]
	volume, err := attachVolume(ctx, tag, node)
	if err != nil {
		return err
	}
	// The tag's value is MEMBER/ALL,MEMBERS.
	member, all, _ := strings.Cut(volume.Tags[tag], "/")
	host := func(member string) string { return flags["cluster-name"] + "-" + member + flags["dns-suffix"] }
	url := func(flag, host string) string { return strings.Replace(flags[flag], "__name__", host, 1) }
	peerURL := func(host string) string { return strings.Replace(url("peer-urls", host), "https:", "http:", 1) }
	var peers []string
	for peer := range strings.SplitSeq(all, ",") {
		peers = append(peers, peer+"="+peerURL(host(peer)))
	}

	var publisher sync.WaitGroup
	defer publisher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	publisher.Go(func() { publishPeers(ctx, tag, host) })

	if err := issueServerCertificate("/tmp/server.pem"); err != nil {
		return err
	}
	etcd := exec.CommandContext(ctx, "/etcd", "--name="+member, "--data-dir="+filepath.Join(volume.Dir, "data"), "--log-level=warn",
		"--initial-cluster="+strings.Join(peers, ","), "--initial-cluster-token="+flags["cluster-name"],
		"--listen-peer-urls="+peerURL("0.0.0.0"), "--initial-advertise-peer-urls="+peerURL(host(member)),
		"--listen-client-urls="+url("client-urls", "0.0.0.0"), "--advertise-client-urls="+url("client-urls", host(member)),
		"--cert-file=/tmp/server.pem", "--key-file=/tmp/server.pem", "--client-cert-auth", "--trusted-ca-file="+pkiDir+"etcd-clients-ca.crt")
	etcd.Stdout, etcd.Stderr = os.Stdout, os.Stderr
	etcd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // the volume's lock ends with this process
	return etcd.Run()
}

// attachVolume waits until a volume with a tag is free in the node's zone.
func attachVolume(ctx context.Context, tag string, node ebs.Attachment) (ebs.Volume, error) {
	for {
		volumes, err := ebs.List("/rootfs" + ebs.MountPoint)
		if err != nil {
			return ebs.Volume{}, err
		}
		for _, v := range volumes {
			if v.Tags[tag] != "" && v.Zone == node.Zone && v.Attach(node) == nil {
				return v, nil
			}
		}
		log.Printf("no volume with tag %s is free in %s", tag, node.Zone)
		select {
		case <-time.After(time.Minute): // as WaitForVolumes in pkg/volumes/boot.go
		case <-ctx.Done():
			return ebs.Volume{}, ctx.Err()
		}
	}
}

// publishPeers keeps the container's hosts file current with where the members' volumes are attached.
func publishPeers(ctx context.Context, tag string, host func(member string) string) {
	for written := ""; ; {
		hosts := "127.0.0.1 localhost\n"
		volumes, err := ebs.List("/rootfs" + ebs.MountPoint)
		for _, v := range volumes {
			if member, _, ok := strings.Cut(v.Tags[tag], "/"); ok && v.Attachment.Addr.IsValid() {
				hosts += fmt.Sprintln(v.Attachment.Addr, host(member))
			}
		}
		if err == nil && hosts != written {
			written, err = hosts, os.WriteFile("/etc/hosts", []byte(hosts), 0o644)
		}
		if err != nil {
			log.Print(err)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// issueServerCertificate writes a certificate and key that the node's API server trusts.
func issueServerCertificate(file string) error {
	ca, err := tls.LoadX509KeyPair(pkiDir+"etcd-clients-ca.crt", pkiDir+"etcd-clients-ca.key")
	if err != nil {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: ca.Leaf.NotBefore, NotAfter: ca.Leaf.NotAfter,
	}, ca.Leaf, key.Public(), ca.PrivateKey)
	encodedKey, keyErr := x509.MarshalECPrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return err
	}
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: encodedKey})...)
	return os.WriteFile(file, both, 0o600)
}

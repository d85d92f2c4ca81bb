//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

const (
	probeInterval  = 250 * time.Millisecond
	serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"
)

// runNodeProbe calls the API by its name, as a CNI's agent does, and the workload by its cluster IP. Each request has a
// new connection and does not wait for the one before. Each result goes to the test as a datagram:
// TARGET BEGAN ENDED "FAILURE", with times in Unix milliseconds. Nodes have the test's clock.
func runNodeProbe(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("node-probe", flag.ExitOnError)
	api, web, report := flags.String("api", "", "URL"), flags.String("web", "", "TCP address"), flags.String("report", "", "UDP address")
	_ = flags.Parse(args) // exits on error

	roots, err := clusterCA()
	if err != nil {
		return err
	}
	results, err := net.Dial("udp", *report)
	if err != nil {
		return err
	}
	defer results.Close()
	client := &http.Client{Timeout: 35 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       (&net.Dialer{Timeout: 30 * time.Second}).DialContext, // as client-go
		TLSClientConfig:   &tls.Config{RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1), CurvePreferences: []tls.CurveID{tls.X25519}},
	}}

	var requests sync.WaitGroup
	defer requests.Wait()
	probe := func(target, url string) {
		for tick := time.Tick(probeInterval); ctx.Err() == nil; <-tick {
			requests.Go(func() {
				began, failure := time.Now(), ""
				if err := get(ctx, client, url); err != nil {
					failure = err.Error()
				}
				if ctx.Err() == nil {
					fmt.Fprintf(results, "%s %d %d %q", target, began.UnixMilli(), time.Now().UnixMilli(), failure)
				}
			})
		}
	}
	requests.Go(func() { probe("api", *api) })
	awaitService(ctx, *web)
	probe("web", "http://"+*web+"/")
	return nil
}

// awaitService returns once a cluster IP accepts connections.
//
// It connects from ports below the ephemeral range. An attempt before kube-proxy has written its rules leaves a conntrack
// entry without translation for two minutes, and a later request from the same port would inherit it and time out.
func awaitService(ctx context.Context, addr string) {
	const firstPort, ports = 20000, 5000
	for n, tick := 0, time.Tick(probeInterval); ctx.Err() == nil; n++ {
		dialer := net.Dialer{Timeout: time.Second, LocalAddr: &net.TCPAddr{Port: firstPort + n%ports}}
		if conn, err := dialer.DialContext(ctx, "tcp", addr); err == nil {
			conn.Close()
			return
		}
		<-tick
	}
}

func get(ctx context.Context, client *http.Client, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if request.URL.Scheme == "https" {
		token, err := os.ReadFile(serviceAccount + "token")
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+string(token))
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func clusterCA() (*x509.CertPool, error) {
	ca, err := os.ReadFile(serviceAccount + "ca.crt")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return roots, err
}

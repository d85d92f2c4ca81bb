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
// TARGET MILLISECONDS ok|ERROR.
func runNodeProbe(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("node-probe", flag.ExitOnError)
	api, web, report := flags.String("api", "", "URL"), flags.String("web", "", "URL"), flags.String("report", "", "UDP address")
	_ = flags.Parse(args) // exits on error

	ca, err := os.ReadFile(serviceAccount + "ca.crt")
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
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
	for tick := time.Tick(probeInterval); ; {
		for target, url := range map[string]string{"api": *api, "web": *web} {
			requests.Go(func() {
				start, result := time.Now(), "ok"
				if err := get(ctx, client, url); err != nil {
					result = err.Error()
				}
				if ctx.Err() == nil {
					fmt.Fprintln(results, target, time.Since(start).Milliseconds(), result)
				}
			})
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return nil
		}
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

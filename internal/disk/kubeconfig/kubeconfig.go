// Package kubeconfig reads the kubeconfigs that kOps and kubelets write on nodes, which name one server and have a
// client certificate. It is for the node binaries, whose size a Kubernetes client would double. It merges no files and
// runs no plugin.
//
// No error quotes the file, which contains a private key.
package kubeconfig

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// maxSize bounds a file; one of kOps's has 6 KiB.
const maxSize = 1 << 20

// A Context is the current user and cluster of a kubeconfig.
type Context struct {
	dir     string // of the file; paths in it are relative to that
	user    user
	cluster cluster
}

type user struct {
	Certificate     string `yaml:"client-certificate"`
	Key             string `yaml:"client-key"`
	CertificateData string `yaml:"client-certificate-data"`
	KeyData         string `yaml:"client-key-data"`
}

type cluster struct {
	Server     string `yaml:"server"`
	ServerName string `yaml:"tls-server-name"`
	CA         string `yaml:"certificate-authority"`
	CAData     string `yaml:"certificate-authority-data"`
}

type document struct {
	Current  string `yaml:"current-context"`
	Contexts []struct {
		Name    string
		Context struct{ User, Cluster string }
	}
	Users []struct {
		Name string
		User user
	}
	Clusters []struct {
		Name    string
		Cluster cluster
	}
}

// Read returns the current context of a file or, if it names none, its first user and cluster.
func Read(path string) (Context, error) {
	f, err := os.Open(path)
	if err != nil {
		return Context{}, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return Context{}, err
	}
	var d document
	if len(data) > maxSize || yaml.Unmarshal(data, &d) != nil || len(d.Users) == 0 {
		return Context{}, fmt.Errorf("%s: not a kubeconfig", path)
	}
	c := d.currentContext()
	c.dir = filepath.Dir(path)
	return c, nil
}

func (d document) currentContext() (c Context) {
	var named struct{ User, Cluster string }
	for _, x := range d.Contexts {
		if x.Name == d.Current {
			named = x.Context
		}
	}
	for i, u := range d.Users {
		if i == 0 || u.Name == named.User {
			c.user = u.User
		}
	}
	for i, cl := range d.Clusters {
		if i == 0 || cl.Name == named.Cluster {
			c.cluster = cl.Cluster
		}
	}
	return c
}

// Certificate returns the user's certificate.
func (c Context) Certificate() (tls.Certificate, error) {
	certificate, err := c.inlineOrFile("its user", "client certificate", c.user.CertificateData, c.user.Certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := c.inlineOrFile("its user", "client key", c.user.KeyData, c.user.Key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}

// Server returns the API server's URL and the TLS configuration for mutual authentication.
func (c Context) Server() (*url.URL, *tls.Config, error) {
	server, err := url.Parse(c.cluster.Server)
	if err != nil || server.Scheme != "https" || server.Host == "" || server.User != nil {
		return nil, nil, errors.New("its cluster has no server of the form https://HOST")
	}
	authority, err := c.inlineOrFile("its cluster", "certificate authority", c.cluster.CAData, c.cluster.CA)
	if err != nil {
		return nil, nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, nil, errors.New("its cluster's certificate authority is not a PEM certificate")
	}
	own, err := c.Certificate()
	if err != nil {
		return nil, nil, err
	}
	return server, &tls.Config{ServerName: c.cluster.ServerName, RootCAs: roots, Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12}, nil
}

// inlineOrFile returns the decoded inline data, or else the content of the named file.
func (c Context) inlineOrFile(whose, what, inline, file string) ([]byte, error) {
	switch {
	case inline != "":
		data, err := base64.StdEncoding.DecodeString(inline)
		if err != nil {
			return nil, fmt.Errorf("%s's %s is not base64", whose, what)
		}
		return data, nil
	case file == "":
		return nil, fmt.Errorf("%s has no %s", whose, what)
	case !filepath.IsAbs(file):
		file = filepath.Join(c.dir, file)
	}
	return os.ReadFile(file)
}

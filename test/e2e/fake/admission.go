//go:build linux

package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"time"
)

// serveAdmission is a validating webhook. It refuses the objects that have the label "forbidden", and admits all others.
func serveAdmission() error {
	pair, err := tls.X509KeyPair([]byte(os.Getenv("WEBHOOK_CERT")), []byte(os.Getenv("WEBHOOK_KEY")))
	if err != nil {
		return fmt.Errorf("read WEBHOOK_CERT and WEBHOOK_KEY: %w", err)
	}

	server := &http.Server{
		Addr: ":8443", Handler: http.HandlerFunc(reviewAdmission), ReadHeaderTimeout: time.Minute,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}},
	}
	return server.ListenAndServeTLS("", "")
}

func reviewAdmission(w http.ResponseWriter, r *http.Request) {
	var review struct {
		Request struct {
			UID    string
			Object struct {
				Metadata struct{ Labels map[string]string }
			}
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	_, isForbidden := review.Request.Object.Metadata.Labels["forbidden"]
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{"uid":%q,"allowed":%t}}`, review.Request.UID, !isForbidden)
}

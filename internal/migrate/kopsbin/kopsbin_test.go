package kopsbin

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSecretsAreRedactedFromTheOutputOfKops(t *testing.T) {
	var logged []string
	l := &lineWriter{logf: func(line string) { logged = append(logged, line) }}
	for _, chunk := range []string{
		"I1125 applied\n\n  export S3_SECRET_ACC", "ESS_KEY=geheim1\n", "    password: \"geheim2\"\n", "id AKIAIOSFODNN7EXAMPLE used\n",
		"s3 at https://me:geheim3@minio/\n", "-----BEGIN RSA PRIVATE KEY-----\ngeheim4\n-----END RSA PRIVATE KEY-----\nafter\n", strings.Repeat("x", 10_000) + "\nend",
	} {
		if n, err := l.Write([]byte(chunk)); n != len(chunk) || err != nil {
			t.Fatalf("wrote %d of %d, %v", n, len(chunk), err)
		}
	}
	l.flush()
	all := strings.Join(logged, "\n")
	for _, never := range []string{"geheim", "AKIAIOSFODNN7EXAMPLE"} {
		if strings.Contains(all, never) {
			t.Errorf("%q was kept:\n%s", never, all)
		}
	}
	for _, want := range []string{"I1125 applied", "S3_SECRET_ACCESS_KEY=(secret)", "password: (secret)", "https://(secret)minio/", "(a PEM block)", "after", "end"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is missing:\n%s", want, all)
		}
	}
	if longest := slices.MaxFunc(logged, func(a, b string) int { return len(a) - len(b) }); len(longest) > maxLine+3 {
		t.Errorf("a line of %d bytes was kept", len(longest))
	}
}

func TestTheOutputOfKopsIsBounded(t *testing.T) {
	n, last := 0, ""
	l := &lineWriter{logf: func(line string) { n++; last = line }}
	for range 3 * maxLines {
		_, _ = l.Write([]byte("line\n"))
	}
	l.flush()
	if n != maxLines+1 || last != "... and 800 more lines of kops output" {
		t.Errorf("%d lines were said, the last %q", n, last)
	}
}

func TestKopsIsFoundAndItsReleaseChecked(t *testing.T) {
	dir := t.TempDir()
	script := func(name, version string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+version+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		return path
	}
	right, old, odd := script("right", "v1.36.2"), script("old", "1.35.2"), script("odd", "hello")
	t.Setenv("PATH", dir)
	t.Setenv("KOPS", "")
	for _, tt := range []struct{ name, given, env, want string }{
		{"the path that was given", right, old, ""},
		{"the environment's", "", right, ""},
		{"another release", old, "", "old is kOps 1.35.2, but the plan needs kOps 1.36; pass that binary with --kops"},
		{"no kops", odd, "", "is it kops?"},
		{"none anywhere", "", "", "no kops in PATH; install kOps 1.36, or pass its path with --kops or $KOPS"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("KOPS", tt.env)
			k, err := Find(context.Background(), tt.given, "s3://x")
			switch {
			case tt.want == "" && (err != nil || k.Path != right || k.Version != "1.36.2"):
				t.Errorf("got %+v, %v", k, err)
			case tt.want != "" && (err == nil || !strings.HasSuffix(err.Error(), tt.want)):
				t.Errorf("got %v, want ...%s", err, tt.want)
			}
		})
	}
}

package kopsbin

import (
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

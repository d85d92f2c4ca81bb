# A short opt-in list: each linter here has a reason. Who may import whom is test/arch's.
version: "2"
run:
  build-tags: [bench, binaries, e2e, full, kops, matrix, race_sample, record] # so that the tests of all tiers are linted
linters:
  default: none
  enable:
    - bodyclose      # a leaked response keeps a connection to a dead server
    - copyloopvar
    - errcheck
    - errorlint      # %w and errors.Is, so that exit codes find their error
    - govet
    - ineffassign
    - misspell
    - staticcheck
    - unconvert
    - unused
  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprintf
        - fmt.Fprintln
        - fmt.Fprint
        - (io.Closer).Close
        - (*os.File).Close
        - (*os.Root).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net/http.Server).Close
        - (*text/tabwriter.Writer).Flush
        - os.Remove
        - os.RemoveAll
        # what cannot be told to anybody: closing after an error, answering a
        # reader that went away, options of a socket that is about to go
        - io.WriteString
        - (net/http.ResponseWriter).Write
        - (*encoding/json.Encoder).Encode
        - (*os/exec.Cmd).Wait
        - (*net.TCPConn).SetLinger
        - (*net.TCPConn).CloseWrite
        - (*net.TCPConn).Close
        - (*net.TCPListener).Close
        - (net.Conn).SetDeadline
        - (github.com/muster-dev/muster/internal/node/hosts.handle).Close
        - (*github.com/muster-dev/muster/internal/node/hosts.File).Close
    errorlint:
      errorf: false # what is quoted for people is sometimes not for errors.Is
    staticcheck:
      checks: ["all", "-ST1000", "-QF1001", "-QF1008"]
  exclusions:
    rules:
      - {path: _test\.go, linters: [errcheck, bodyclose, errorlint]}
      # Old clusters have the fields and values that Kubernetes has since deprecated.
      - {linters: [staticcheck], text: 'SA1019: \(?k8s\.io/api/core/v1\.'}

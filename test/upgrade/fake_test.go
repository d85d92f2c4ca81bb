package upgrade_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// downloadHosts are where kOps looks for the hashes of the files that nodes download.
var downloadHosts = []string{"artifacts.k8s.io", "github.com", "dl.k8s.io", "storage.googleapis.com", "files.example.com"}

// fake is all that kOps can reach: an AWS account with nothing but the state store, and a proxy that answers every download itself.
type fake struct {
	url   string
	caPEM []byte
	tls   *httptest.Server // the other end of the proxy's tunnels

	mu         sync.Mutex
	store      files
	unexpected []string
}

func newFake(t *testing.T) *fake {
	t.Helper()
	ca := testca.New(t)
	f := &fake{caPEM: ca.PEM()}
	f.tls = httptest.NewUnstartedServer(http.HandlerFunc(f.serveDownload))
	f.tls.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, downloadHosts...)}}
	f.tls.Config.ErrorLog = log.New(io.Discard, "", 0)
	f.tls.StartTLS()
	t.Cleanup(f.tls.Close)
	plain := httptest.NewServer(f)
	t.Cleanup(plain.Close)
	f.url = plain.URL
	return f
}

// replace sets the cluster in the state store. It returns the cluster that was there, and the requests that had no answer since
// the last call.
func (f *fake) replace(next files) (previous files, unexpected []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	previous, unexpected = f.store, f.unexpected
	f.store, f.unexpected = maps.Clone(next), nil
	return previous, unexpected
}

func (f *fake) reject(w http.ResponseWriter, request string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unexpected = append(f.unexpected, request)
	w.WriteHeader(http.StatusBadRequest)
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodConnect:
		f.tunnel(w, r)
	case r.URL.IsAbs():
		f.serveDownload(w, r)
	case r.Header.Get("X-Amz-Target") != "":
		f.serveJSON(w, r.Header.Get("X-Amz-Target"))
	case r.Method == http.MethodPost:
		f.serveQuery(w, r)
	default:
		f.serveS3(w, r)
	}
}

// tunnel connects a client of the proxy to the fake's own TLS server, whichever host it asks for.
func (f *fake) tunnel(w http.ResponseWriter, r *http.Request) {
	server, err := net.Dial("tcp", f.tls.Listener.Addr().String())
	if err != nil || !slices.Contains(downloadHosts, r.URL.Hostname()) {
		f.reject(w, "CONNECT "+r.Host)
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		f.reject(w, err.Error())
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		_, _ = io.Copy(client, server)
		client.Close()
	})
	_, _ = io.Copy(server, client)
	server.Close()
}

func (f *fake) serveDownload(w http.ResponseWriter, r *http.Request) {
	if !strings.HasSuffix(r.URL.Path, ".sha256") {
		f.reject(w, r.Host+r.URL.Path)
		return
	}
	fmt.Fprintf(w, "%x", sha256.Sum256([]byte(r.URL.Path)))
}

func (f *fake) serveS3(w http.ResponseWriter, r *http.Request) {
	const root = "/state/" + clusterName + "/"
	f.mu.Lock()
	defer f.mu.Unlock()
	w.Header().Set("X-Amz-Bucket-Region", "us-east-1")
	name, query := strings.TrimPrefix(r.URL.Path, root), r.URL.Query()
	switch content, exists := f.store[name]; {
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		f.store[name] = string(body)
	case exists:
		fmt.Fprint(w, content)
	case strings.HasSuffix(name, ".sha256"):
		fmt.Fprintf(w, "%x", sha256.Sum256([]byte(name)))
	case query.Has("prefix"):
		fmt.Fprint(w, "<ListBucketResult>")
		for _, name := range slices.Sorted(maps.Keys(f.store)) {
			if key := clusterName + "/" + name; strings.HasPrefix(key, query.Get("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case strings.Count(strings.Trim(r.URL.Path, "/"), "/") == 0: // a bucket's location, encryption or policy
		fmt.Fprint(w, "<Default/>")
	default:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
	}
}

// serveJSON answers SQS, EventBridge and Systems Manager.
func (f *fake) serveJSON(w http.ResponseWriter, target string) {
	if strings.HasSuffix(target, ".GetParameter") {
		fmt.Fprint(w, `{"Parameter": {"Value": "ami-0123456789abcdef0"}}`)
		return
	}
	if !strings.Contains(target, ".List") {
		f.reject(w, target)
		return
	}
	fmt.Fprint(w, "{}")
}

// answers are the replies of EC2 and STS that are not empty.
var answers = map[string]string{
	"DescribeRegions":           "<regionInfo><item><regionName>us-east-1</regionName></item></regionInfo>",
	"DescribeAvailabilityZones": "<availabilityZoneInfo><item><zoneName>us-east-1a</zoneName><regionName>us-east-1</regionName><zoneState>available</zoneState></item></availabilityZoneInfo>",
	"DescribeImages": "<imagesSet><item><imageId>ami-0123456789abcdef0</imageId><name>image</name><architecture>x86_64</architecture>" +
		"<rootDeviceName>/dev/xvda</rootDeviceName><creationDate>2026-01-01T00:00:00.000Z</creationDate></item></imagesSet>",
	"DescribeInstanceTypes": "<instanceTypeSet><item><instanceType>t3.medium</instanceType>" +
		"<processorInfo><supportedArchitectures><item>x86_64</item></supportedArchitectures></processorInfo>" +
		"<vCpuInfo><defaultVCpus>2</defaultVCpus></vCpuInfo><memoryInfo><sizeInMiB>4096</sizeInMiB></memoryInfo>" +
		"<networkInfo><maximumNetworkInterfaces>3</maximumNetworkInterfaces><ipv4AddressesPerInterface>6</ipv4AddressesPerInterface></networkInfo>" +
		"</item></instanceTypeSet>",
	"GetCallerIdentity": "<GetCallerIdentityResult><Account>123456789012</Account><Arn>arn:aws:iam::123456789012:user/test</Arn></GetCallerIdentityResult>",
}

// serveQuery answers EC2, Auto Scaling, Elastic Load Balancing, IAM and STS.
func (f *fake) serveQuery(w http.ResponseWriter, r *http.Request) {
	action := r.PostFormValue("Action")
	switch answer, ok := answers[action]; {
	case ok:
		fmt.Fprintf(w, "<Response>%s</Response>", answer)
	case strings.HasPrefix(action, "Describe"), strings.HasPrefix(action, "List"):
		fmt.Fprintf(w, "<Response><%sResult/></Response>", action)
	case strings.HasPrefix(action, "Get"):
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>NoSuchEntity</Code></Error></ErrorResponse>")
	default:
		f.reject(w, action)
	}
}

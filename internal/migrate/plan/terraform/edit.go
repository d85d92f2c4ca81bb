package terraform

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/kops"
)

// kOps's YAML has its keys in order, and lists without indentation. It is edited as
// text, so that all else stays byte for byte.
var (
	// plainBoot and packedBoot are the two ways in which user-data holds the boot
	// configuration (v1.36.2, pkg/model/resources/nodeup.go, compressUserData).
	plainBoot  = regexp.MustCompile(`(?s)\ncat > conf/kube_env\.yaml << '__EOF_KUBE_ENV'\n(.*?\n)\n__EOF_KUBE_ENV\n`)
	packedBoot = regexp.MustCompile(`\necho "([A-Za-z0-9+/]+=*)" \| base64 -d \| gzip -d > conf/kube_env\.yaml\n`)

	bootAddresses = regexp.MustCompile(`\AAPIServerIPs:\n(?:- .*\n)+`)
	bootServers   = regexp.MustCompile(`(?m)^  servers:\n(?:  - .*\n)+(?:  tlsServerName: .*\n)?`)
	bootHash      = regexp.MustCompile(`(?m)^NodeupConfigHash: .*$`)

	certificateNames = regexp.MustCompile(`(?m)^ApiserverAdditionalIPs:\n(?:- .*\n)+`)
	assets           = regexp.MustCompile(`(?m)^Assets:\n`)
	protokube        = regexp.MustCompile(`(?m)^  - [0-9a-f]{64}@[^\s,]+/protokube(?:,\S+)?\n`)
)

// editBoot changes the boot configuration inside user-data.
func editBoot(script []byte, edit func(string) (string, error)) ([]byte, error) {
	if at := plainBoot.FindAllSubmatchIndex(script, -1); len(at) == 1 {
		boot, err := edit(string(script[at[0][2]:at[0][3]]))
		return replaceGroup(script, at[0], []byte(boot)), err
	}
	at := packedBoot.FindAllSubmatchIndex(script, -1)
	if len(at) != 1 {
		return nil, errors.New("the user data does not contain exactly one kube_env.yaml")
	}
	packed := script[at[0][2]:at[0][3]]
	boot, err := decompressKubeEnv(packed)
	if err != nil {
		return nil, err
	}
	now, err := edit(boot)
	if err != nil || now == boot { // another gzip may compress the same text differently
		return script, err
	}
	return replaceGroup(script, at[0], compressKubeEnv(now)), nil
}

// replaceGroup puts text in the place of a match's first group.
func replaceGroup(data []byte, match []int, text []byte) []byte {
	return bytes.Join([][]byte{data[:match[2]], text, data[match[3]:]}, nil)
}

func decompressKubeEnv(packed []byte) (string, error) {
	data, err := base64.StdEncoding.DecodeString(string(packed))
	if err != nil {
		return "", fmt.Errorf("unpack kube_env.yaml: %w", err)
	}
	zr, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return "", fmt.Errorf("unpack kube_env.yaml: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(zr, maxFile))
	if err != nil {
		return "", fmt.Errorf("unpack kube_env.yaml: %w", err)
	}
	return string(text), nil
}

// compressKubeEnv compresses as kOps does, with a flush before the end. A buffer takes every write.
func compressKubeEnv(text string) []byte {
	var b bytes.Buffer
	zw := gzip.NewWriter(&b)
	_, _ = io.WriteString(zw, text)
	_ = zw.Flush()
	_ = zw.Close()
	return []byte(base64.StdEncoding.EncodeToString(b.Bytes()))
}

// withServers points a worker's boot configuration at addresses, with kops-controller's name as the TLS server name.
func withServers(boot, cluster string, addresses []string) (string, error) {
	if n := len(bootServers.FindAllString(boot, -1)); n != 1 {
		return "", fmt.Errorf("kube_env.yaml has %d lists of servers", n)
	}
	urls := make([]string, len(addresses))
	for i, a := range addresses {
		urls[i] = "https://" + net.JoinHostPort(a, strconv.Itoa(kops.ControllerPort)) + "/"
	}
	boot = bootAddresses.ReplaceAllLiteralString(boot, "")
	boot = bootServers.ReplaceAllLiteralString(boot, "  servers:\n"+yamlList("  ", urls)+"  tlsServerName: kops-controller.internal."+cluster+"\n")
	return "APIServerIPs:\n" + yamlList("", addresses) + boot, nil
}

func withNodeupConfigHash(kubeEnv, hash string) (string, error) {
	if n := len(bootHash.FindAllString(kubeEnv, -1)); n != 1 {
		return "", fmt.Errorf("kube_env.yaml has %d hashes of the node configuration", n)
	}
	return bootHash.ReplaceAllLiteralString(kubeEnv, "NodeupConfigHash: "+hash), nil
}

// withNames sets the additional names of the API server's certificate in a node configuration.
func withNames(config []byte, names []string) ([]byte, error) {
	config = certificateNames.ReplaceAllLiteral(config, nil)
	at := assets.FindAllIndex(config, -1)
	if len(at) != 1 {
		return nil, errors.New("it has no Assets")
	}
	return bytes.Join([][]byte{config[:at[0][0]], []byte("ApiserverAdditionalIPs:\n" + yamlList("", names)), config[at[0][0]:]}, nil), nil
}

// withoutProtokube takes protokube from a worker that boots with addresses; kOps gives
// it only to those that gossip (v1.36.2, pkg/nodemodel/nodeupconfigbuilder.go:367).
func withoutProtokube(config []byte) []byte { return protokube.ReplaceAllLiteral(config, nil) }

// yamlList writes items as kOps's YAML, which quotes few of them.
func yamlList(indent string, items []string) string {
	var b strings.Builder
	for _, item := range items {
		text, _ := yaml.Marshal(item) // a string always marshals
		b.WriteString(indent + "- " + string(text))
	}
	return b.String()
}

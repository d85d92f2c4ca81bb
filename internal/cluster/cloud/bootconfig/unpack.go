package bootconfig

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/humanize"
)

// unpacker collects the contents of one user-data.
type unpacker struct {
	left        int             // bytes that may still be unpacked
	hereDocs    int             // here-documents so far
	boot        []byte          // the boot YAML; nil until found
	boothook    string          // Muster's; empty if there is none
	preserves   bool            // it has the boothook that preserves the hosts block
	hosts       cloudinit.Hosts // the setting of the cloud-config parts so far
	wrappings   []string        // formats seen, for errors
	credentials map[string]bool // names of variables with secrets
	releases    map[string]bool // kOps releases in nodeup's URLs
	read        map[string]bool // texts of a cloud-config so far: aliases repeat them
}

// seenBefore reports whether a text was read before. Reading it again would add nothing, and a cloud-config with aliases can
// repeat a long one thousands of times.
func (f *unpacker) seenBefore(text []byte) bool {
	if f.read[string(text)] {
		return true
	}
	if f.read == nil {
		f.read = map[string]bool{}
	}
	f.read[string(text)] = true
	return false
}

// setBoot records the boot YAML.
func (f *unpacker) setBoot(boot []byte) error {
	if f.boot != nil && !bytes.Equal(bytes.TrimSpace(f.boot), bytes.TrimSpace(boot)) {
		return fmt.Errorf("user-data contains two different %s; cannot tell which one the instance would use", fileName)
	}
	f.boot = boot
	return nil
}

// unpack unpacks data of any supported format.
func (f *unpacker) unpack(data []byte, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("user-data is wrapped more than %d times", maxDepth)
	}
	text := bytes.TrimSpace(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")))
	switch {
	case bytes.HasPrefix(data, []byte{0x1f, 0x8b}):
		f.recordEncodingLayer("gzip")
		plain, err := f.gunzip(data)
		if err != nil {
			return err
		}
		return f.unpack(plain, depth+1)
	case isMultipart(text):
		f.recordEncodingLayer("MIME")
		return f.unpackMultipart(text, depth)
	case bytes.HasPrefix(text, []byte("#cloud-config")):
		f.recordEncodingLayer("cloud-init")
		return f.unpackCloudConfig(text, depth)
	case bytes.HasPrefix(text, []byte("#include")):
		return errors.New("user-data is a list of URLs (#include), which Muster does not download")
	case bytes.HasPrefix(text, []byte("#!")), bytes.Contains(text, []byte("<<")):
		f.recordEncodingLayer("shell script")
		return f.unpackShell(text, depth)
	case isBootYAML(text):
		f.recordEncodingLayer("boot YAML")
		return f.setBoot(text)
	}
	if plain, err := f.unbase64(text); err == nil && len(plain) > 0 {
		f.recordEncodingLayer("base64")
		return f.unpack(plain, depth+1)
	}
	if !utf8.Valid(text) {
		f.recordEncodingLayer("binary data")
	}
	f.scanReleaseAndSecrets(text)
	return nil
}

func (f *unpacker) recordEncodingLayer(formatName string) {
	f.wrappings = append(f.wrappings, formatName)
}

// isBootYAML recognises a bare boot YAML by fields that it always has; up to kOps 1.26 it has no ClusterName.
func isBootYAML(text []byte) bool {
	has := func(key string) bool {
		return bytes.HasPrefix(text, []byte(key)) || bytes.Contains(text, []byte("\n"+key))
	}
	return has("InstanceGroupName:") && (has("ClusterName:") || has("NodeupConfigHash:"))
}

// countBytes counts n unpacked bytes.
func (f *unpacker) countBytes(n int) error {
	if f.left -= n; f.left < 0 {
		return fmt.Errorf("user-data unpacks to more than %d bytes", MaxUnpacked)
	}
	return nil
}

// readAll reads r to its end, within the limit of unpacked bytes.
func (f *unpacker) readAll(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(f.left)+1))
	if err != nil {
		return nil, err
	}
	return data, f.countBytes(len(data))
}

func (f *unpacker) gunzip(data []byte) ([]byte, error) {
	zr, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("unpack gzip in user-data: %w", err)
	}
	plain, err := f.readAll(zr)
	if err != nil {
		return nil, fmt.Errorf("unpack gzip in user-data: %w", err)
	}
	return plain, nil
}

// unbase64 decodes base64 with or without line breaks and padding.
func (f *unpacker) unbase64(text []byte) ([]byte, error) {
	packed := make([]byte, 0, len(text))
	for _, c := range text {
		switch c {
		case ' ', '\t', '\r', '\n', '=':
			// line breaks and padding
		default:
			packed = append(packed, c)
		}
	}
	plain := make([]byte, base64.RawStdEncoding.DecodedLen(len(packed)))
	n, err := base64.RawStdEncoding.Decode(plain, packed)
	if err != nil {
		return nil, errors.New("user-data contains invalid base64")
	}
	return plain[:n], f.countBytes(n)
}

// isMultipart reports whether text begins with the header of a MIME multipart
// message.
func isMultipart(text []byte) bool {
	head := bytes.ToLower(text[:min(len(text), 512)])
	return (bytes.HasPrefix(head, []byte("content-type:")) || bytes.HasPrefix(head, []byte("mime-version:"))) &&
		bytes.Contains(head, []byte("multipart/"))
}

func (f *unpacker) unpackMultipart(text []byte, depth int) error {
	msg, err := mail.ReadMessage(bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("read MIME header of user-data: %w", err)
	}
	_, params, err := mime.ParseMediaType(msg.Header.Get("Content-Type"))
	if err != nil || params["boundary"] == "" {
		return errors.New("user-data is MIME without a boundary")
	}
	parts := multipart.NewReader(msg.Body, params["boundary"])
	for {
		part, err := parts.NextRawPart()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("user-data is truncated MIME: %w", err)
		}
		body, err := f.readAll(part)
		if err != nil {
			return fmt.Errorf("user-data is truncated MIME: %w", err)
		}
		if body, err = f.decodeTransferEncoding(part.Header.Get("Content-Transfer-Encoding"), body); err != nil {
			return err
		}
		// The header of a part may replace the first line that unpack recognizes.
		switch kind := part.Header.Get("Content-Type"); {
		case kind == "text/cloud-boothook" && part.FileName() == cluster.Boothook:
			f.boothook = string(body)
		case kind == "text/cloud-boothook" && part.FileName() == cluster.HostsBoothook:
			f.preserves = true
		case strings.HasPrefix(kind, "multipart/"):
			body = append([]byte("Content-Type: "+kind+"\n\n"), body...)
		case strings.HasPrefix(kind, "text/cloud-config"):
			body = append([]byte("#cloud-config\n"), body...)
		}
		if err := f.unpack(body, depth+1); err != nil {
			return err
		}
	}
}

func (f *unpacker) decodeTransferEncoding(encoding string, body []byte) ([]byte, error) {
	switch strings.ToLower(strings.TrimSpace(encoding)) {
	case "", "7bit", "8bit", "binary":
		return body, nil
	case "base64":
		return f.unbase64(body)
	case "quoted-printable":
		return f.readAll(quotedprintable.NewReader(bytes.NewReader(body)))
	default:
		return nil, fmt.Errorf("user-data has a MIME part in the unknown encoding %q", humanize.Short(encoding))
	}
}

// cloudConfig is the fields of a cloud-config that may contain the boot YAML.
type cloudConfig struct {
	WriteFiles []struct {
		Path     string `yaml:"path"`
		Content  string `yaml:"content"`
		Encoding string `yaml:"encoding"`
	} `yaml:"write_files"`
	RunCmd  any `yaml:"runcmd"`
	BootCmd any `yaml:"bootcmd"`
}

func (f *unpacker) unpackCloudConfig(text []byte, depth int) error {
	config, err := unmarshal[cloudConfig](text)
	if err != nil {
		return fmt.Errorf("user-data is #cloud-config but not YAML: %w", err)
	}
	f.hosts = f.hosts.AfterCloudConfig(text)
	for _, file := range config.WriteFiles {
		if err := f.countBytes(len(file.Path) + len(file.Encoding) + len(file.Content)); err != nil {
			return err
		}
		body, err := f.decodeFileContent(file.Encoding, []byte(file.Content))
		if err != nil {
			return fmt.Errorf("write_files of %q: %w", humanize.Short(file.Path), err)
		}
		if path.Base(file.Path) == fileName {
			if err := f.setBoot(body); err != nil {
				return err
			}
			continue
		}
		if f.seenBefore(body) {
			continue
		}
		if err := f.unpack(body, depth+1); err != nil {
			return err
		}
	}
	for _, commands := range []any{config.BootCmd, config.RunCmd} {
		if err := f.unpackCommands(commands, depth); err != nil {
			return err
		}
	}
	return nil
}

// unpackCommands unpacks cloud-init's commands: shell scripts, or lists of arguments that may include one.
func (f *unpacker) unpackCommands(v any, depth int) error {
	switch v := v.(type) {
	case string:
		if err := f.countBytes(len(v)); err != nil { // as often as aliases name it
			return err
		}
		if text := []byte(v); !f.seenBefore(text) {
			return f.unpackShell(text, depth+1)
		}
	case []any:
		if depth > maxDepth {
			return fmt.Errorf("user-data is wrapped more than %d times", maxDepth)
		}
		for _, item := range v {
			if err := f.unpackCommands(item, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// decodeFileContent decodes cloud-init's encoding of a file.
func (f *unpacker) decodeFileContent(encoding string, body []byte) ([]byte, error) {
	switch strings.ToLower(strings.TrimSpace(encoding)) {
	case "", "text/plain":
		return body, nil
	case "b64", "base64":
		return f.unbase64(body)
	case "gz", "gzip":
		return f.gunzip(body)
	case "gz+b64", "gz+base64", "gzip+b64", "gzip+base64":
		packed, err := f.unbase64(body)
		if err != nil {
			return nil, err
		}
		return f.gunzip(packed)
	default:
		return nil, fmt.Errorf("unknown encoding %q", humanize.Short(encoding))
	}
}

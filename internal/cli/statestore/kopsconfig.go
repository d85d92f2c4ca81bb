package statestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/disk/plaintext"
)

const (
	// stateKey is the only key that kOps reads from its configuration file, in any case.
	stateKey = "kops_state_store"
	// maxConfig is the most bytes that the file may have.
	maxConfig = 1 << 20
)

// yamlLine finds the place in an error of the YAML parser, whose text may quote the file.
var yamlLine = regexp.MustCompile(`line \d+`)

// DefaultState returns the state store that kOps uses without --state: KOPS_STATE_STORE, or else that of the first of
// ~/.kops.yaml and ~/.kops/config that exists (v1.36.2:cmd/kops/root.go, initConfig). It is empty if there is none.
func DefaultState() (string, error) {
	home, _ := os.UserHomeDir() // without one, there is no file
	if state := os.Getenv("KOPS_STATE_STORE"); state != "" || home == "" {
		return state, nil
	}
	for _, path := range []string{filepath.Join(home, ".kops.yaml"), filepath.Join(home, ".kops", "config")} {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		state, err := stateInFile(path, info)
		if err != nil {
			return "", console.Usagef("%s %w; correct the file, or give --state", path, err)
		}
		return state, nil
	}
	return "", nil
}

// stateInFile returns the state store in a configuration file of kOps. An error continues a sentence about the file.
func stateInFile(path string, info fs.FileInfo) (string, error) {
	if !info.Mode().IsRegular() || info.Size() > maxConfig {
		return "", errors.New("is not a file of at most 1 MiB")
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", errors.New("cannot be read: " + errors.Unwrap(err).Error())
	}
	if data, err = plaintext.Decode(data); err != nil {
		return "", err
	}
	const form = `"` + stateKey + `: s3://BUCKET"`
	var settings map[string]any
	if err := yaml.Unmarshal(data, &settings); err != nil {
		where := ""
		if line := yamlLine.FindString(err.Error()); line != "" {
			where = " (" + line + ")"
		}
		return "", errors.New("is not YAML of the form " + form + where)
	}
	found := ""
	for key, value := range settings {
		switch state, isText := value.(string); {
		case !strings.EqualFold(key, stateKey), value == nil:
		case !isText:
			return "", errors.New("has a " + key + " that is not of the form " + form)
		case found != "" && found != state:
			return "", errors.New("names two state stores")
		default:
			found = state
		}
	}
	return strings.TrimSpace(found), nil
}

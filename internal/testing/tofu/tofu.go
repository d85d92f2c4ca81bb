// Package tofu lets tests run the real OpenTofu with the real AWS provider, which make opentofu installs below bin/.
// Nothing is downloaded. The provider finds AWS as any program with AWS's SDK does, by AWS_ENDPOINT_URL for example.
package tofu

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// mirrorName is the directory below bin/ with the provider, in the unpacked layout of a filesystem mirror.
const mirrorName = "_terraform-providers"

// Path returns the path of OpenTofu below bin.
func Path(bin string) string { return filepath.Join(bin, "tofu") }

// Environ writes a CLI configuration and a provider mirror into dir. It returns the environment variables, as NAME=VALUE,
// with which OpenTofu uses them.
func Environ(bin, dir string) ([]string, error) {
	installed := filepath.Join(bin, mirrorName)
	providers, _ := filepath.Glob(filepath.Join(installed, "*", "hashicorp", "aws", "*", "*", "terraform-provider-aws*")) // fails only for a bad pattern
	if _, err := os.Stat(Path(bin)); err != nil || len(providers) != 1 {
		return nil, fmt.Errorf("OpenTofu or its AWS provider is not in %s; make opentofu installs them", bin)
	}
	mirror, config := filepath.Join(dir, "providers"), filepath.Join(dir, "tofurc")
	err := errors.Join(
		writeLauncher(filepath.Join(mirror, strings.TrimPrefix(providers[0], installed)), providers[0]),
		os.WriteFile(config, fmt.Appendf(nil, "provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", mirror), 0o644),
	)
	if err != nil {
		return nil, fmt.Errorf("configure OpenTofu: %w", err)
	}
	return []string{
		"TF_CLI_CONFIG_FILE=" + config, "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "TF_INPUT=0",
		// The provider sleeps before it polls a new or changed resource, a minute for a load balancer. With the variables of its
		// own replay tests it polls at once (terraform-provider-aws, internal/retry/state.go). It still makes every call.
		"VCR_MODE=REPLAY_ONLY", "VCR_PATH=" + dir,
	}, nil
}

// writeLauncher writes a script that runs a provider. Every OpenTofu command computes the checksum of what the mirror has,
// and the provider itself is 1.3 GB.
func writeLauncher(path, provider string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\"\n", provider), 0o755)
}

// Command dist makes the parts of a release for which GoReleaser would need a container engine or another tool. mk/dist.mk and
// .goreleaser.yaml run it. No binary of Muster links it.
//
//	dist checksums DIR              print the checksums that are linked into muster
//	dist finish DIR CHECKSUMS       verify those checksums, and write the images and the SBOM into DIR
//	dist fleet-image MUSTER KOPS TO write the image of a fleet's Job
//
// DIR is where GoReleaser has put the binaries. The environment has DIST_VERSION, DIST_LICENSE and SOURCE_DATE_EPOCH.
package main

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/binscan"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/packaging/image"
)

const muster = "muster"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	epoch, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w; run make dist in a git clone", err)
	}
	b := build{version: "v" + os.Getenv("DIST_VERSION"), license: os.Getenv("DIST_LICENSE"), created: time.Unix(epoch, 0)}
	is := func(command string, operands int) bool { return len(args) == 1+operands && args[0] == command }
	switch {
	case is("checksums", 1):
		sums, err := b.agentAndPeerChecksums(args[1])
		fmt.Println(sums)
		return err
	case is("finish", 2):
		if err := b.verifyChecksums(args[1], args[2]); err != nil {
			return err
		}
		return errors.Join(b.writeImages(args[1]), b.writeSBOM(args[1]))
	case is("fleet-image", 3):
		fleet := b.newImage("muster-fleet", map[string][]string{muster: {args[1]}, "kops": {args[2]}})
		fleet.User, fleet.Env = "65532:65532", []string{"KOPS=/kops"}
		return writeImage(args[3], fleet)
	}
	return errors.New("unknown arguments; see go doc ./packaging/dist")
}

// A build has what all files of a release have in common.
type build struct {
	version string
	license string
	created time.Time
}

// findBinaries returns the paths of a binary for the platforms that match a pattern such as linux_*. GoReleaser names a directory after
// each build and its target.
func findBinaries(dir, binary, platform string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, binary+"_"+platform+"_*", binary+"*")) // the pattern is valid
	return paths
}

func (b build) newImage(name string, binaries map[string][]string) image.Image {
	return image.Image{Name: name, Version: b.version, Created: b.created, License: b.license, Binaries: binaries}
}

// imageOf returns the image of a binary. That of muster has the node binaries as well, which rehearsals run.
func (b build) imageOf(dir, binary string) image.Image {
	binaries := map[string][]string{muster: findBinaries(dir, binary, "linux_*")}
	if binary == muster {
		for _, name := range []string{release.Agent, release.Peer} {
			binaries[name] = findBinaries(dir, name, "linux_*")
		}
	}
	return b.newImage(binary, binaries)
}

func (b build) agentAndPeerChecksums(dir string) (release.Checksums, error) {
	sums := release.Checksums{}
	for _, binary := range []string{release.Agent, release.Peer} {
		for _, arch := range kopshook.Architectures() {
			for _, path := range findBinaries(dir, binary, "linux_"+arch) {
				data, err := os.ReadFile(path)
				if err != nil {
					return nil, err
				}
				sums[release.FileName(binary, arch)] = fmt.Sprintf("%x", sha256.Sum256(data))
			}
		}
	}
	var err error
	sums[release.AgentImage], err = b.imageOf(dir, release.Agent).Write(io.Discard)
	return sums, err
}

// verifyChecksums checks that the second build of the node binaries has the checksums that were linked into muster
// after the first.
func (b build) verifyChecksums(dir, linked string) error {
	sums, err := b.agentAndPeerChecksums(dir)
	if err == nil && sums.String() != linked {
		err = fmt.Errorf("muster is linked with checksums %s, but the node binaries now have %s; did a file change during the build?", linked, sums)
	}
	return err
}

func (b build) writeImages(dir string) error {
	for _, binary := range []string{muster, release.Agent, release.Peer} {
		if err := writeImage(filepath.Join(dir, binary+".oci.tar"), b.imageOf(dir, binary)); err != nil {
			return err
		}
	}
	return nil
}

func writeImage(path string, i image.Image) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = i.Write(f)
	if err = cmp.Or(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// writeSBOM lists the modules that the linker recorded in each binary, and Go's standard library, which scanners match by that name.
func (b build) writeSBOM(dir string) error {
	var report binscan.Report
	for _, binary := range []string{muster, release.Agent, release.Peer} {
		for _, path := range findBinaries(dir, binary, "*_*") {
			p, err := binscan.ReadFile(path)
			if err != nil {
				return err
			}
			target := strings.Split(filepath.Base(filepath.Dir(path)), "_") // BINARY_OS_ARCH_LEVEL
			p.Path, p.Module.Version = target[1]+"-"+target[2]+"/"+filepath.Base(path), b.version
			p.Modules = append(p.Modules, binscan.Module{Path: "stdlib", Version: strings.TrimPrefix(p.Go, "go")})
			report.Binaries = append(report.Binaries, p)
		}
	}
	data, err := binscan.SBOM(report, b.version)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "muster.cdx.json"), data, 0o644)
}

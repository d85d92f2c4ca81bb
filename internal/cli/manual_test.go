package cli_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

// manualPages returns what people read to use Muster or to change it.
func manualPages(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "docs/*.md"))
	if err != nil || len(files) < 10 {
		t.Fatalf("docs: %d files, %v", len(files), err)
	}
	for _, f := range []string{"README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", ".ci/README.md"} {
		files = append(files, filepath.Join(root, f))
	}
	pages := make(map[string]string, len(files))
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		name, err := filepath.Rel(root, f)
		if err != nil {
			t.Fatal(err)
		}
		pages[name] = string(text)
	}
	return pages
}

var (
	// fence begins or ends a block of code.
	fence = regexp.MustCompile("^```(.*)$")
	// prompted is a command of ours in a transcript, perhaps root's.
	prompted = regexp.MustCompile(`^[$#] (muster.*)$`)
)

// commandLines returns the command lines in a page's blocks of code, in order: indented
// lines and shell scripts as they stand, and in a transcript what follows a prompt.
func commandLines(page string) (lines []string) {
	inside, language, blank := false, "", true
	for line := range strings.Lines(continued.ReplaceAllString(page, " ")) {
		line = strings.TrimSuffix(line, "\n")
		if m := fence.FindStringSubmatch(line); m != nil {
			inside, language = !inside, m[1]
			continue
		}
		command, indented := strings.CutPrefix(line, "    ")
		switch {
		case inside && language == "sh":
			lines = append(lines, strings.TrimSpace(line))
		case inside:
			if m := prompted.FindStringSubmatch(line); m != nil {
				lines = append(lines, m[1])
			}
		case indented && blank:
			lines = append(lines, strings.TrimSpace(command))
		}
		blank = line == "" || indented && blank
	}
	return slices.DeleteFunc(lines, func(l string) bool { return l == "" || l[0] == '#' })
}

// shellWord is a word of a command line, with quotes as they stand.
var shellWord = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"])+`)

// words returns the words of a command line up to its end: a comment, a redirection or
// another command.
func words(line string) (all []string) {
	for _, w := range shellWord.FindAllString(line, -1) {
		if strings.ContainsAny(w[:1], "#>|&;") || w == "2>" {
			break
		}
		all = append(all, strings.NewReplacer("'", "", `"`, "").Replace(w))
	}
	return all
}

// parsed has the real command read a line; it does not run.
func parsed(args []string) (*cobra.Command, error) {
	all := cli.Commands()
	all.InitDefaultCompletionCmd(args...)
	cmd, rest, err := all.Find(args)
	if err != nil {
		return nil, err
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil {
		return nil, err
	}
	return cmd, cmd.ValidateArgs(cmd.Flags().Args())
}

// nodeProgram asks a program of nodes for help with a command, which has to name the flags.
func nodeProgram(program string, args []string) error {
	verb := slices.DeleteFunc(slices.Clone(args[:min(1, len(args))]), func(w string) bool { return w[0] == '-' })
	help, err := exec.Command(program, append(verb, "--help")...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("--help: %w: %s", err, help)
	}
	for _, w := range args {
		name, _, _ := strings.Cut(w, "=")
		if strings.HasPrefix(w, "--") && !bytes.Contains(help, []byte(name)) {
			return fmt.Errorf("its help has no %s", name)
		}
	}
	return nil
}

// targets reports words after make that are none of its targets.
func targets(makefile []byte, args []string) error {
	for _, a := range args {
		if !strings.Contains(a, "=") && !bytes.Contains(makefile, []byte("\n"+a+":")) {
			return fmt.Errorf("there is no target %s", a)
		}
	}
	return nil
}

// packages reports folders that are not there.
func packages(args []string) error {
	for _, a := range args {
		if !strings.HasPrefix(a, "./") {
			continue
		}
		if _, err := os.Stat(filepath.Join(root, a)); err != nil {
			return err
		}
	}
	return nil
}

// TestEveryCommandLineIsTakenByItsProgram reads the blocks of code of every page as a
// shell would, and has each program read what is for it.
func TestEveryCommandLineIsTakenByItsProgram(t *testing.T) {
	makefiles, _ := filepath.Glob(filepath.Join(root, "mk", "*.mk"))
	var makefile []byte
	for _, file := range append(makefiles, filepath.Join(root, "Makefile")) {
		rules, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		makefile = append(makefile, rules...)
	}
	checked := make(map[string]int)
	for name, page := range manualPages(t) {
		for _, line := range commandLines(page) {
			said := words(line)
			if len(said) == 0 {
				continue
			}
			program, args := said[0], said[1:]
			var err error
			switch program {
			case "muster":
				_, err = parsed(args)
			case "muster-agent", "muster-peer":
				err = nodeProgram(program, args)
			case "make":
				err = targets(makefile, args)
			case "go":
				err = packages(args)
			}
			if checked[program]++; err != nil {
				t.Errorf("%s: %s: %v", name, line, err)
			}
		}
	}
	for program, least := range map[string]int{"muster": 70, "muster-agent": 5, "muster-peer": 1, "make": 5} {
		if checked[program] < least {
			t.Errorf("%d command lines of %s were found; the test looked at the wrong thing", checked[program], program)
		}
	}
}

func TestALineThatNoCommandTakesIsNoticed(t *testing.T) {
	for _, line := range []string{"muster plan cluster --too none", "muster iam proof", "muster report verify", "muster plan -f a --max-away many"} {
		if _, err := parsed(words(line)[1:]); err == nil {
			t.Errorf("%q passes for a command line", line)
		}
	}
}

// offline are the commands that need neither a cluster nor a cloud: from files, or with a
// state store that is a directory.
var offline = []string{
	"muster plan", "muster explain", "muster completion bash", "muster get clusters", "muster get instancegroups", "muster edit cluster",
	"muster replace", "muster validate cluster", "muster export cluster", "muster create cluster", "muster uninstall", "muster init",
	"muster token create", "muster iam prove", "muster iam diff", "muster iam render", "muster iam operator-policy",
}

// needsNoCluster reports whether a parsed command line can run anywhere.
func needsNoCluster(cmd *cobra.Command) bool {
	switch path := cmd.CommandPath(); path {
	case "muster audit cluster":
		return cmd.Flags().Changed("filename")
	case "muster iam audit":
		return strings.HasSuffix(cmd.Flags().Arg(0), ".json")
	default:
		return slices.Contains(offline, path)
	}
}

// prepare writes the files that pages speak of into the working directory, and the
// example cluster into a state store.
func prepare(t *testing.T, examples, store string) {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join(examples, "atlas.k8s.local.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	policy := []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "ec2:DescribeInstances", "Resource": "*"}]}`)
	files := map[string][]byte{"cluster.yaml": manifest, "new.json": policy, "old.json": policy, "nodes.json": policy}
	for _, doc := range bytes.Split(manifest, []byte("\n---\n")) {
		key := "config"
		if name := regexp.MustCompile(`(?m)^  name: (.*)$`).FindSubmatch(doc); !bytes.Contains(doc, []byte("kind: Cluster\n")) {
			key = "instancegroup/" + string(name[1])
		}
		files[filepath.Join(strings.TrimPrefix(store, "file://"), "atlas.k8s.local", key)] = doc
	}
	for path, data := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(examples, "examples"); err != nil {
		t.Fatal(err)
	}
}

// runPage runs a page's command lines that need no cluster, in a directory with the files
// that pages speak of, and returns their number.
func runPage(t *testing.T, page, examples string) (ran int) {
	dir := t.TempDir()
	t.Chdir(dir)
	store := "file://" + dir + "/state"
	t.Setenv("KOPS_STATE_STORE", store)
	t.Setenv("KOPS_CLUSTER_NAME", "atlas.k8s.local")
	prepare(t, examples, store)
	run := func(line string, args []string) {
		t.Helper()
		var errw bytes.Buffer
		code := cli.Run(t.Context(), console.Streams{In: strings.NewReader("y\n"), Out: io.Discard, Err: &errw}, args)
		if code != cli.ExitOK && code != cli.ExitFindings {
			t.Errorf("%s: exit code %d: %s", line, code, errw.String())
		}
	}
	for _, before := range []string{"plan -f cluster.yaml -o plan.yaml", "init --name home.example --control-plane cp-1=10.0.0.1 --out muster"} {
		run(before, strings.Fields(before))
	}
	here := strings.NewReplacer("/etc/muster", dir+"/muster/nodes/cp-1", "s3://kops-state", store)
	for _, line := range commandLines(page) {
		args := words(line)
		if len(args) == 0 || args[0] != "muster" {
			continue
		}
		cmd, err := parsed(args[1:])
		if err != nil || !needsNoCluster(cmd) {
			continue
		}
		if cmd.Name() == "init" && !cmd.Flags().Changed("add") {
			os.RemoveAll("muster") // the page makes its own
		}
		if cmd.Parent().Name() != "iam" { // policies are for buckets, which nobody asks
			for i := range args {
				args[i] = here.Replace(args[i])
			}
		}
		run(line, args[1:])
		ran++
	}
	return ran
}

func TestCommandLinesThatNeedNoClusterRun(t *testing.T) {
	examples, err := filepath.Abs(filepath.Join(root, "examples"))
	if err != nil {
		t.Fatal(err)
	}
	ran := 0
	for name, page := range manualPages(t) {
		t.Run(name, func(t *testing.T) { ran += runPage(t, page, examples) })
	}
	if ran < 25 {
		t.Errorf("%d command lines ran; the test looked at the wrong thing", ran)
	}
}

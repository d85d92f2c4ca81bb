package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

// checkCommandsAndFlags passes every flag in help.txt to its command. A final --help stops the command once it has parsed them.
func checkCommandsAndFlags(w *workdir) {
	commands, flags := 0, 0
	w.edit("help.txt", "/srv/op/muster-lab", filepath.Join(os.TempDir(), "muster-lab")) // a default that depends on $TMPDIR
	for section := range strings.SplitSeq("\n"+w.read("help.txt"), "\n$ ") {
		command, help, ok := strings.Cut(strings.Replace(section, " --help-all\n", " --help\n", 1), " --help\n")
		if !ok {
			continue
		}
		commands++
		if strings.HasPrefix(command, "muster-") {
			flags += checkDaemonHelp(w, command, help)
		} else {
			flags += checkMusterHelp(w, strings.Fields(command)[1:], help)
		}
	}
	w.Logf("%d commands, %d flags", commands, flags)
}

// sampleValues has a value for each kind that help.txt names. A flag whose kind is not listed must take any text.
var sampleValues = map[string]string{
	"duration": "1m30s", "DURATION": "1m30s", "TIME": "1m30s",
	"int": "3", "uint16": "65535", "port": "443", "PORT": "443", "nodes": "3", "workers": "3", "place": "1", "waves": "1,2",
	"amount": "3", "number": "3", "index": "0", "pods": "kube-system/a-*", "strings": "kube-system/a-*",
	"CLUSTER=CONTEXT": "a=b", "release": "1.37",
	"ADDRESS": "127.0.0.2", "ADDRESS[:PORT],...": "127.0.0.2,127.0.0.3:3999", "CIDR,...": "10.0.0.0/8,172.16.0.0/12",
}

func sampleValue(kind string) string {
	if value, ok := sampleValues[kind]; ok {
		return value
	}
	return "text"
}

// changedDefaults are the flags whose default was corrected, with the reason. CHANGELOG.md has each of them.
var changedDefaults = map[string]string{
	"join-timeout": "15 minutes, as long as kops rolling-update waits for a cluster to validate",
	"max-away":     "the spec's rollingUpdate, which kops rolling-update follows too; all workers on AWS if that sets no limit",
	"partition":    "that of the cluster's region; aws was wrong in China and GovCloud",
}

// secondNames are the commands that now have only their other name. CHANGELOG.md has each of them.
var secondNames = map[string]string{
	"reconcile status": "status", "reconcile approve": "approve", "reconcile rollback": "rollback",
	"reconcile release": "approve", "fleet release": "fleet approve",
}

var (
	// A flag is followed by the kind of its value, and then by two spaces or a line break.
	musterFlag    = regexp.MustCompile(`(?m)^  (?:-(\w), |    )--([\w-]+)(?: (\S+(?: or \S+)?))?(.*(?:\n {10}.*)*)`)
	musterDefault = regexp.MustCompile(`\(default\s+"?([^\s")]+)"?\)$`)
	musterAliases = regexp.MustCompile(`\nAliases:\n(.*)`)
)

// checkMusterHelp checks one command of muster, and returns the number of its flags.
func checkMusterHelp(w *workdir, path []string, help string) int {
	if other, ok := secondNames[strings.Join(path, " ")]; ok {
		path = strings.Fields(other)
	}

	name := strings.Join(append([]string{"muster"}, path...), " ")
	root := cli.Commands()
	root.InitDefaultCompletionCmd()
	cmd, rest, err := root.Find(path)
	if err != nil || len(rest) > 0 {
		w.Errorf("%s is gone: %v", name, err)
		return 0
	}
	if aliases := musterAliases.FindStringSubmatch(help); aliases != nil {
		for alias := range strings.SplitSeq(strings.TrimSpace(aliases[1]), ", ") {
			if alias != cmd.Name() && alias != "release" && !cmd.HasAlias(alias) {
				w.Errorf("%s has lost its alias %s", name, alias)
			}
		}
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()

	_, list, _ := strings.Cut(help, "\nUsage:\n") // flags may be under any heading
	flags := musterFlag.FindAllStringSubmatch(list, -1)
	if len(flags) == 0 {
		w.Fatalf("found no flag in the help of %s", name)
	}
	args := slices.Clone(path)
	for _, match := range flags {
		short, long, kind, usage := match[1], match[2], match[3], match[4]
		if strings.Contains(kind, `[="`) { // its value is optional
			kind = ""
		}
		f := cmd.Flag(long)
		if f == nil {
			w.Errorf("%s --%s is gone", name, long)
			continue
		}
		if change := flagChange(f, short, kind, usage); change != "" {
			w.Errorf("%s --%s %s", name, long, change)
		}
		if args = append(args, "--"+long); kind != "" {
			args = append(args, sampleValue(kind))
		}
	}
	var output strings.Builder
	if code := cli.Run(w.Context(), console.Streams{In: strings.NewReader(""), Out: &output, Err: &output}, append(args, "--help")); code != 0 {
		w.Errorf("muster %s exits %d: %s", strings.Join(args, " "), code, &output)
	}
	return len(flags)
}

// flagChange says how a flag differs from its entry in a release's help; empty if it does not.
func flagChange(f *pflag.Flag, short, kind, usage string) string {
	usage = strings.Join(strings.Fields(usage), " ")
	_, repeats := f.Value.(pflag.SliceValue)
	repeats = repeats || f.Value.Type() == "stringToString"
	was := musterDefault.FindStringSubmatch(usage)
	switch {
	case short != "" && f.Shorthand != short:
		return "has lost its shorthand -" + short
	case kind == "" && f.NoOptDefVal == "":
		return "now needs a value"
	case kind != "" && f.NoOptDefVal != "":
		return "no longer takes a value"
	case !repeats && (strings.Contains(usage, "may be repeated") || strings.Contains(usage, "once for each")):
		return "can no longer be repeated"
	case was != nil && f.DefValue != was[1] && !strings.Contains(f.Usage, was[0]) && changedDefaults[f.Name] == "":
		return "has lost its default " + was[1]
	}
	return ""
}

// The help of the daemons has some commands and flags only in its synopsis or in sentences.
var daemonSynopses = map[string][]string{
	"muster-agent":          {"--config none.yaml", "check --config none.yaml --before-join", "status --config none.yaml -o json", "cleanup --config none.yaml --yes"},
	"muster-peer":           {"--config none.yaml", "check --config none.yaml --before-join", "status --config none.yaml -o json", "cleanup --config none.yaml --yes"},
	"muster-peer protokube": {"--dns-internal-suffix text --dns-update-interval 5 --remove-dns-names text --zone text -z text -v 4"},
	"muster-peer takeover":  {"--yes"},
}

var daemonFlag = regexp.MustCompile(`(?m)^  (--[\w-]+)(?: (\S+))?(?: |$)`)

// checkDaemonHelp checks one command of muster-agent or muster-peer, and returns the number of flags in its list.
func checkDaemonHelp(w *workdir, command, help string) int {
	parses := func(line string) {
		w.run(2, line+" --no-such-flag --help") // or the next line would prove nothing
		w.run(0, line+" --help")
	}
	if !strings.Contains(command, " ") {
		// --help hides an unknown verb. Without it, each verb gets as far as its configuration.
		for _, args := range daemonSynopses[command] {
			w.contains(w.run(2, command+" "+args).stderr, "none.yaml")
		}
		w.contains(w.run(0, command+" version").stdout, command)
		return 0
	}
	args := daemonSynopses[command]
	flags := daemonFlag.FindAllStringSubmatch(help, -1)
	for _, match := range flags {
		if args = append(args, match[1]); match[2] != "" {
			args = append(args, sampleValue(match[2]))
		}
	}
	line := command + " " + strings.Join(args, " ")
	parses(line)
	switch command {
	case "muster-agent hold": // which muster-peer has too
		parses(strings.Replace(line, "muster-agent", "muster-peer", 1))
	case "muster-peer protokube": // the verb is optional
		parses(strings.Replace(line, "protokube", "", 1))
	case "muster-peer takeover":
		parses("muster-peer release --yes --timeout 1m")
	}
	return len(flags)
}

// Command demo runs muster migrate on a simulated cluster. make demo builds and starts it.
//
// The commands, their screens, the planner, the engine and the executor are those of the released muster. AWS, kOps, the Kubernetes API
// and the nodes are the fakes that the engine's tests use. They run in this process, which opens no network connection.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
)

func main() {
	speed := flag.Int("speed", 60, "how many times as fast as the real clock the simulated clock runs; 0 for no limit")
	flag.Parse()
	run(*speed, newSimulation)
}

// run plays the demo on the clusters that create returns, and exits.
func run(speed int, create func(context.Context, *testing.T) (*simulation, error)) {
	home, err := isolate()
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
	exit := func(code int) {
		os.RemoveAll(home)
		os.Exit(code)
	}
	simulate(speed, exit, func(t *testing.T, c *clock) error {
		s := story{
			streams: console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}, clock: c,
			newCluster: func(ctx context.Context) (*simulation, error) { return create(ctx, t) },
		}
		return s.play(t.Context())
	})
}

const kubeconfig = `current-context: ` + clusterName + `
contexts: [{name: ` + clusterName + `, context: {cluster: atlas}}]
clusters: [{name: atlas, cluster: {server: 'http://api.atlas.invalid'}}]
`

// isolate replaces the environment, so that the demo neither reads nor changes the user's credentials, kubeconfig and cache, and finds
// none of the user's programs. It returns the temporary home directory, which the caller removes.
func isolate() (home string, err error) {
	if home, err = os.MkdirTemp("", "muster-demo-"); err != nil {
		return "", err
	}
	env := map[string]string{
		"TERM": os.Getenv("TERM"), "NO_COLOR": os.Getenv("NO_COLOR"), "TZ": "UTC",
		"HOME": home, "TMPDIR": home, "KUBECONFIG": filepath.Join(home, "kubeconfig"),
		"KOPS_STATE_STORE": stateURL, "KOPS": newKops,
	}
	os.Clearenv()
	for name, value := range env {
		if err := os.Setenv(name, value); err != nil {
			return home, err
		}
	}
	return home, os.WriteFile(env["KUBECONFIG"], []byte(kubeconfig), 0o600)
}

package takeover

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/packaging"
)

func TestStatusReportsWhatRunsInProtokubesUnit(t *testing.T) {
	running := Unit{Loaded: true, Active: true, MainPID: 7}
	for _, tt := range []struct {
		name           string
		unit           Unit
		taken, answers bool
		files          map[string]string
		want           string
	}{
		{name: "muster-peer answers", unit: running, taken: true, answers: true, want: "<nil>"},
		{name: "not a kOps node", want: "<nil>"},
		{name: "a node daemon is configured", unit: running, files: map[string]string{nodeConfigPath: ""}, want: "<nil>"},
		{name: "no takeover", unit: running, want: "protokube runs on this node, not muster-peer"},
		{name: "stopped", unit: Unit{Loaded: true}, taken: true, want: "protokube.service is not running"},
		{
			name: "fallback to protokube", unit: running, taken: true, files: map[string]string{"proc/7/cmdline": fallbackPath + "\x00--cloud=aws\x00"},
			want: "protokube runs instead of muster-peer, which could not start; journalctl -u protokube",
		},
		{name: "muster-peer is silent", unit: running, taken: true, want: "does not respond: connection refused"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, systemd, _ := newPlace(t)
			systemd.unit = tt.unit
			var err error
			if tt.taken {
				err = p.writeDropIn()
			}
			for name, text := range tt.files {
				err = errors.Join(err, p.writeFile(name, text))
			}
			if err != nil {
				t.Fatal(err)
			}
			err = p.diagnose(t.Context(), func() error {
				if tt.answers {
					return nil
				}
				return syscall.ECONNREFUSED
			})
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
	if !strings.Contains(packaging.ProtokubeDropIn, "MUSTER_PROTOKUBE="+fallbackPath+"\n") {
		t.Errorf("the drop-in does not mount protokube at %s", fallbackPath)
	}
}

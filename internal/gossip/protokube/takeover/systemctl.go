package takeover

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

const unitName = "protokube.service"

// minSystemd has BindReadOnlyPaths and NotifyAccess as the drop-in uses them (systemd's NEWS, version 233).
const minSystemd = 233

// Systemctl implements Systemd by running systemctl.
type Systemctl struct{}

// Unit returns whether protokube.service is loaded and active, and its main PID.
func (s Systemctl) Unit(ctx context.Context) (Unit, error) {
	text, err := s.run(ctx, "show", "-p", "LoadState,ActiveState,MainPID", unitName)
	if err != nil {
		return Unit{}, err
	}
	u := Unit{Loaded: strings.Contains(text, "LoadState=loaded\n"), Active: strings.Contains(text, "ActiveState=active\n")}
	for line := range strings.Lines(text) {
		if pid, ok := strings.CutPrefix(strings.TrimSpace(line), "MainPID="); ok {
			if u.MainPID, err = strconv.Atoi(pid); err != nil {
				return u, fmt.Errorf("systemctl show %s: %w", unitName, err)
			}
		}
	}
	return u, nil
}

// Restart reloads systemd's unit files and restarts protokube.service.
func (s Systemctl) Restart(ctx context.Context) error {
	if _, err := s.run(ctx, "daemon-reload"); err != nil {
		return err
	}
	_, err := s.run(ctx, "restart", unitName)
	return err
}

// check returns an error if systemd cannot do what the drop-in asks for.
func (s Systemctl) check(ctx context.Context) error {
	text, err := s.run(ctx, "--version")
	if err != nil {
		return err
	}
	fields := strings.Fields(text)
	if len(fields) < 2 {
		return fmt.Errorf("unexpected output of systemctl --version: %q", text)
	}
	// Some distributions write 255.4-1.
	number, _, _ := strings.Cut(fields[1], ".")
	if version, err := strconv.Atoi(number); err != nil || version < minSystemd {
		return usageError{fmt.Errorf("systemd %s is too old to run muster-peer in protokube's unit, which needs version %d; protokube keeps running", fields[1], minSystemd)}
	}
	return nil
}

func (s Systemctl) run(ctx context.Context, args ...string) (output string, err error) {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

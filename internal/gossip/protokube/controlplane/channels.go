package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// applyTimeout bounds one channel. The next time goes on with the add-ons that are left.
const applyTimeout = 10 * time.Minute

// applyChannels applies every channel, also after one that fails, and returns the add-ons that were updated.
func (c Config) applyChannels(ctx context.Context, _ *apiClient, write bool) (updated []string, err error) {
	for _, channel := range c.Channels {
		names, failed := c.applyChannel(ctx, channel, write)
		updated = append(updated, names...)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", redactURLSecrets(channel, channel), failed))
		}
	}
	return updated, err
}

// applyChannel runs kOps's channels binary for one channel. Its output is defined in channels/pkg/cmd/apply_channel.go
// and channels/cmd/channels/main.go.
func (c Config) applyChannel(ctx context.Context, channel string, write bool) (updated []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	args := []string{"apply", "channel", channel}
	if write {
		args = append(args, "--yes")
	}
	var stdout, stderr tailBuffer
	cmd := exec.CommandContext(ctx, c.Binary, args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.Kubeconfig) // the inherited variables have the credentials for the state store
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, time.Second
	err = cmd.Run()
	for line := range strings.Lines(string(stdout)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "Updated "); ok {
			updated = append(updated, strings.Trim(name, `"`))
		}
	}
	switch reason := stderr.lastParagraph(); {
	case err == nil:
	case ctx.Err() != nil:
		err = fmt.Errorf("%s timed out", c.Binary)
	case reason != "":
		err = errors.New(humanize.Line(redactURLSecrets(reason, channel)))
	case errors.As(err, new(*exec.ExitError)):
		err = fmt.Errorf("%s: %w", c.Binary, err)
	}
	return updated, err
}

// redactURLSecrets returns a text without the password and the query of a channel's URL: spec.addons may name a signed one.
func redactURLSecrets(text, channel string) string {
	u, err := url.Parse(channel)
	if err != nil {
		return strings.ReplaceAll(text, channel, "(invalid URL)")
	}
	if u.User != nil {
		written, _, _ := strings.Cut(strings.TrimPrefix(channel, u.Scheme+"://"), "@"+u.Host)
		text = strings.NewReplacer(written+"@", "", u.User.String()+"@", "", u.User.Username()+":***@", "").Replace(text)
	}
	if u.RawQuery != "" {
		text = strings.ReplaceAll(text, "?"+u.RawQuery, "")
	}
	return text
}

// A tailBuffer keeps the end of what is written to it.
type tailBuffer []byte

const maxTail = 64 << 10

func (t *tailBuffer) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	if over := len(*t) - maxTail; over > maxTail {
		*t = append((*t)[:0], (*t)[over:]...)
	}
	return len(p), nil
}

// lastParagraph returns what follows the last empty line, which is where channels prints its error, after its log.
func (t tailBuffer) lastParagraph() string {
	text := strings.TrimSpace(string(t))
	return strings.TrimSpace(text[max(0, strings.LastIndex(text, "\n\n")):])
}

package subprocess

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"time"
)

// copyInterval is the delay with which the output of [RunGracefully] is passed on.
const copyInterval = 100 * time.Millisecond

// RunGracefully is [Run] for a command that has to save its state before it exits, and gives that up at a second interrupt, as
// Terraform does. Its process group gets at most one SIGINT: when ctx ends, or when this process dies. Only if it is still
// running grace after the end of ctx is it killed; but see [WithKill].
//
// Its standard output and error go to out through a file, because a pipe would kill it with SIGPIPE once this process is gone.
func RunGracefully(ctx context.Context, cmd *exec.Cmd, out io.Writer, grace time.Duration) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	writer, reader, err := outputFile()
	if err != nil {
		return err
	}
	defer os.Remove(writer.Name()) // where an open file cannot be removed
	defer writer.Close()
	defer reader.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = writer, writer, detachedProcessGroup()
	if err := cmd.Start(); err != nil {
		return err
	}
	interrupt, dismiss := startInterrupter(cmd.Process)
	defer dismiss()
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	ticker := time.NewTicker(copyInterval)
	defer ticker.Stop()
	cancelled, kill := ctx.Done(), killSignal(ctx)
	var graceOver <-chan time.Time
	for {
		select {
		case <-ticker.C:
			_, _ = io.Copy(out, reader) // no reason to end the command; the last copy reports it
		case <-cancelled:
			interrupt()
			cancelled, graceOver = nil, time.After(grace)
		case <-kill:
			killGroup(cmd.Process)
			kill = nil
		case <-graceOver:
			killGroup(cmd.Process)
		case err := <-exited:
			if _, copyErr := io.Copy(out, reader); copyErr != nil {
				return errors.Join(err, copyErr)
			}
			return err
		}
	}
}

// outputFile opens a private file twice, so that each end has its own offset, and removes its name.
func outputFile() (writer, reader *os.File, err error) {
	if writer, err = os.CreateTemp("", "muster-output-"); err != nil {
		return nil, nil, err
	}
	defer os.Remove(writer.Name())
	if reader, err = os.Open(writer.Name()); err != nil {
		writer.Close()
		return nil, nil, err
	}
	return writer, reader, nil
}

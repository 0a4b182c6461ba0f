//go:build unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

// measure runs a side's command, which prints a result in JSON as its last line. A command that
// fails is a run with an error.
func measure(ctx context.Context, side page.Side, within time.Duration) page.Run {
	r := page.Run{Side: side.Name, Command: strings.Join(side.Command, " ")}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	cmd := exec.CommandContext(ctx, side.Command[0], side.Command[1:]...)
	var said bytes.Buffer
	cmd.Stderr = io.MultiWriter(os.Stderr, &said)
	// It has processes of its own, which end with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	before, began := busy(), time.Now()
	printed, err := cmd.Output()
	all, wall := busy()-before, time.Since(began)
	if cmd.ProcessState != nil {
		// The times of processes that it has waited for are among its own.
		own := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		r.Others = max((all-own).Seconds()/wall.Seconds(), 0)
	}
	switch {
	case ctx.Err() != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		r.Error = fmt.Sprintf("it took more than %v", within)
	case err != nil:
		r.Error = fmt.Sprintf("%v: %s", err, lastLine(said.Bytes()))
	default:
		if err := parse(lastLine(printed), &r); err != nil {
			r.Error = fmt.Sprintf("it did not print a result: %v", err)
		} else if n := cmp.Or(r.Result.Checkpoints, &bench.Checkpoints{}).Count; n < side.Checkpoints {
			r.Error = fmt.Sprintf("it completed %d of the %d checkpoints that a run needs; raise EVENTS", n, side.Checkpoints)
		}
	}
	return r
}

// parse reads a line of JSON: a result, and what a peer says of itself beside it.
func parse(line string, r *page.Run) error {
	var peer struct {
		Versions map[string]string `json:"versions"`
		Settings map[string]string `json:"settings"`
	}
	err := json.Unmarshal([]byte(line), &r.Result)
	if err == nil {
		err = json.Unmarshal([]byte(line), &peer)
	}
	r.Versions, r.Settings = peer.Versions, peer.Settings
	return err
}

func lastLine(text []byte) string {
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}

// brief is a run in a few words.
func brief(r page.Run) string {
	if r.Error != "" {
		return r.Error
	}
	if len(r.Result.Figures) > 0 && r.Result.CPUS == 0 {
		return fmt.Sprintf("%d figures; others took %.2f cores", len(r.Result.Figures), r.Others)
	}
	if r.Result.EventsPerS == 0 {
		return fmt.Sprintf("%.1f CPU s, %.0f MB; others took %.2f cores", r.Result.CPUS, r.Result.PeakRSSMB, r.Others)
	}
	return fmt.Sprintf("%.3g events/s, %.1f CPU s, %.0f MB; others took %.2f cores", r.Result.EventsPerS, r.Result.CPUS, r.Result.PeakRSSMB, r.Others)
}

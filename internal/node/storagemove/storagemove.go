// Package storagemove runs a move between two locations: in this process for `weir storage move --from`, or in a child process with that
// command for the leader of a cluster. The child runs as the user of the executors, who owns their directories and could plant links there.
//
// Invariant: the last progress of a successful move has the phase done or cancelled.
//
// Its functions may be called from any goroutine.
package storagemove

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/move"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/engine/weirstore"
)

// Canonical returns the spelling of a location that is stored in marks. job is empty for the databases.
func Canonical(location, job string) string {
	location = strings.TrimPrefix(location, "file://")
	switch {
	case location == weirstore.Root && job == "":
		return weirstore.Databases
	case location == weirstore.Root || location == "":
		return location
	case strings.Contains(location, "://"):
		return strings.TrimSuffix(location, "/")
	}
	if absolute, err := filepath.Abs(location); err == nil {
		return absolute
	}
	return location
}

// Data returns what a request moves.
func Data(r moves.Request) move.Data {
	if r.Job == "" {
		return database.StoredData{}
	}
	return move.Job(r.Job)
}

// Task is a request with its source.
type Task struct {
	moves.Request
	From string
	// DryRun only checks that the move can begin. Its result has no phase.
	DryRun bool
}

// Run runs the task in this process.
func (t Task) Run(ctx context.Context, report func(moves.Progress)) (p moves.Progress, err error) {
	m := &move.Move{Data: Data(t.Request), From: move.Location{Name: Canonical(t.From, t.Job)}, To: move.Location{Name: Canonical(t.To, t.Job)}}
	if own := Canonical(weirstore.Root, t.Job); weirstore.Is(t.To) && m.To.Name != own {
		return p, fmt.Errorf("%s cannot be stored at %s; name %s", m.Data, t.To, weirstore.Root)
	}
	for _, l := range []*move.Location{&m.From, &m.To} {
		if l.Storage, err = store.Open(ctx, l.Name); err != nil {
			return p, err
		}
		defer l.Storage.Close()
	}
	m.Progress = func(now moves.Progress) {
		p = now
		report(now)
	}
	switch {
	case t.DryRun:
		p.Total, err = m.Check(ctx)
		return p, err
	case t.Cancel:
		return m.Cancel(ctx)
	case t.DeleteSource:
		err = m.DeleteSource(ctx)
	default:
		err = m.Run(ctx)
	}
	p.Phase = moves.Done
	return p, err
}

const maxMessage = 2000

// RunChild runs the task with cmd, which is weir without arguments.
func (t Task) RunChild(cmd *exec.Cmd, report func(moves.Progress)) (last moves.Progress, _ error) {
	cmd.Args = append(cmd.Args, "storage", "move", "--format=json", "--from="+t.From, "--job="+t.Job, fmt.Sprint("--databases=", t.Job == ""),
		fmt.Sprint("--dry-run=", t.DryRun), fmt.Sprint("--cancel=", t.Cancel), fmt.Sprint("--delete-source=", t.DeleteSource), "--", t.To)
	var message bytes.Buffer
	cmd.Stderr = &message
	output, err := cmd.StdoutPipe() // If this process is killed, the child ends at its next report.
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return last, err
	}
	for lines := json.NewDecoder(output); lines.Decode(&last) == nil; {
		report(last)
	}
	_, _ = io.Copy(io.Discard, output) // Wait reports what has gone wrong.
	err = cmd.Wait()
	if err != nil && message.Len() > 0 {
		return last, errors.New(api.Shorten(strings.TrimSpace(strings.TrimPrefix(message.String(), "weir: ")), maxMessage))
	}
	return last, err
}

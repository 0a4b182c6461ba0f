package sqljob

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/sql/session"
)

const (
	showEvery = 250 * time.Millisecond
	maxNotes  = 100
)

// ViewDatabase runs a script in a database, and calls show whenever the view of its result has changed. With
// tables, the last view also lists the tables, which takes several requests for each stream with a schema.
func ViewDatabase(ctx context.Context, o remote.Options, script string, tables bool, show func(*api.SQLView) error) error {
	v := &viewer{}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	finished := make(chan struct{})
	running.Go(func() {
		defer close(finished)
		v.finish(runInDatabase(ctx, o, script, tables, v))
	})
	tick := time.NewTicker(showEvery)
	defer tick.Stop()
	for last := ""; ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-finished:
		case <-tick.C:
		}
		if text := v.answer(); text != last {
			last = text
			var view api.SQLView
			if err := json.Unmarshal([]byte(text), &view); err != nil {
				return err
			}
			if err := show(&view); err != nil || view.Done {
				return err
			}
		}
	}
}

func runInDatabase(ctx context.Context, o remote.Options, script string, tables bool, v *viewer) error {
	note := func(text string) {
		v.update(func(to *api.SQLView) {
			to.Notes = append(to.Notes[max(len(to.Notes)+1-maxNotes, 0):], api.Shorten(text, maxCellRunes))
		})
	}
	o.Notice = note
	s, err := remote.Connect(ctx, o)
	if err != nil {
		return err
	}
	defer s.Close()
	err = s.Run(ctx, script, func() session.Output {
		v.update(func(to *api.SQLView) {
			to.Rows = nil
			to.Count = 0
			to.Live = false
		})
		return v
	}, note)
	if err == nil && s.InTransaction() {
		err = errors.New("the script has left a transaction open, which was rolled back: end it with COMMIT")
	}
	if !tables {
		return err
	}
	if columns, listErr := s.Rows(ctx, remote.Columns); listErr == nil { // It fails in an aborted transaction.
		v.update(func(to *api.SQLView) { to.Tables = tablesOf(columns) })
	}
	return err
}

// tablesOf groups the rows of [remote.Columns].
func tablesOf(columns [][]string) (all []api.SQLTable) {
	for _, c := range columns {
		if len(all) == 0 || all[len(all)-1].Name != c[0] {
			all = append(all, api.SQLTable{Name: c[0]})
		}
		last := &all[len(all)-1]
		last.Columns = append(last.Columns, api.SQLColumn{Name: c[1], Type: c[2]})
	}
	return all
}

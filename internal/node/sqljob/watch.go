package sqljob

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
)

const (
	// watchEvery is the shortest pause between two runs of a watched query.
	watchEvery = time.Second
	// watchPauseFactor makes an expensive query pause for a multiple of its duration.
	watchPauseFactor = 4
)

// WatchDatabase repeats a read-only query until it fails or ctx ends, and calls show with each result that differs from the last.
// Unlike a subscription, this works for any query, and needs no memory beyond the rows that are shown.
func WatchDatabase(ctx context.Context, o remote.Options, query string, show func(*api.SQLView) error) error {
	last := ""
	showChanged := func(v *viewer) error {
		text := v.answer()
		if text == last {
			return nil
		}
		last = text
		var view api.SQLView
		if err := json.Unmarshal([]byte(text), &view); err != nil {
			return err
		}
		return show(&view)
	}
	err := repeatQuery(ctx, o, query, showChanged)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	failed := &viewer{}
	failed.finish(err)
	return showChanged(failed)
}

func repeatQuery(ctx context.Context, o remote.Options, query string, show func(*viewer) error) error {
	v := &viewer{}
	o.Notice = func(text string) {
		v.update(func(to *api.SQLView) {
			to.Notes = append(to.Notes[:min(len(to.Notes), maxNotes-1)], api.Shorten(text, maxCellRunes))
		})
	}
	s, err := remote.Connect(ctx, o)
	if err != nil {
		return err
	}
	defer s.Close()
	run, err := s.Repeatable(ctx, query)
	for err == nil {
		start := time.Now()
		v = &viewer{}
		if err := run(v); err != nil {
			return err
		}
		if err := show(v); err != nil {
			return err
		}
		err = retry.Sleep(ctx, max(watchEvery, watchPauseFactor*time.Since(start)))
	}
	return err
}

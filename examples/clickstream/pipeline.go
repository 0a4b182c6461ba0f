package main

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Click is one record of the input.
type Click struct {
	Time time.Time `json:"time"`
	User string    `json:"user"`
	Page string    `json:"page"`
}

// PageMinute is how often a page was clicked in a minute.
type PageMinute struct {
	Minute time.Time `json:"minute"`
	Page   string    `json:"page"`
	Clicks int64     `json:"clicks"`
}

// PageHour is how often a page was viewed in an hour, and by how many users.
type PageHour struct {
	Hour     time.Time `json:"hour"`
	Page     string    `json:"page"`
	Views    int64     `json:"views"`
	Visitors int       `json:"visitors"`
}

// Visit is a session of a user: clicks with less than visitGap between them.
type Visit struct {
	User   string    `json:"user"`
	Start  time.Time `json:"start"`
	End    time.Time `json:"end"` // the last click
	Clicks int       `json:"clicks"`
	Path   string    `json:"path"` // the pages of the first maxPath clicks, in order
}

// PathHour is a path that was among the most common ones of the visits that ended
// in an hour.
type PathHour struct {
	Hour   time.Time `json:"hour"`
	Rank   int       `json:"rank"`
	Path   string    `json:"path"`
	Visits int64     `json:"visits"`
}

const (
	disorder = 5 * time.Second // the maximum out-of-orderness of clicks
	silence  = time.Minute     // the idle timeout of a Kafka partition
	visitGap = 5 * time.Minute
	topPaths = 10
)

// results are the output streams of the pipeline.
type results struct {
	minutes *sdk.Stream[PageMinute]
	hours   *sdk.Stream[PageHour]
	visits  *sdk.Stream[Visit]
	paths   *sdk.Stream[PathHour]
}

// build builds the pipeline for any source. The job fails if more than 1% of the clicks are bad records.
func build(p *sdk.Pipeline, source operator.Source[Click], opts ...sdk.SourceOption) (r results) {
	times := sdk.OutOfOrder(disorder, func(c Click) sdk.Time { return sdk.TimeOf(c.Time) })
	opts = append(opts, sdk.SkipBad(0, 0.01), sdk.Name("clicks"))
	clicks := sdk.ReadTimed(p, source, times.WithIdle(silence), opts...)

	byPage := sdk.KeyBy(clicks, func(c Click) string { return c.Page })
	perMinute, _ := sdk.AggregateWindow(sdk.Window(byPage, sdk.Tumbling(time.Minute)), sdk.Count[Click](), sdk.Name("clicks by minute"))
	r.minutes = sdk.Map(perMinute, func(w sdk.WindowResult[string, int64]) PageMinute {
		return PageMinute{w.Window.Start.Std(), w.Key, w.Value}
	})

	perHour, _ := sdk.AggregateWindow(sdk.Window(byPage, sdk.Tumbling(time.Hour)), countViews, sdk.Name("visitors by hour"))
	r.hours = sdk.Map(perHour, func(w sdk.WindowResult[string, PageHour]) PageHour {
		w.Value.Hour, w.Value.Page = w.Window.Start.Std(), w.Key
		return w.Value
	})

	byUser := sdk.KeyBy(clicks, func(c Click) string { return c.User })
	sessions, _ := sdk.AggregateWindow(sdk.Window(byUser, sdk.Session(visitGap)), followPath, sdk.Name("visits"))
	r.visits = sdk.Map(sessions, func(w sdk.WindowResult[string, Visit]) Visit {
		w.Value.User = w.Key
		return w.Value
	})

	r.paths = rankPaths(r.visits)
	return r
}

// rankPaths counts the paths of the visits that ended in an hour, in parallel, and then ranks the counts of each hour
// in one subtask.
func rankPaths(visits *sdk.Stream[Visit]) *sdk.Stream[PathHour] {
	type counted = sdk.WindowResult[string, int64]
	byPath := sdk.KeyBy(visits, func(v Visit) string { return v.Path })
	counts, _ := sdk.AggregateWindow(sdk.Window(byPath, sdk.Tumbling(time.Hour)), sdk.Count[Visit](), sdk.Name("count paths"))
	byHour := sdk.KeyBy(counts, func(c counted) sdk.Time { return c.Window.Start })
	mostCommon := sdk.TopNAggregator(topPaths, func(a, b counted) bool {
		if a.Value != b.Value {
			return a.Value > b.Value
		}
		return a.Key < b.Key
	})
	top, _ := sdk.AggregateWindow(sdk.Window(byHour, sdk.Tumbling(time.Hour)), mostCommon, sdk.Name("rank paths"))
	return sdk.FlatMap(top, func(w sdk.WindowResult[sdk.Time, []counted], out *sdk.Out[PathHour]) {
		for i, c := range w.Value {
			out.Emit(PathHour{w.Window.Start.Std(), i + 1, c.Key, c.Value})
		}
	})
}

// views is the accumulator of a page for one hour.
type views struct {
	Clicks int64
	Users  map[string]bool
}

var countViews = sdk.Aggregator[Click, views, PageHour]{
	New: func() views { return views{Users: map[string]bool{}} },
	Add: func(v *views, c Click) {
		v.Clicks++
		v.Users[c.User] = true
	},
	Result: func(v *views) PageHour { return PageHour{Views: v.Clicks, Visitors: len(v.Users)} },
}

// step is one click of a visit, or a summary of all clicks after the first maxPath.
type step struct {
	Time time.Time `json:"time"` // the time of the last click
	Page string    `json:"page"`
	Rest int       `json:"rest"` // the number of summarised clicks; 0 for a single click
}

// followPath keeps the first clicks of a visit. Clicks may arrive out of order, and two sessions are merged when a
// click closes the gap between them.
var followPath = sdk.Aggregator[Click, []step, Visit]{
	Add:   func(visit *[]step, c Click) { *visit = keep(*visit, step{Time: c.Time, Page: c.Page}) },
	Merge: func(into, from *[]step) { *into = keep(*into, *from...) },
	Result: func(visit *[]step) Visit {
		steps := shorten(*visit)
		v := Visit{Start: steps[0].Time, End: steps[len(steps)-1].Time, Clicks: len(steps)}
		pages := make([]string, len(steps))
		for i, s := range steps {
			pages[i] = s.Page
			if s.Rest > 0 {
				pages[i], v.Clicks = "...", v.Clicks-1+s.Rest
			}
		}
		v.Path = strings.Join(pages, " > ")
		return v
	},
}

// maxPath limits the number of pages stored per visit. A visit grows for as long as its user clicks, and is written in
// full at each checkpoint in which it has changed.
const maxPath = 100

func keep(visit []step, more ...step) []step {
	visit = append(visit, more...)
	if len(visit) < 2*maxPath {
		return visit
	}
	return shorten(visit)
}

// shorten sorts a visit, keeps its first maxPath clicks, and summarises the rest in one step.
func shorten(visit []step) []step {
	slices.SortFunc(visit, func(a, b step) int {
		return cmp.Or(cmp.Compare(min(a.Rest, 1), min(b.Rest, 1)), a.Time.Compare(b.Time), cmp.Compare(a.Page, b.Page))
	})
	if len(visit) <= maxPath {
		return visit
	}
	rest := step{}
	for _, s := range visit[maxPath:] {
		rest.Rest += max(s.Rest, 1)
		if s.Time.After(rest.Time) {
			rest.Time = s.Time
		}
	}
	return append(visit[:maxPath], rest)
}

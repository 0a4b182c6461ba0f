package session

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sql/session/host"
)

// sayJobLog returns options with which a job's warnings, notes and restarts become notices of the session.
func (n *Session) sayJobLog(o host.Options) host.Options {
	if !n.SayJobLog || o.Log != nil {
		return o
	}
	notices := &noticeHandler{notice: func(text string) { n.say("%s", text) }}
	log := slog.New(notices)
	o.Log = log
	// Sinks report the rows of earlier runs. That is no news for a one-off INSERT, which is expected to append.
	if o.State.Location != "" {
		o.Listener = o.Listener.And(scheduler.Listener{Told: func(_ flow.OperatorID, text string) { notices.say(text, true) }})
	}
	o.Listener = o.Listener.And(scheduler.Listener{Restarting: func(_ flow.Attempt, delay time.Duration, cause *flow.Failure) {
		log.Warn(fmt.Sprintf("the job has failed, and restarts in %v", delay.Round(100*time.Millisecond)), "err", cause)
	}})
	return o
}

// WarningHandler returns a log handler that passes the warnings of a job to a function, in the form of notices.
func WarningHandler(notice func(text string)) slog.Handler { return &noticeHandler{notice: notice} }

// noticeHandler turns warnings into notices. It omits the attributes that loggers inherit, such as task ids, which
// mean nothing to the author of a query.
type noticeHandler struct {
	mu     sync.Mutex // serializes the notices of concurrent tasks
	notice func(text string)
	latest string
}

func (*noticeHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (h *noticeHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h *noticeHandler) WithGroup(string) slog.Handler      { return h }

func (h *noticeHandler) Handle(_ context.Context, r slog.Record) error {
	var details []string
	text, cause := r.Message, ""
	for a := range r.Attrs {
		switch {
		case a.Key == "code" && a.Value.Any() == flow.CodeLateRecords:
			return nil // reportDroppedRows reports late rows, with the remedy in SQL.
		case a.Key == "err":
			cause = ": " + a.Value.String()
		default:
			details = append(details, a.String())
		}
	}
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	h.say(text+cause, false)
	return nil
}

// say passes a notice to the session. It omits a note that has just been logged as a warning.
func (h *noticeHandler) say(text string, note bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !note || !strings.HasPrefix(h.latest, text) {
		h.latest = text
		h.notice(text)
	}
}

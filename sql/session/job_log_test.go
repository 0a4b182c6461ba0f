package session

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/session/host"
)

func TestJobLogBecomesNotices(t *testing.T) {
	var said []string
	s := &Session{Options: Options{SayJobLog: true, Say: func(text string) { said = append(said, text) }}}
	var o host.Options
	o.State.Location = "state"
	o = s.sayJobLog(o)
	o.Log.Info("restored")
	o.Log.With("task", 3).Warn("fetch failed, retrying", "err", errors.New("refused"), "split", "log")
	cause := &flow.Failure{Domain: flow.DomainExternal, Message: "the connection was lost"}
	o.Listener.Restarting(2, time.Second, cause)
	o.Log.Warn("logged and told")
	o.Listener.Told("sink", "logged and told")
	o.Listener.Told("sink", "only told")
	want := []string{"fetch failed, retrying (split=log): refused", "the job has failed, and restarts in 1s: " + cause.Error(),
		"logged and told", "only told"}
	if !slices.Equal(said, want) {
		t.Errorf("the notices are %q, want %q", said, want)
	}
}

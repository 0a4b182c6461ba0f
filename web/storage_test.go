package web_test

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// acceptingStreams accepts the requests that these tests let through.
type acceptingStreams struct{ web.Streams }

func (acceptingStreams) Produce(context.Context, string, streams.Produce) (streams.Positions, error) {
	return streams.Positions{}, nil
}

func (acceptingStreams) ResetGroup(context.Context, string, string, streams.Positions) (streams.Group, error) {
	return streams.Group{}, nil
}

func (acceptingStreams) Confirm(context.Context) error { return nil }

func (acceptingStreams) Commit(context.Context, []streams.Write, io.Reader) error { return nil }

// grantedBench has only a token with the role read and some grants.
func grantedBench(t *testing.T, storage web.Streams, grants ...token.Grant) *bench {
	file := filepath.Join(t.TempDir(), "tokens.json")
	text, err := token.Create(file, "app", token.Read, day, time.Time{}, grants...)
	if err != nil {
		t.Fatal(err)
	}
	b := newBench(t, func(o *web.Options) {
		if storage != nil {
			o.Streams = func() (web.Streams, error) { return storage, nil }
		}
		if o.Tokens, err = token.Open(file, nil, nil); err != nil {
			t.Fatal(err)
		}
	})
	b.tokens[token.Read] = text
	return b
}

func TestStreamGrants(t *testing.T) {
	needs := map[string]token.Grant{
		"POST streams/NAME": "create:a*", "POST streams/NAME/produce": "produce:a*", "POST streams/NAME/fetch": "consume:a*",
		"POST streams/NAME/version": "consume:a*", "POST streams/NAME/read": "consume:a*", "POST streams/NAME/commit": "produce:a*",
		"POST streams/NAME/search": "consume:a*", "POST streams/NAME/leader-read": "consume:a*", "POST streams/NAME/upload": "produce:a*",
		"POST streams/NAME/reassign": "", "POST stream-spread": "",
		"DELETE streams/NAME": "manage:a*", "POST streams/NAME/alter": "manage:a*", "POST streams/NAME/truncate": "manage:a*",
		"DELETE consumer-group?group=NAME": "group:a*", "POST consumer-group/reset?group=NAME": "group:a*", "GET stream-backup": "",
	}
	for _, grant := range []token.Grant{"create:a*", "produce:a*", "consume:a*", "manage:a*", "group:a*"} {
		b := grantedBench(t, nil, grant)
		for request, needed := range needs {
			for _, name := range []string{"ab", "ba"} {
				want := http.StatusForbidden
				if needed == grant && name == "ab" {
					want = http.StatusNotFound // the server has no storage
				}
				method, path, _ := strings.Cut(strings.Replace(request, "NAME", name, 1), " ")
				if w := b.ask(token.Read, method, "/v1/"+path, "{}"); w.Code != want {
					t.Errorf("%s %s with %s: %d %s", method, path, grant, w.Code, w.Body)
				}
			}
		}
	}
	b := grantedBench(t, acceptingStreams{}, "group:g", "consume:s", "produce:s")
	for stream, want := range map[string]int{"s": http.StatusOK, "other": http.StatusForbidden} {
		if w := b.ask(token.Read, "POST", "/v1/streams/s/commit", `[{"stream": "s"}, {"stream": "`+stream+`"}]`+"\n"); w.Code != want {
			t.Errorf("committing to %s: %d %s", stream, w.Code, w.Body)
		}
		if w := b.ask(token.Read, "POST", "/v1/consumer-group/reset?group=g&stream="+stream, "{}"); w.Code != want {
			t.Errorf("resetting offsets in %s: %d %s", stream, w.Code, w.Body)
		}
	}
}

func TestProduceBodyAndAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := grantedBench(t, acceptingStreams{}, "produce:s")
		for records, want := range map[string]int{
			`{"value": "SECRET"}`: http.StatusOK,
			`{"value": "` + strings.Repeat(`\",`, 200_000) + `"}`: http.StatusOK,
			`{"SECRET": 1}`:                              http.StatusBadRequest,
			"{\"value\": \"\xe9\"}":                      http.StatusBadRequest,
			strings.Repeat("{},", 100_000) + "{}":        http.StatusRequestEntityTooLarge,
			strings.Repeat(" ", streams.MaxProduceBytes): http.StatusRequestEntityTooLarge,
		} {
			for range 3 {
				if w := b.ask(token.Read, "POST", "/v1/streams/s/produce", `{"records": [`+records+`]}`); w.Code != want {
					t.Errorf("%.40q: %d %s", records, w.Code, w.Body)
				}
			}
		}
		time.Sleep(2 * time.Minute)
		if log := b.audit.String(); strings.Count(log, "\n") != 6 || strings.Count(log, "repeated requests: 5") != 3 || strings.Contains(log, "SECRET") {
			t.Errorf("the audit log is:\n%s", log)
		}
	})
}

type spreadStreams struct {
	acceptingStreams
	web.SpreadStreams
}

func (spreadStreams) Reassign(context.Context, string, streams.Reassignment) (streams.Info, error) {
	return streams.Info{}, nil
}

func TestReassignmentIsAudited(t *testing.T) {
	b := newBench(t, func(o *web.Options) { o.Streams = func() (web.Streams, error) { return spreadStreams{}, nil } })
	w := b.ask(token.Admin, "POST", "/v1/streams/s/reassign", `{"partitions": [3], "broker": "w2"}`)
	if log := b.audit.String(); w.Code != http.StatusOK || !strings.Contains(log, "reassignPartitions") || !strings.Contains(log, "[3] Broker:w2") {
		t.Errorf("%d %s, and the audit log is:\n%s", w.Code, w.Body, log)
	}
}

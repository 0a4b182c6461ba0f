package run

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/internal/node"
)

// askedJob is a job that can be asked for its keyed state as soon as it is made.
type askedJob struct{ atomic.Pointer[node.Embedded] }

// Running is of serve.Process.
func (a *askedJob) Running() *queryable.Running {
	if e := a.Load(); e != nil {
		return e.Running()
	}
	return nil
}

// maxQuery is the largest body of a look-up, in bytes.
const maxQuery = 1 << 20

// answerState answers look-ups in the job's keyed state as a server of a cluster does. There are no tokens here, so it
// answers programs of this host only, also where everybody may have the figures.
func answerState(mux *http.ServeMux, job string, of queryable.Process) {
	j := queryable.Alone(job, of)
	free := func(int) error { return nil }
	for path, answer := range map[string]func(w http.ResponseWriter, r *http.Request) (any, error){
		"GET /v1/jobs/{job}/states": func(_ http.ResponseWriter, r *http.Request) (any, error) { return j.States(r.Context()) },
		"GET /v1/jobs/{job}/state": func(_ http.ResponseWriter, r *http.Request) (any, error) {
			q := r.URL.Query()
			return j.GetOne(r.Context(), q.Get("at"), q.Get("state"), q.Get("key"), cmp.Or(q.Get("map_key"), q.Get("namespace")))
		},
		"GET /v1/jobs/{job}/state/calls": func(w http.ResponseWriter, r *http.Request) (any, error) {
			return nil, frames.Upgrade(r.Context(), w, r, api.StateProtocol, time.Minute, func(r *frames.Request) {
				j.Answer(r, free, func(err error) any { return api.ErrorBody{Error: *told(err)} })
			})
		},
		"GET /v1/jobs/{job}/state/scan": func(_ http.ResponseWriter, r *http.Request) (any, error) {
			q := r.URL.Query()
			limit, err := strconv.Atoi(cmp.Or(q.Get("limit"), "0"))
			if err != nil {
				return nil, api.Errorf(api.CodeInvalid, "the limit %.40q is not a number", q.Get("limit"))
			}
			return j.Page(r.Context(), q.Get("state"), api.KeyRange{From: q.Get("from"), To: q.Get("to")}, limit, q.Get("cursor"))
		},
		"POST /v1/jobs/{job}/state": func(w http.ResponseWriter, r *http.Request) (any, error) {
			body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxQuery))
			if err != nil {
				return nil, api.Errorf(api.CodeTooLarge, "cannot read the request body: %v", err)
			}
			if r.Header.Get("Content-Type") == api.StateMedia {
				answer, err := j.Call(r.Context(), nil, body, free)
				if err == nil {
					w.Header().Set("Content-Type", api.StateMedia)
					_, _ = w.Write(answer) // who has gone needs no answer
				}
				return nil, err
			}
			var q api.StateQuery
			if err := json.Unmarshal(body, &q); err != nil {
				return nil, api.Errorf(api.CodeInvalid, "the request body is not valid JSON: %v", err)
			}
			return j.Get(r.Context(), &q)
		},
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			var v any
			err := checkNear(r)
			// A job that keeps nothing has another name in each run, which begins with the pipeline's.
			if name := r.PathValue("job"); err == nil && name != job && !strings.HasPrefix(job, name+"-") {
				err = api.Errorf(api.CodeNotFound, "there is no job %q here; this process runs %s", r.PathValue("job"), job)
			}
			if err == nil {
				v, err = answer(w, r)
			}
			if err == nil && v == nil {
				return // it is written
			}
			if err != nil {
				refuse(w, api.CodeInternal, told(err))
				return
			}
			tell(w, http.StatusOK, v)
		})
	}
}

// told is an error as a client is told of it.
func told(err error) *api.Error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	if errors.Is(err, frames.ErrNoUpgrade) {
		return api.Errorf(api.CodeInvalid, "this route is only for the Go client (package client)")
	}
	return api.Errorf(api.CodeInternal, "%v", err)
}

// checkNear refuses requests of other hosts, and of pages of other sites.
func checkNear(r *http.Request) error {
	near := func(address string) bool {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			host = address
		}
		ip := net.ParseIP(host)
		// A program of this host may ask at the address that the job listens at, which may be all there are.
		return host == "" || host == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsUnspecified())
	}
	if !near(r.RemoteAddr) || !near(r.Host) || http.NewCrossOriginProtection().Check(r) != nil {
		return api.Errorf(api.CodeForbidden, "a single-process job serves its records and state only to its own host").WithHint("run the job on a cluster, which authenticates remote clients with tokens")
	}
	return nil
}

package run

import (
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/execution"
)

// showJob answers, of the HTTP API of clusters, what there is to read of a job in one process. With that weir ui shows it.
func showJob(mux *http.ServeMux, job string, plan *graph.Plan, look *execution.Look) {
	began := time.Now().UnixMicro()
	info := func() api.JobInfo {
		s := look.Stats(time.Now())
		point := api.PointOf(look.Graph(), s, nil)
		return api.JobInfo{Spec: api.JobSpec{Name: job, Parallelism: plan.Options.Parallelism}, Status: api.JobRunning, Wish: api.WishRun,
			Attempt: s.Attempt, Epoch: s.Epoch, Slots: plan.Options.Parallelism, Changed: began, Newest: &point}
	}
	for path, answer := range map[string]func() any{
		"/v1/members":                        func() any { return api.MemberList{Items: []api.Member{}} },
		"/v1/jobs":                           func() any { return api.JobList{Items: []api.JobInfo{info()}} },
		"/v1/jobs/{job}":                     func() any { return info() },
		"/v1/jobs/{job}/graph":               func() any { return look.Graph() },
		"/v1/jobs/{job}/checkpoints/history": func() any { return look.CheckpointHistory(time.Now()) },
		"/v1/jobs/{job}/stats":               func() any { return look.Stats(time.Now()) },
	} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("wait") { // for a change, of which there are none but in figures
				_ = retry.Sleep(r.Context(), time.Second)
			}
			tell(w, http.StatusOK, answer())
		})
	}
	mux.HandleFunc("GET /v1/jobs/{job}/subtasks", func(w http.ResponseWriter, r *http.Request) {
		operator := r.URL.Query().Get("operator")
		if plan.Graph.Operator(flow.OperatorID(operator)) == nil {
			refuse(w, api.CodeNotFound, api.Errorf(api.CodeNotFound, "job %q has no operator %q", job, operator).WithHint("the job graph lists the operator IDs"))
			return
		}
		tell(w, http.StatusOK, look.Subtasks(operator, time.Now()))
	})
	mux.HandleFunc("GET /v1/caller", func(w http.ResponseWriter, r *http.Request) {
		c := api.Caller{Role: "data"}
		if checkNear(r) != nil {
			c.Role = "read"
		}
		tell(w, http.StatusOK, c)
	})
	mux.HandleFunc("GET /v1/jobs/{job}/sample", func(w http.ResponseWriter, r *http.Request) {
		if err := checkNear(r); err != nil {
			refuse(w, api.CodeForbidden, err)
			return
		}
		q, err := api.SampleQueryOf(r.URL.Query())
		if err != nil {
			refuse(w, api.CodeInvalid, err)
			return
		}
		s, err := look.Sample(r.Context(), q.Edge, q.Records, q.Over)
		if err != nil {
			refuse(w, api.CodeUnavailable, err)
			return
		}
		tell(w, http.StatusOK, s)
	})
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, api.CodeNotFound, api.Errorf(api.CodeNotFound, "this is not available for a single-process job").WithHint("run the job on a cluster, such as weir agent --dev"))
	})
}

// refuse answers with an error, which is of the code if it has none.
func refuse(w http.ResponseWriter, code api.ErrorCode, err error) {
	e, ok := errors.AsType[*api.Error](err)
	if !ok {
		e = api.Errorf(code, "%v", err)
	}
	tell(w, e.Code.Status(), api.ErrorBody{Error: *e})
}

func tell(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // who has gone needs no answer
}

package registry

import (
	"bytes"
	"errors"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
)

func TestStorageMove(t *testing.T) {
	r := New()
	apply := func(c Command, want error) {
		t.Helper()
		data, err := Encode(c, 1, "")
		if result := r.Apply(r.Applied()+1, data); err != nil || !errors.Is(result.Err(), want) {
			t.Fatalf("%+v: %v, %+v", c, err, result)
		}
	}
	databases := &PutStorageMove{Move: moves.Move{From: "/db", Request: moves.Request{To: "weir://databases"}}, Switch: true}
	apply(databases, nil)
	apply(databases, ErrConflict)
	spec := api.JobSpec{Name: "job", Parallelism: 1, State: "/old"}
	apply(&SubmitJob{Spec: spec}, nil)
	apply(&PutSchedule{Spec: api.ScheduleSpec{Job: spec, Cron: "@daily"}}, nil)
	job := &PutStorageMove{Move: moves.Move{From: "/old", Request: moves.Request{Job: "job", To: "weir://"}, Revision: 1}, Switch: true, At: 1,
		Restart: &SubmitJob{Spec: spec}}
	apply(job, ErrConflict)
	job.At = r.Index()
	apply(job, nil)

	var stored bytes.Buffer
	snapshot, err := r.Snapshot()
	if err == nil {
		_, err = snapshot.WriteTo(&stored)
	}
	restored := New()
	if err := errors.Join(err, restored.Restore(&stored)); err != nil {
		t.Fatal(err)
	}
	v := restored.View()
	if v.Storage().DatabasesFor("/db") != "weir://databases" || v.Storage().DatabasesFor("/other") != "" || v.s.level() != OperationsLevel || v.s.specs != r.View().s.specs {
		t.Errorf("restored %+v at level %d with %d bytes of specifications", v.Storage(), v.s.level(), v.s.specs)
	}
	for _, s := range []api.JobSpec{v.Job("job").Versions[0].Spec, v.Job("job").Versions[1].Spec, v.Schedule("job").Spec.Job} {
		if s.State != "weir://" {
			t.Errorf("version %d has the location %s", s.Version, s.State)
		}
	}
}

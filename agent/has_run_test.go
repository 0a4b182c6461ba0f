package agent

import (
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

func TestHasRun(t *testing.T) {
	spec := api.JobSpec{State: "/state"}
	fresh := withEnv(spec, api.FreshEnv, "2")
	ran := registry.Version{Spec: spec, Ran: true}
	for name, c := range map[string]struct {
		versions []registry.Version
		want     bool
	}{
		"new":               {[]registry.Version{{Spec: spec}}, false},
		"restarted":         {[]registry.Version{ran}, true},
		"without state":     {[]registry.Version{{Ran: true}}, false},
		"submitted twice":   {[]registry.Version{ran, {Spec: spec, Over: api.JobFailed}, {Spec: spec, Over: api.JobFailed}}, true},
		"fresh":             {[]registry.Version{ran, {Spec: fresh}}, false},
		"fresh and has run": {[]registry.Version{ran, {Spec: fresh, Ran: true}}, true},
		"finished":          {[]registry.Version{ran, {Spec: spec, Over: api.JobFinished}}, false},
		"moved":             {[]registry.Version{ran, {Spec: api.JobSpec{State: "/other"}}}, false},
		"from a savepoint":  {[]registry.Version{ran, {Spec: api.JobSpec{State: "/state", From: "/saved"}}}, false},
	} {
		if got := hasRun(&registry.Job{Versions: c.versions}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

package run

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
)

// TestPlacesOnACluster: what would be written to an executor's folder is lost with it.
func TestPlacesOnACluster(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to, want string }{
		{"/in", "/out", ""},
		{"/in", "out/day", `sink "out" writes to "out/day": on a cluster a relative path refers to the executor's working directory, which is removed when it exits; ` +
			`use an absolute path that exists on all agents, such as "$PWD/out/day"`},
		{"in/*.txt", "/out", `source "in" reads from "in/*.txt"`},
	} {
		p := sdk.New("copy")
		sdk.Write(sdk.Read(p, file.Text(c.from), sdk.Name("in")), file.TextSink(c.to), sdk.Name("out"))
		g, err := p.Graph()
		if err != nil {
			t.Fatal(err)
		}
		err = checkPlaces(g)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("from %s to %s: %v", c.from, c.to, err)
		}
	}
}

// TestElsewhere names the job under which a cluster has kept what a program begins without.
func TestElsewhere(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := sdk.New("bikes")
	sdk.Write(sdk.Read(p, slice.Of(1, 2)), collect.New[int]())
	if err := Run(t.Context(), p, Options{Durable: Durable{State: dir, Job: "bikes-main"}}); err != nil {
		t.Fatal(err)
	}
	o := &Options{Durable: Durable{State: dir}}
	if got := elsewhereLine(t.Context(), o, "bikes-main"); !strings.Contains(got, "--job bikes-main to resume from them") {
		t.Errorf("%q", got)
	}
	if got := elsewhereLine(t.Context(), o, "other"); got != "" {
		t.Errorf("of another program it says %q", got)
	}
	o.Job = "bikes"
	if got := elsewhereLine(t.Context(), o, "bikes-main"); got != "" {
		t.Errorf("of a name that was given it says %q", got)
	}
}

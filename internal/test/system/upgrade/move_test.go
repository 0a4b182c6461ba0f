package upgrade

import (
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
)

// TestMoveStoredDatabase moves the databases that each release was killed with to a bucket, before today's server has opened them. It then
// moves them to weir:// while they run.
func TestMoveStoredDatabase(t *testing.T) {
	t.Parallel()
	weir := program.Path(t, "cmd/weir")
	eachStorageRelease(t, func(t *testing.T, r release) {
		s := newSite(t, weir)
		s.unpack(r.file(databaseArchive))
		cmd := s.command(weir, "storage", "move", "--databases", "--delete-source", "--from", s.path("database"), inBucket("moved"))
		cmd.Env = append(cmd.Environ(), s.environment()...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		s.startDatabase(localcluster.Options{Configure: func(_ int, c map[string]any) { c["database"].(map[string]any)["storage"] = inBucket("moved") }})
		s.cli("storage", "move", "--databases", "--delete-source", "weir://")
		d := s.connect("weir")
		d.awaitReady()
		s.must(s.compare(Results{snapshot: d.snapshot()}, snapshot))
		d.writeRound(2)
		d.check(2)
	})
}

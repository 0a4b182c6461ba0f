//go:build integration

package postgres_test

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/sdk"
)

// replicate starts a job that copies each table of the schema to one with the prefix copy_.
func (j *journalJob) replicate(opts ...replicate.Option) *journalJob {
	p := sdk.New("replicate " + j.name)
	sdk.Replicate(p, replicate.Tables(postgres.Database(j.url, append(j.sourceOptions, postgres.Slot(j.name))...), postgres.Replica(j.url),
		append(opts, replicate.Only(j.name+".*"), replicate.Except(j.name+".copy_*"), replicate.TableName("{schema}.copy_{table}"))...))
	return j.run(p, false)
}

// copies waits until some tables equal their copies.
func (j *journalJob) copies(tables ...string) *journalJob {
	j.t.Helper()
	for _, name := range tables {
		await(j.t, "the copy of "+name, func() bool {
			if j.hasEnded() {
				j.t.Fatalf("the job has ended: %v", j.err)
			}
			return j.count("pg_class WHERE oid = to_regclass('copy_"+name+"')") == 1 &&
				j.count(fmt.Sprintf("((TABLE %s EXCEPT ALL TABLE copy_%[1]s) UNION ALL (TABLE copy_%[1]s EXCEPT ALL TABLE %[1]s)) AS d", name)) == 0
		})
	}
	return j
}

// TestParallelChunks replicates tables with and without a key over several connections.
func TestParallelChunks(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+`INSERT INTO t SELECT generate_series(-200, 200), 0 ON CONFLICT DO NOTHING;
		CREATE TABLE words (a text, b int, PRIMARY KEY (a, b)); INSERT INTO words SELECT repeat('x', i % 2), i FROM generate_series(1, 510) AS i;
		CREATE TABLE keyless (v int) WITH (fillfactor = 10); ALTER TABLE keyless REPLICA IDENTITY FULL;
		INSERT INTO keyless SELECT nullif(generate_series(1, 10000) % 100, 0)`)
	j := s.job()
	j.sourceOptions = []postgres.SourceOption{postgres.SnapshotConnections(3)}
	stop := s.churn("t", 400)
	j.replicate(replicate.ChunkRows(100)).copies("words", "keyless")
	stop()
	s.do("TRUNCATE words; INSERT INTO keyless VALUES (1)")
	j.copies("t", "words", "keyless")
}

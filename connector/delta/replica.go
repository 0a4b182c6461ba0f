package delta

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Replica is a directory as the target of a replication; see package replicate. options are those of SQL: path, merge-files, and the
// properties of new tables. A table gets column mapping when a schema change first needs it.
func Replica(options map[string]string) connector.DatabaseTarget {
	return replica.FromOptions(options, writeDatabase)
}

func writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	if d.Option("catalog", "uri") != "" {
		return nil, &connector.OptionError{Option: "catalog", Reason: "cannot be the target of a replication, because the job cannot create or " +
			"alter the tables of Unity Catalog; set path to a directory, and register its tables as external tables"}
	}
	widening, _ := connector.ParseBool(d.Option(wideningProperty)) // The sink rejects an invalid value.
	return replica.NewLakeTarget(&replica.Lake{Kind: "delta", TypeName: typeName, Open: openTable, EmptyPartitionIsNull: true,
		Stores: func(t table.Type) bool { return lake.Storable(t, types) },
		Widens: func(from, to string) bool { return widening && widensInAllReaders(from, to) },
		Append: func(d *connector.Definition, prefix string) (operator.Sink[connector.Row], error) {
			return replicaSink(d, prefix)
		},
		Changes: func(d *connector.Definition, prefix string) (operator.Sink[flow.Change[connector.Row]], error) {
			s, err := replicaSink(d, prefix)
			return &changeSink[connector.Row]{s}, err
		},
		Inspect: inspectReplica, Create: createReplica, Alter: alterReplica, Files: replicaFiles, Conflict: ErrConflict}, d)
}

func replicaFiles(ctx context.Context, d *connector.Definition, do func(context.Context, replica.Files, string) error) error {
	w, err := writingOf(d, d.Schema.Key)
	if err != nil {
		return err
	}
	l, err := open(ctx, w.location)
	if err == nil {
		err = errors.Join(do(ctx, lake.Lister{Store: l.Store}, l.root), l.Close())
	}
	return failed(err)
}

// widensInAllReaders reports whether a widening stays among the integers, the floating-point numbers or the decimals.
func widensInAllReaders(from, to string) bool {
	integer := []string{"short", "integer", "long"}
	return isWidening(from, to) && slices.Contains(integer, from) == slices.Contains(integer, to)
}

func replicaSink(d *connector.Definition, prefix string) (*sink[connector.Row], error) {
	w, err := writingOf(d, d.Schema.Key)
	if err != nil {
		return nil, err
	}
	w.files = append(w.files, file.Prefix(prefix))
	w.exclusive = true
	return newSink[connector.Row](w, nil), nil
}

// administerReplica is [administer] for the definition of a replicated table.
func administerReplica(ctx context.Context, d *connector.Definition, build func(*committer, *state) ([]action, error)) error {
	w, err := writingOf(d, d.Schema.Key)
	if err != nil {
		return err
	}
	return administer(ctx, w, build)
}

func inspectReplica(ctx context.Context, d *connector.Definition, o claim.Origin) (found *replica.LakeTable, _ error) {
	err := administerReplica(ctx, d, func(_ *committer, s *state) ([]action, error) {
		if s.Version == newest {
			return nil, nil
		}
		marker, marked := s.txns[appID(flow.JobID(o.Job), flow.OperatorID(o.Operator))]
		found = &replica.LakeTable{Marked: marked, Marker: flow.Epoch(marker.Version), HasRows: len(s.files) > 0,
			Partitions: s.metaData.PartitionColumns}
		schema, err := s.metaData.schema()
		for _, f := range schema.Fields {
			found.Columns = append(found.Columns, replica.LakeColumn{Name: f.Name,
				Has: func(t table.Type) bool { return new(f.field()).Mismatch(t, types) == "" }})
		}
		return nil, err
	})
	return found, err
}

func createReplica(ctx context.Context, d *connector.Definition) error {
	return administerReplica(ctx, d, func(c *committer, s *state) ([]action, error) {
		if s.Version != newest {
			return nil, nil
		}
		return append([]action{operationInfo(s, "CREATE TABLE")}, c.w.createTable()...), nil
	})
}

func alterReplica(ctx context.Context, d *connector.Definition, changes []evolve.Change) error {
	return administerReplica(ctx, d, func(c *committer, s *state) ([]action, error) {
		permitted := map[string]string{mappingProperty: string(byName)}
		maps.Copy(permitted, c.w.properties)
		c.w.properties = permitted
		return c.alter(s, changes)
	})
}

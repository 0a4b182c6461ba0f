package iceberg

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Replica is a directory or a catalog as the target of a replication; see package replicate. options are those of SQL, such as path,
// catalog and expire-after. By default the job merges small files and writes position deletes.
func Replica(options map[string]string) connector.DatabaseTarget {
	return replica.FromOptions(options, writeDatabase)
}

func writeDatabase(d *connector.Definition) (connector.DatabaseTarget, error) {
	return replica.NewLakeTarget(&replica.Lake{Kind: "iceberg", TypeName: typeName, Open: Driver().Open, Restrict: restrictionOf(d),
		Stores: func(t table.Type) bool { return lake.Storable(t, types) }, Widens: promotes, Conflict: ErrConflict,
		Defaults: map[string]string{"merge-files": "8", "delete-files": "position"},
		Append: func(d *connector.Definition, prefix string) (operator.Sink[connector.Row], error) {
			w, err := replicaWriting(d, prefix)
			return &sink[connector.Row]{written{w: w}}, err
		},
		Changes: func(d *connector.Definition, prefix string) (operator.Sink[flow.Change[connector.Row]], error) {
			w, err := replicaWriting(d, prefix)
			return &changeSink[connector.Row]{written{w: w}}, err
		},
		Inspect: inspectReplica,
		Create: func(ctx context.Context, d *connector.Definition) error {
			return administer(d, func(c *committer) error { return c.createWithNamespace(ctx) })
		},
		SetKey: func(ctx context.Context, d *connector.Definition, key []string) error {
			return administer(d, func(c *committer) error { return c.setKey(ctx, key) })
		},
		Files: func(ctx context.Context, d *connector.Definition, do func(context.Context, replica.Files, string) error) error {
			return administer(d, func(c *committer) error {
				if err := c.load(ctx); err != nil {
					return err
				}
				return do(c.t.with(ctx), lake.Lister{Store: c.t.Store}, c.t.root)
			})
		},
		Alter: AlterTable}, d)
}

var notInS3Tables = lazyregexp.New(`[^a-z0-9_]`)

// restrictionOf returns the naming rules of Amazon S3 Tables, or nil for another catalog.
func restrictionOf(d *connector.Definition) func(string) string {
	if warehouse := d.Option("warehouse"); !strings.Contains(warehouse, ":s3tables:") && !strings.Contains(warehouse, "s3tablescatalog/") {
		return nil
	}
	return func(name string) string {
		name = notInS3Tables.ReplaceAllString(strings.ToLower(name), "_")
		if strings.HasPrefix(name, "_") {
			return "x" + name
		}
		return name
	}
}

func replicaWriting(d *connector.Definition, prefix string) (*writing, error) {
	return writingOf(d, len(d.Schema.Key) > 0, sinkOption(func(w *writing) {
		w.files = append(w.files, file.Prefix(prefix))
		w.exclusive = true
	}))
}

// administer calls do with a committer that has the columns and the key of a definition, and no commit marker.
func administer(d *connector.Definition, do func(*committer) error) error {
	w, err := replicaWriting(d, "part")
	if err != nil {
		return err
	}
	c := newCommitter(&operator.CommitterContext{}, w)
	c.job = ""
	return failed(errors.Join(do(c), c.Close()))
}

func (c *committer) createWithNamespace(ctx context.Context) error {
	err := c.loadOrCreate(ctx)
	rest, isREST := c.catalog.(*restTable)
	if _, missing := errors.AsType[noNamespace](err); !missing || !isREST {
		return err
	}
	if cause := rest.createNamespace(ctx); cause != nil {
		return errors.Join(err, cause)
	}
	return c.loadOrCreate(ctx)
}

func inspectReplica(ctx context.Context, d *connector.Definition, o claim.Origin) (found *replica.LakeTable, _ error) {
	err := administer(d, func(c *committer) error {
		if err := c.load(ctx); errors.Is(err, ErrNoTable) {
			return nil
		} else if err != nil {
			return err
		}
		job := jobName(flow.JobID(o.Job), flow.OperatorID(o.Operator))
		found = &replica.LakeTable{Marked: c.t.Properties[markerProperty+job] != "", Marker: c.t.marker(job), HasRows: c.t.hasRows()}
		for _, f := range c.t.schema().Fields {
			if slices.Contains(c.t.schema().Identifiers, f.ID) {
				found.Key = append(found.Key, f.Name)
			}
			if c.t.wasPartitionedBy(f) {
				found.Partitions = append(found.Partitions, f.Name)
			}
			found.Columns = append(found.Columns, replica.LakeColumn{Name: f.Name,
				Has: func(t table.Type) bool { return new(f.field()).Mismatch(t, types) == "" }})
		}
		return nil
	})
	return found, err
}

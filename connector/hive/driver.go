package hive

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/hudi"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
)

// Driver exposes the tables of a Hive Metastore to SQL as connector = 'hive'.
func Driver() connector.Driver {
	return connector.Driver{Name: "hive", Open: openTable, Append: appendRows, Takes: flow.Appends}
}

func openTable(ctx context.Context, d *connector.Definition) (connector.Table, error) {
	id, err := identifierOf(d)
	if err != nil {
		return nil, err
	}
	client := id.client()
	defer client.Close() // It has only read.
	t, err := id.load(ctx, client)
	if err != nil {
		return nil, id.failed("reading", err)
	}
	switch connectorOf(t) {
	case "iceberg":
		return iceberg.Driver().Open(ctx, d)
	case "delta":
		return openDirectory(ctx, delta.Driver(), d, &id, t)
	case "hudi":
		return openDirectory(ctx, hudi.Driver(), d, &id, t)
	}
	if err := checkTable(t); err != nil {
		return nil, id.failed("reading", err)
	}
	if _, err := writingOf(d); err != nil { // The same definition may be written.
		return nil, err
	}
	r, err := readingOf(d)
	if err == nil {
		err = r.bind(t, d.Reader())
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// openDirectory opens a table of which the metastore records only the location.
func openDirectory(ctx context.Context, driver connector.Driver, d *connector.Definition, id *identifier, t *metastore.Table) (connector.Table, error) {
	// Spark stores a placeholder as the location of a table that Hive cannot read.
	path, query, err := id.Locate(cmp.Or(t.SerDeParameters["path"], t.Location))
	if err != nil {
		return nil, id.failed("reading", err)
	}
	options := d.Options("")
	maps.DeleteFunc(options, func(name, _ string) bool { return slices.Contains(metastoreOptions, name) })
	options["path"] = path + query
	own := connector.Define(d.Name, d.Schema, options)
	own.CheckNested = d.CheckNested
	opened, err := driver.Open(ctx, own)
	if err != nil {
		return nil, err
	}
	return opened, own.Unknown()
}

// metastoreOptions are the options that [identifierOf] reads.
var metastoreOptions = []string{"uri", "catalog", "table", "default-database", "warehouse", "hive-conf-dir", "hive-version", "s3.region",
	"client.region", "s3.endpoint", "hive.metastore.sasl.enabled", "hive.metastore.use.SSL", "hive.metastore.client.socket.timeout",
	"hive.metastore.thrift.framed.transport.enabled"}

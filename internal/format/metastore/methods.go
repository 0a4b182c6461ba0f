package metastore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

var (
	getTableReq        = method{"get_table_req", []Kind{ErrMeta, ErrNoObject}, true} // since Hive 2.3
	getTable           = method{"get_table", []Kind{ErrMeta, ErrNoObject}, true}     // until Hive 4.0.0
	getDatabase        = method{"get_database", []Kind{ErrNoObject, ErrMeta}, true}
	getPartitionNames  = method{"get_partition_names", []Kind{ErrNoObject, ErrMeta}, true}
	getPartitions      = method{"get_partitions_by_names", []Kind{ErrMeta, ErrNoObject}, true}
	getPartitionsReq   = method{"get_partitions_by_names_req", []Kind{ErrMeta, ErrNoObject}, true} // since Hive 4
	createTable        = method{"create_table", []Kind{ErrExists, ErrInvalidObject, ErrMeta, ErrNoObject}, false}
	alterTable         = method{"alter_table_with_environment_context", []Kind{ErrInvalidOperation, ErrMeta}, false}
	addPartition       = method{"add_partition", []Kind{ErrInvalidObject, ErrExists, ErrMeta}, false}
	alterPartition     = method{"alter_partition_with_environment_context", []Kind{ErrInvalidOperation, ErrMeta}, false}
	setMetaConf        = method{"setMetaConf", []Kind{ErrMeta}, true}
	errNoTableInResult = errors.New("the response has no table")
)

// Table returns a table, or [ErrNoObject].
func (c *Client) Table(ctx context.Context, database, name string) (*Table, error) {
	const insertOnlyTables = int32(2) // Without this capability, the server answers with advice for Hive's developers.
	request := Struct{1: database, 2: name, 3: Struct{1: ListOf(insertOnlyTables)}}
	result, wrapped, err := c.callEither(ctx, getTableReq, Struct{1: request}, getTable, Struct{1: database, 2: name})
	if err != nil {
		return nil, err
	}
	t := Field[Struct](result, 0)
	if wrapped {
		t = Field[Struct](t, 1)
	}
	if t == nil {
		return nil, fmt.Errorf("reading %s.%s from the Hive Metastore %s: %w", database, name, c.Config, errNoTableInResult)
	}
	return TableOf(t), nil
}

// DefaultLocation returns the directory of a new table: in that of its database or, if that has none, in the warehouse. It
// returns "" if there is neither, and [ErrNoObject] if the database does not exist.
func (c *Client) DefaultLocation(ctx context.Context, database, name, warehouse string) (string, error) {
	result, err := c.call(ctx, getDatabase, Struct{1: database})
	switch location := Field[string](Field[Struct](result, 0), 3); {
	case location != "":
		return strings.TrimRight(location, "/") + "/" + name, nil
	case err != nil || warehouse == "":
		return "", err
	}
	return strings.TrimRight(warehouse, "/") + "/" + database + ".db/" + name, nil
}

// CreateTable creates a table, or returns [ErrExists].
func (c *Client) CreateTable(ctx context.Context, t *Table) error {
	_, err := c.call(ctx, createTable, Struct{1: t.Encode()})
	return err
}

// ErrModified is wrapped by the error of [Client.AlterTable] if a parameter does not have the expected value.
var ErrModified = errors.New("the table was modified concurrently")

// AlterTable replaces a table. If key is not empty, servers since Hive 2.3.10 and 4.0 do so only if that parameter has the
// expected value (HIVE-26882); others ignore the condition.
func (c *Client) AlterTable(ctx context.Context, t *Table, key, expected string) error {
	environment := withoutStatistics()
	if key != "" {
		environment["expected_parameter_key"], environment["expected_parameter_value"] = key, expected
	}
	args := Struct{1: t.Database, 2: t.Name, 3: t.Encode(), 4: Struct{1: MapOf(environment)}}
	_, err := c.call(ctx, alterTable, args)
	// The server compares the types of columns by position, as Hive reads its own files, and so rejects most removals of
	// a column. Iceberg reads by field id. The setting has a second name since Hive 3.
	if errors.Is(err, ErrInvalidOperation) && t.IsIceberg() {
		const check = "metastore.disallow.incompatible.col.type.changes"
		_, err = c.call(ctx, alterTable, args, "hive."+check, check)
	}
	// Hive reports a failed comparison as a general exception, so only the text tells.
	if e, ok := errors.AsType[*Exception](err); ok && strings.Contains(e.Message, "The table has been modified") {
		return fmt.Errorf("%w: %w", ErrModified, err)
	}
	return err
}

// withoutStatistics returns an environment context that keeps the server from listing files.
func withoutStatistics() map[string]string { return map[string]string{"DO_NOT_UPDATE_STATS": "true"} }

// PartitionNames returns the names of all partitions of a table; see [PartitionName].
func (c *Client) PartitionNames(ctx context.Context, t *Table) ([]string, error) {
	result, err := c.call(ctx, getPartitionNames, Struct{1: t.Database, 2: t.Name, 3: int16(-1)})
	return Items[string](result, 0), err
}

// partitionBatch is the number of partitions in a request, as in Hive's metastore.batch.retrieve.max.
const partitionBatch = 300

// Partitions calls visit for each of the named partitions that exists, in any order.
func (c *Client) Partitions(ctx context.Context, t *Table, names []string, visit func(*Partition) error) error {
	for batch := range slices.Chunk(names, partitionBatch) {
		args := Struct{1: t.Database, 2: t.Name, 3: ListOf(batch...)}
		result, plain, err := c.callEither(ctx, getPartitions, args, getPartitionsReq, Struct{1: args})
		if err != nil {
			return err
		}
		all := Items[Struct](result, 0)
		if !plain {
			all = Items[Struct](Field[Struct](result, 0), 1)
		}
		for _, s := range all {
			p := PartitionOf(s)
			if len(p.Values) != len(t.PartitionKeys) {
				return fmt.Errorf("the Hive Metastore %s has returned a partition of %s with %d values for %d keys",
					c.Config, t, len(p.Values), len(t.PartitionKeys))
			}
			if err := visit(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// AddPartition adds a partition, or returns [ErrExists].
func (c *Client) AddPartition(ctx context.Context, p *Partition) error {
	_, err := c.call(ctx, addPartition, Struct{1: p.Encode()})
	return err
}

// AlterPartition replaces a partition.
func (c *Client) AlterPartition(ctx context.Context, p *Partition) error {
	_, err := c.call(ctx, alterPartition, Struct{1: p.Database, 2: p.Table, 3: p.Encode(), 4: Struct{1: MapOf(withoutStatistics())}})
	return err
}

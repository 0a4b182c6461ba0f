package postgres

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// ChangeDriver exposes change data capture to SQL as connector = 'postgres-cdc'. Tables are read as by [Changes], and the
// tables of a job that name the same slot as by [AllChanges]. They require REPLICA IDENTITY FULL, unless they have the
// option 'changelog-mode' = 'upsert'. The option slot is mandatory, because the server continues to retain WAL for the
// replication slot after a job with checkpoints has stopped. The options 'skip-truncate' and 'skip-alter' correspond to
// [SkipTruncate] and [SkipAlter].
func ChangeDriver() connector.Driver {
	return connector.Driver{Name: "postgres-cdc", Metadata: dbrow.MetadataKeys, Open: openChanges, ReadDatabase: readDatabase}
}

// flagOptions are the table options that are 'true' or 'false'.
var flagOptions = map[string]func() SourceOption{"skip-truncate": SkipTruncate, "skip-alter": SkipAlter, "failover": Failover}

// sourceOptions returns the options of a CDC table, and their values for [dbrow.Capture].
func sourceOptions(r *connector.OptionReader) (opts []SourceOption, settings map[string]string) {
	slot := r.Need("slot", "slot.name")
	settings = map[string]string{"publication": cmp.Or(r.Option("publication"), slot)}
	opts = []SourceOption{Slot(slot), Publication(settings["publication"])}
	for name, option := range flagOptions {
		on := r.Bool(name, false)
		settings[name] = strconv.FormatBool(on)
		if on {
			opts = append(opts, option())
		}
	}
	loading := cdc.OptionsOf(r, settings)
	return append(opts, sourceOption(func(s *source) { s.loading = loading })), settings
}

func openChanges(ctx context.Context, d *connector.Definition) (connector.Table, error) {
	r := d.Reader()
	opts, settings := sourceOptions(r)
	c, stored := dbrow.NewCapture(r)
	c.SetReselect(r)
	trim := trimsPadding(r)
	settings[paddingOption] = strconv.FormatBool(trim)
	c.Settings = settings
	c.Follow = func(tables []dbrow.Captured) operator.Source[flow.Change[dbrow.Held]] {
		s := newSource(settings["url"], false)
		for i, t := range tables {
			s.add(t.Name, t.Table)
			s.tables[i].whole = t.Key == nil
			s.tables[i].upsertKey = t.Key
			s.tables[i].trim = trim
			s.reusedKey = append(s.reusedKey, t.ReusedKey...)
		}
		return cdc.Changes[dbrow.Held](s.with(opts).driver())
	}
	return sqlTables(trim).OpenChanges(ctx, r, stored, c, r.Bool("skip-truncate", false))
}

// checkUpsertKey returns an error unless the WAL has the old values of a declared key, and they identify a row.
func (t *tableState) checkUpsertKey(key []string) error {
	if key == nil || t.Full || slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(t.Identity))) {
		return nil
	}
	return userFailure("table %s is declared with the primary key %q, but the WAL identifies its rows by %q: declare that key, or run %s",
		t.Name, key, t.Identity, setFullIdentity([]string{t.Name}))
}

// checkDistinct returns an error if two names of a source refer to one table, because only one of them would get its changes.
func (s *source) checkDistinct(tables []*tableState) error {
	seen := map[uint32]int{}
	for i, t := range tables {
		if first, ok := seen[t.OID]; ok && t.OID != 0 {
			return sameTable(s.tables[first].configured, s.tables[i].configured)
		}
		seen[t.OID] = i
	}
	return nil
}

func sameTable(a, b string) error {
	return userFailure("%s and %s are the same table, which one replication slot can read only once: use the same name for both", a, b)
}

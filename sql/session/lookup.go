package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/lookup"
	"github.com/weirflow/weir/table"
)

// The options of lookup joins. Their names are Flink's.
const (
	lookupPrefix  = "lookup."
	lookupCache   = "lookup.cache"
	lookupTTL     = "lookup.partial-cache.expire-after-write"
	lookupMaxRows = "lookup.partial-cache.max-rows"
	lookupMissing = "lookup.partial-cache.cache-missing-key"
	lookupReload  = "lookup.full-cache.periodic-reload.interval"
	lookupMemory  = "lookup.max-memory"
	lookupRetries = "lookup.max-retries"
	lookupJoinTTL = "lookup.join.cache.ttl" // the name of lookupReload in the Hive connector
)

// reloadedTable is a table that a lookup join reads again at intervals even without lookup options, as it does a Hive table
// in Flink. Its rows change only when its splits do.
type reloadedTable interface{ ReloadInterval() time.Duration }

// lookupHandling has the lookup options of a table, or nil.
type lookupHandling struct{ options *lookup.Options }

// IsLookup implements [logical.LookupTable].
func (h lookupHandling) IsLookup() bool { return h.options != nil }

// LookupOptions implements [lookup.Table].
func (h lookupHandling) LookupOptions() *lookup.Options { return h.options }

// newLookupHandling reads the lookup options of a table. reopen opens its current version.
func newLookupHandling(all map[string]string, t connector.Table, bad *badRecordHandling, reopen func(context.Context) (connector.Table, error)) (
	h lookupHandling, err error,
) {
	options := maps.Clone(all)
	maps.DeleteFunc(options, func(key, _ string) bool { return !strings.HasPrefix(key, lookupPrefix) })
	if r, ok := t.(reloadedTable); ok && r.ReloadInterval() > 0 && (len(options) > 0 || bad.handling.Table == "") {
		options[lookupCache] = cmp.Or(options[lookupCache], "FULL")
		options[lookupJoinTTL] = cmp.Or(options[lookupJoinTTL], r.ReloadInterval().String())
	}
	if len(options) == 0 {
		return h, nil
	}
	if h.options, err = parseLookupOptions(connector.Define("", table.Schema{}, options).Reader()); err != nil {
		return h, err
	}
	_, messages := t.(*messageTable)
	switch keyed, isKeyed := t.(connector.LookupTable); {
	case messages || connector.ProviderOf(t).Properties().Unbounded:
		return h, invalidOption(lookupCache, "applies only to databases, lake tables and fixed sets of files; remove it")
	case bad.handling.Table != "":
		return h, invalidOption(badRecords, "must be fail or skip in a lookup table, which is read repeatedly")
	case isKeyed:
		h.options.Open = keyed.Lookup
	case !h.options.Full:
		return h, invalidOption(lookupCache, "must be FULL, because only a database finds rows by key")
	default:
		h.options.Open = rescans(t.Schema(), reopen)
		_, h.options.SkipUnchanged = t.(reloadedTable)
	}
	h.options.Bad = bad.handling.Policy
	return h, nil
}

// rescans returns the clients of a table that can only be read whole.
func rescans(planned table.Schema, reopen func(context.Context) (connector.Table, error)) func(*operator.ReaderContext, []string) connector.Lookup {
	return func(task *operator.ReaderContext, columns []string) connector.Lookup {
		return lookup.Rescan(task, func(ctx context.Context) (operator.Source[table.Chunk], error) {
			t, err := reopen(ctx)
			if err != nil {
				return nil, err
			}
			current := t.Schema()
			for _, name := range columns {
				if i := current.Find(name); i < 0 || !current.Columns[i].Type.Equal(planned.Columns[planned.Find(name)].Type) {
					return nil, &flow.Failure{Domain: flow.DomainUser,
						Message: fmt.Sprintf("the column %q is missing or has changed its type; restore it, or submit the job again", name)}
				}
			}
			return t.Scan(columns), nil
		})
	}
}

// reopener returns a function that opens a table with a copy of its definition, and is therefore safe for concurrent use.
func reopener(d *connector.Definition, open func(context.Context, *connector.Definition) (connector.Table, error)) func(context.Context) (connector.Table, error) {
	options := d.Options("")
	return func(ctx context.Context) (connector.Table, error) {
		own := connector.Define(d.Name, d.Schema, options)
		own.CheckNested = d.CheckNested
		return open(ctx, own)
	}
}

func parseLookupOptions(r *connector.OptionReader) (*lookup.Options, error) {
	o := &lookup.Options{MaxBytes: r.Size(lookupMemory, 128<<20, 1, math.MaxInt64), Retries: r.Int(lookupRetries, 3, 0, math.MaxInt64)}
	ttl := ""
	switch mode := r.OneOf(lookupCache, "NONE", "PARTIAL", "FULL"); {
	case mode == "FULL":
		o.Full = true
		ttl = r.Alias(lookupReload, lookupJoinTTL)
	case mode == "PARTIAL", mode == "" && r.Option("lookup.cache.ttl") != "":
		o.CacheMissing = r.Bool(lookupMissing, true)
		o.MaxRows = r.Int(r.Alias(lookupMaxRows, "lookup.cache.max-rows"), math.MaxInt64, 0, math.MaxInt64)
		ttl = r.Alias(lookupTTL, "lookup.cache.ttl")
		if o.MaxRows < math.MaxInt64 && r.Option(ttl) == "" { // As in Flink, rows then stay until they are evicted.
			o.TTL = math.MaxInt64
			ttl = ""
		}
	case mode == "":
		r.Fail(lookupCache, "is missing: set it to 'NONE', 'PARTIAL' or 'FULL'")
	}
	if ttl != "" {
		r.Need(ttl)
		o.TTL = r.Duration(ttl)
	}
	return o, cmp.Or(r.Err(), r.Unknown())
}

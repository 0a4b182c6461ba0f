package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	sizes "github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/lookup"
	"github.com/weirflow/weir/sql/parse"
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
func newLookupHandling(all []parse.Option, t connector.Table, bad *badRecordHandling, reopen func(context.Context) (connector.Table, error)) (
	h lookupHandling, err error,
) {
	options := optionMap(all)
	maps.DeleteFunc(options, func(key, _ string) bool { return !strings.HasPrefix(key, lookupPrefix) })
	if r, ok := t.(reloadedTable); ok && r.ReloadInterval() > 0 && (len(options) > 0 || bad.handling.Table == "") {
		options[lookupCache] = cmp.Or(options[lookupCache], "FULL")
		options[lookupJoinTTL] = cmp.Or(options[lookupJoinTTL], r.ReloadInterval().String())
	}
	if len(options) == 0 {
		return h, nil
	}
	if h.options, err = parseLookupOptions(connector.Define("", table.Schema{}, options)); err != nil {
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

func parseLookupOptions(d *connector.Definition) (_ *lookup.Options, err error) {
	number := func(otherwise int64, names ...string) int64 {
		n, invalid := strconv.ParseUint(cmp.Or(d.Option(names...), fmt.Sprint(otherwise)), 10, 63)
		if invalid != nil {
			err = cmp.Or(err, invalidOption(names[0], "must be an integer that is not negative"))
		}
		return int64(n)
	}
	o := &lookup.Options{}
	if o.MaxBytes, err = sizes.Parse(cmp.Or(d.Option(lookupMemory), "128MiB"), sizes.Decimal); err != nil || o.MaxBytes <= 0 {
		return nil, invalidOption(lookupMemory, "must be a size such as '512MiB'")
	}
	var ttl []string
	switch mode := strings.ToUpper(d.Option(lookupCache)); {
	case mode == "FULL":
		o.Full = true
		ttl = []string{lookupReload, lookupJoinTTL}
	case mode == "PARTIAL", mode == "" && d.Option("lookup.cache.ttl") != "":
		if o.CacheMissing, err = strconv.ParseBool(cmp.Or(d.Option(lookupMissing), "true")); err != nil {
			return nil, invalidOption(lookupMissing, "must be true or false")
		}
		o.MaxRows = number(math.MaxInt64, lookupMaxRows, "lookup.cache.max-rows")
		ttl = []string{lookupTTL, "lookup.cache.ttl"}
		if o.MaxRows < math.MaxInt64 && d.Option(ttl...) == "" { // As in Flink, rows then stay until they are evicted.
			o.TTL = math.MaxInt64
			ttl = nil
		}
	case mode != "NONE":
		return nil, invalidOption(lookupCache, "must be NONE, PARTIAL or FULL")
	}
	o.Retries = number(3, lookupRetries)
	if err == nil && ttl != nil {
		if _, err = d.Need(ttl...); err == nil {
			o.TTL, err = d.Duration(ttl...)
		}
	}
	return o, cmp.Or(err, d.Unknown())
}

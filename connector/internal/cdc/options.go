package cdc

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"strconv"

	"github.com/weirflow/weir/connector"
)

// Options say how tables are loaded. The zero value has the defaults.
type Options struct {
	// Incremental makes a [Changelog] load its tables in chunks, between which checkpoints are taken.
	Incremental bool
	// Whole indicates that the user has turned that off. Otherwise it applies to a supervised table whose rows are not awaited.
	Whole bool
	// Supervised indicates that all tables are supervised.
	Supervised bool
	// ChunkRows is the size of those chunks. 0 adapts it to the size of the rows.
	ChunkRows int
	// Connections is the number of connections that read a chunk. The default is half the number of CPUs, from 1 to 4.
	Connections int
}

// MaxConnections bounds [Options.Connections].
const MaxConnections = 16

// SetIncremental applies the option IncrementalSnapshot of a Go source.
func (o *Options) SetIncremental(chunkRows int) error {
	if chunkRows < 0 {
		return fmt.Errorf("IncrementalSnapshot has the negative size %d; use 0 for the default", chunkRows)
	}
	o.Incremental = true
	o.ChunkRows = chunkRows
	return nil
}

// SetConnections applies the option SnapshotConnections of a Go source.
func (o *Options) SetConnections(n int) error {
	if n < 1 || n > MaxConnections {
		return fmt.Errorf("SnapshotConnections is %d, but must be from 1 to %d", n, MaxConnections)
	}
	o.Connections = n
	return nil
}

// SkipsSnapshot reports whether a new job loads each table by itself, instead of beginning with one snapshot of all.
func (o Options) SkipsSnapshot() bool { return o.Incremental || o.Supervised }

// Lanes returns the number of connections that read a chunk.
func (o Options) Lanes() int {
	return min(max(cmp.Or(o.Connections, min(runtime.GOMAXPROCS(0)/2, 4)), 1), MaxConnections)
}

// OptionsOf reads the options of a SQL table, and adds their values to the settings of its source.
func OptionsOf(r *connector.OptionReader, settings map[string]string) Options {
	const prefix = "scan.incremental.snapshot."
	o := Options{Incremental: r.Bool(prefix+"enabled", false), ChunkRows: int(r.Int(prefix+"chunk.size", 0, 1, math.MaxInt32)),
		Connections: int(r.Int(prefix+"connections", 0, 1, MaxConnections))}
	o.Whole = !r.Bool(prefix+"enabled", true)
	if o.ChunkRows != 0 && !o.Incremental {
		r.Fail(prefix+"chunk.size", "applies to a source only with '%senabled' = 'true'", prefix)
	}
	settings[prefix+"enabled"] = strconv.FormatBool(o.Incremental)
	settings[prefix+"chunk.size"] = strconv.Itoa(o.ChunkRows)
	settings[prefix+"connections"] = strconv.Itoa(o.Connections)
	return o
}

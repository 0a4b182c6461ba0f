package bench

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sql"
)

var sqlState = Case{
	Name: "sql-state",
	What: "a regular join and a Top-N in streaming SQL, over uniformly random keys, so that no cache helps",
	run:  runSQLState,
	variants: func(o Options) (all []Options, _ error) {
		for _, query := range []string{"join", "topn"} {
			if o.Query == "all" || o.Query == query {
				one := o
				one.Query = query
				all = append(all, one)
			}
		}
		if all == nil {
			return nil, fmt.Errorf("no query %q: choose all, join or topn", o.Query)
		}
		return all, nil
	},
}

// stateRow is an input row of sql-state.
type stateRow struct {
	K, V    int64
	Payload string
}

const statePayload = 96

// stateKeyValue returns the key and the value of row i of an input.
func stateKeyValue(input, i, keys int64) (key, value int64) {
	x := scramble(uint64(2*i + input + 1))
	return int64(x>>1) % keys, int64(x>>44) + 1
}

// stateRows is an input that SQL treats as unbounded. Its payloads are random hexadecimal digits.
func stateRows(p *sdk.Pipeline, input, n, keys int64, splits int) *sdk.Stream[stateRow] {
	return sdk.Read(p, nexmark.Live[stateRow]{Source: datagen.Fill(func(first int64, out []stateRow) {
		random := make([]byte, 0, len(out)*statePayload/2)
		for x := uint64(first) << 8; len(random) < cap(random); x++ {
			random = binary.LittleEndian.AppendUint64(random, scramble(x))
		}
		payloads := hex.EncodeToString(random)
		for i := range out {
			out[i].K, out[i].V = stateKeyValue(input, first+int64(i), keys)
			out[i].Payload = payloads[i*statePayload:][:statePayload]
		}
	}, datagen.Count(n), datagen.Splits(splits))})
}

// stateResult is a result row of sql-state.
type stateResult struct {
	V       int64
	Payload string
}

func runSQLState(ctx context.Context, o Options) (Result, error) {
	n := cmp.Or(o.Events, 8_000_000)
	query := cmp.Or(o.Query, "join")
	p := sdk.New("sql-state")
	var results *sdk.Stream[sdk.Change[stateResult]]
	var expected func() int64
	if query == "join" {
		keys := cmp.Or(o.Keys, n/2)
		results = sql.Changes[stateResult](p, "SELECT l.v + r.v AS v, least(l.payload, r.payload) AS payload FROM l JOIN r ON l.k = r.k",
			sql.Table("l", stateRows(p, 0, n/2, keys, o.Parallelism)), sql.Table("r", stateRows(p, 1, n/2, keys, o.Parallelism)))
		expected = func() int64 { return sumOfJoin(n/2, keys) }
	} else {
		keys := cmp.Or(o.Keys, n/4)
		results = sql.Changes[stateResult](p, `SELECT v, payload
			FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY v DESC) AS place FROM l) WHERE place <= 3`,
			sql.Table("l", stateRows(p, 0, n, keys, o.Parallelism)))
		expected = func() int64 { return sumOfTop3(n, keys) }
	}
	sum := AddUp(results, func(c *sdk.Change[stateResult]) int64 {
		if !c.Kind.There() {
			return -c.Row.V
		}
		return c.Row.V
	})
	r, err := measureJob(ctx, "sql-state", p, o, func() int64 { return n })
	r.Query = query
	if _, r.Check = sum(); err == nil && r.Check != expected() {
		err = mismatch("sum of all results", r.Check, expected())
	}
	return r, err
}

func sumOfJoin(n, keys int64) (sum int64) {
	left := make([]struct{ rows, sum int64 }, keys)
	for i := range n {
		k, v := stateKeyValue(0, i, keys)
		left[k].rows++
		left[k].sum += v
	}
	for i := range n {
		k, v := stateKeyValue(1, i, keys)
		sum += left[k].sum + left[k].rows*v
	}
	return sum
}

func sumOfTop3(n, keys int64) (sum int64) {
	tops := make([][3]int64, keys)
	for i := range n {
		k, v := stateKeyValue(0, i, keys)
		sum += v
		for j, kept := range tops[k] {
			tops[k][j], v = max(kept, v), min(kept, v)
		}
		sum -= v
	}
	return sum
}

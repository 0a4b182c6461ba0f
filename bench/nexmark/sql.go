package nexmark

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirflow/weir/bench/peers/flink"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sql"
	"github.com/weirflow/weir/table"
)

// sideRow is one of [SideTable].
type sideRow struct {
	Key  int64
	Text string
}

var auctionJoin = lazyregexp.New(`ON (a\.id = b\.auction|b\.auction = a\.id)`)

// timeBound holds for all bids at the default rate.
const timeBound = "b.happened BETWEEN a.happened - INTERVAL '1' SECOND AND a.happened + INTERVAL '1' SECOND"

// SQL adds a query by the text that Flink runs, over a table with the columns of Flink's. With timeBounds, the joins of
// bids and auctions also declare what the Go pipelines rely on: a bid is near its auction in time.
func SQL(p *sdk.Pipeline, events *sdk.Stream[Event], name string, timeBounds bool) (*sdk.Stream[table.Chunk], []table.Column, error) {
	query, tables, err := prepare(p, events, name, timeBounds)
	if err != nil {
		return nil, nil, err
	}
	rows, columns := sql.Chunks(p, query, tables...)
	return rows, columns, nil
}

// partitionedLine is a row of q10. The partition columns are not stored in the files.
type partitionedLine struct {
	Auction, Bidder, Price int64
	Happened               time.Time
	Extra                  string
	Dt, Hm                 string `csv:"-"`
}

// Q10SQL adds the SQL of q10, and writes its rows to CSV files in dir, as Flink and [Q10] do.
func Q10SQL(p *sdk.Pipeline, events *sdk.Stream[Event], dir string) error {
	query, tables, err := prepare(p, events, "q10", false)
	if err != nil {
		return err
	}
	sink := file.CSVSink[partitionedLine](dir, file.NoHeader())
	sdk.Write(sql.Query[partitionedLine](p, query, tables...),
		sink.PartitionBy(func(l partitionedLine) string { return "dt=" + l.Dt + "/hm=" + l.Hm }))
	return nil
}

// prepare returns the text of a query and the tables that it reads.
func prepare(p *sdk.Pipeline, events *sdk.Stream[Event], name string, timeBounds bool) (string, []sql.Option, error) {
	text, err := flink.Texts.ReadFile("sql/" + name + ".sql")
	if err != nil {
		return "", nil, fmt.Errorf("the text of %s: %w", name, err)
	}
	views, err := flink.Texts.ReadFile("sql/views.sql")
	if err != nil {
		return "", nil, fmt.Errorf("the views of %s: %w", name, err)
	}
	query := string(text)
	if timeBounds {
		query = auctionJoin.ReplaceAllString(query, "$0 AND "+timeBound)
	}
	tables := []sql.Option{sql.TimedTable("events", sdk.FilterMap(events, flatten), "happened")}
	if name == "q13" {
		side := datagen.New(func(i int64) sideRow { return sideRow{i, strconv.FormatInt(i, 10)} }, datagen.Count(10_000))
		tables = append(tables, sql.Table("side", sdk.Read(p, side)))
	}
	return string(views) + query, tables, nil
}

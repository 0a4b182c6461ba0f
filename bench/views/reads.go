//go:build unix

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/base/retry"
)

// rangeRows is the number of rows of a range read.
const rangeRows = 100

// reader reads the view accounts of one server, and checks what it gets.
type reader struct {
	*server
	random *rand.Rand
	totals []int64
	// inserted is the number of orders. With updating, totals lacks the latest of them.
	inserted int64
	updating bool
}

func (r *rig) reads() error {
	servers, err := r.startBoth()
	if err != nil {
		return err
	}
	var readers []*reader
	for _, s := range servers {
		err := s.loadOrders(r.orders)
		if err == nil && s.isWeir() {
			err = s.exec("CREATE MATERIALIZED VIEW accounts AS " + byAccount)
		} else if err == nil { // Weir also stores the rows in the order of the key.
			err = s.exec("CREATE MATERIALIZED VIEW accounts AS "+byAccount+" ORDER BY account", "CREATE UNIQUE INDEX ON accounts (account)",
				"VACUUM ANALYZE orders, accounts", "CHECKPOINT")
		}
		if err != nil {
			return err
		}
		readers = append(readers, &reader{server: s, random: rand.New(rand.NewPCG(1, 2)), totals: r.totals(), inserted: r.orders})
	}
	for _, c := range []struct {
		what, unit string
		per        time.Duration
		read       func(*reader) error
	}{
		{"point read: CPU", "µs", time.Microsecond, (*reader).point},
		{fmt.Sprintf("range read of %d rows: CPU", rangeRows), "µs", time.Microsecond, (*reader).someRange},
		{"aggregate over the view: CPU", "ms", time.Millisecond, (*reader).aggregate},
		{"an INSERT of 10 rows, and then the aggregate: CPU", "ms", time.Millisecond, (*reader).insertAndAggregate},
	} {
		cpu, err := r.cpuPerCall(readers, c.read)
		if err != nil {
			return err
		}
		r.report(c.what, c.unit, float64(cpu[0])/float64(c.per), float64(cpu[1])/float64(c.per))
	}
	var samples [][]time.Duration
	for _, d := range readers {
		all, err := d.pointsDuringUpdates()
		samples = append(samples, all)
		if err != nil {
			return err
		}
	}
	r.reportLatency("point read during updates", samples...)
	return servers[0].verify("accounts")
}

// cpuPerCall lets the readers take turns, so that other load on the machine affects them alike.
func (r *rig) cpuPerCall(readers []*reader, read func(*reader) error) ([]time.Duration, error) {
	const turns = 4
	cpu := make([]time.Duration, len(readers))
	calls := make([]int64, len(readers))
	for turn := range 1 + turns {
		for i, d := range readers {
			_, used, err := d.timed(func() (err error) {
				for end, first := time.Now().Add(r.period/turns), true; err == nil && (first || time.Now().Before(end)); first = false {
					calls[i]++
					err = read(d)
				}
				return err
			})
			cpu[i] += used
			if turn == 0 { // It warms the server up.
				cpu[i] = 0
				calls[i] = 0
				err = errors.Join(err, d.awaitIdle())
			}
			if err != nil {
				return nil, err
			}
		}
	}
	for i := range cpu {
		cpu[i] /= time.Duration(calls[i])
	}
	return cpu, nil
}

func (d *reader) checkTotal(account, total int64) error {
	if want := d.totals[account]; total < want || total > want && !d.updating {
		return fmt.Errorf("the total of account %d is %d instead of %d", account, total, want)
	}
	return nil
}

func (d *reader) point() error {
	var region, orders, total int64
	account := d.random.Int64N(d.r.accounts())
	if err := d.conn.QueryRow(d.r.ctx, "SELECT region, orders, total FROM accounts WHERE account = $1", account).Scan(&region, &orders, &total); err != nil {
		return err
	}
	return d.checkTotal(account, total)
}

func (d *reader) someRange() error {
	var account, region, orders, total int64
	from := d.random.Int64N(d.r.accounts() - rangeRows)
	next := from
	rows, _ := d.conn.Query(d.r.ctx, "SELECT account, region, orders, total FROM accounts WHERE account >= $1 AND account < $2 ORDER BY account",
		from, from+rangeRows) // rows has the error.
	_, err := pgx.ForEachRow(rows, []any{&account, &region, &orders, &total}, func() error {
		next++
		if account != next-1 {
			return fmt.Errorf("the range has account %d instead of %d", account, next-1)
		}
		return d.checkTotal(account, total)
	})
	if err == nil && next != from+rangeRows {
		err = fmt.Errorf("the range has %d rows", next-from)
	}
	return err
}

func (d *reader) aggregate() error {
	var missing [regions]int64
	for account, total := range d.totals {
		missing[account%regions] += total
	}
	var region, accounts, total, all int64
	rows, _ := d.conn.Query(d.r.ctx, "SELECT region, count(*), sum(total) FROM accounts GROUP BY region") // rows has the error.
	_, err := pgx.ForEachRow(rows, []any{&region, &accounts, &total}, func() error {
		missing[region], all = missing[region]-total, all+accounts
		return nil
	})
	if err == nil && (missing != [regions]int64{} || all != d.r.accounts()) {
		err = fmt.Errorf("the aggregate has %d accounts, and its totals are off by %v", all, missing)
	}
	return err
}

// insertTen adds orders of ten accounts in one statement.
func insertTen(s *server, first int64) error {
	text := "INSERT INTO orders VALUES "
	args := []any(nil)
	for i := range int64(10) {
		n := len(args)
		text += fmt.Sprintf("($%d, $%d, $%d, $%d, $%d),", n+1, n+2, n+3, n+4, n+5)
		args = append(args, s.r.order(first+i)...)
	}
	_, err := s.conn.Exec(s.r.ctx, text[:len(text)-1], args...)
	return err
}

func (d *reader) insertAndAggregate() error {
	if err := insertTen(d.server, d.inserted); err != nil {
		return err
	}
	for range 10 {
		if d.isWeir() { // PostgreSQL does not maintain its view.
			d.totals[d.r.accountOf(d.inserted)] += amountOf(d.inserted)
		}
		d.inserted++
	}
	return d.aggregate()
}

// pointsDuringUpdates reads once a millisecond, while another connection inserts 1,000 rows a second.
func (d *reader) pointsDuringUpdates() (samples []time.Duration, _ error) {
	writer, err := d.session()
	if err != nil {
		return nil, err
	}
	d.updating = true
	stopWriting := repeat(10*time.Millisecond, func() error {
		d.inserted += 10
		return insertTen(writer, d.inserted-10)
	})
	stopReading := repeat(time.Millisecond, func() error {
		start := time.Now()
		err := d.point()
		samples = append(samples, time.Since(start))
		return err
	})
	err = errors.Join(retry.Sleep(d.r.ctx, 3*d.r.period), stopReading(), stopWriting()) // It includes a checkpoint of the view's job.
	return samples, err
}

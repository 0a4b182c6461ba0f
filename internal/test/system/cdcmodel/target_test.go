//go:build integration

package cdcmodel

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// target is a table that the job maintains, as a function of the table accounts.
type target struct {
	name string
	// columns returns the column definitions for a key type. Weir and all servers accept them.
	columns func(key string) string
	names   string // of the columns
	query   string // over accounts; it runs both in Weir and on the server
	// created indicates that the job creates and alters the table, so a query of it may fail.
	created bool
}

var (
	copyTarget = target{name: "replica", names: "id, grp, balance, code, note, body",
		query: "SELECT id, grp, balance, code, note, body FROM accounts",
		columns: func(key string) string {
			return "id " + key + " NOT NULL, grp int, balance bigint, code int, note varchar(40), body text, PRIMARY KEY (id)"
		}}
	totalsTarget = target{name: "totals", names: "grp, members, total",
		query: "SELECT grp, count(*) AS members, sum(balance) AS total FROM accounts GROUP BY grp",
		columns: func(string) string {
			return "grp int NOT NULL, members bigint, total decimal(38, 0), PRIMARY KEY (grp)"
		}}
)

// jobText returns the SQL of a job that maintains targets in the database of their source.
func jobText(d *server, l layout, extended bool) string {
	var tables, inserts strings.Builder
	const create = "CREATE TABLE %s (%s) WITH (%s);\n"
	_, key := l.keyTypes()
	targets := l.targets
	fmt.Fprintf(&tables, create, "accounts", l.sourceColumns(), l.sourceOptions(d))
	if extended {
		const columns = "id int PRIMARY KEY, v int"
		fmt.Fprintf(&tables, create, addedTable, columns, l.sourceOptions(d))
		targets = append(slices.Clip(targets), target{name: addedCopy, query: "SELECT * FROM " + addedTable, columns: func(string) string { return columns }})
	}
	for _, to := range targets {
		fmt.Fprintf(&tables, create, to.name, to.columns(key), fmt.Sprintf("connector = '%s', url = '%s'", d.connector(), &d.url))
		fmt.Fprintf(&inserts, "INSERT INTO %s %s;\n", to.name, to.query)
	}
	return tables.String() + "EXECUTE STATEMENT SET BEGIN\n" + inserts.String() + "END;"
}

// rowText returns an expression for a row of the target as a string.
func (to target) rowText() string { return "concat_ws('|', " + to.names + ")" }

// digestQuery returns a query for the number and the checksum of the rows that another query returns.
func (to target) digestQuery(f flavour, rows string) string {
	hash := "crc32"
	if f == postgres {
		hash = "hashtext"
	}
	return fmt.Sprintf("SELECT concat(count(*), ' rows, checksum ', coalesce(sum(%s(%s)), 0)) FROM (%s) r", hash, to.rowText(), rows)
}

// emptyDigest is the digest of an empty table.
const emptyDigest = "0 rows, checksum 0"

// observer compares the states that a target goes through with those that its source has committed.
type observer struct {
	target
	flavour flavour
	// committed holds the digest that the target should have after each commit of the application.
	committed []string
	forgotten int // observations
	mu        struct {
		sync.Mutex
		observed []string // digests, without consecutive duplicates
	}
}

// observe starts to poll an empty target, until t ends.
func observe(t *testing.T, d *server, to target) *observer {
	o := &observer{target: to, flavour: d.flavour, committed: []string{emptyDigest}}
	o.mu.observed = []string{emptyDigest}
	conn := d.connect(t)
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	polling.Go(func() {
		for began := time.Now(); o.poll(conn); began = time.Now() {
			select {
			case <-time.After(min(pollInterval+10*time.Since(began), 4*pollInterval)): // A large table would take the job's CPU time.
			case <-t.Context().Done():
				return
			}
		}
	})
	return o
}

// poll observes the current state of the target. It fails the test and returns false if it cannot.
func (o *observer) poll(c *connection) bool {
	rows, err := c.query(o.digestQuery(o.flavour, "SELECT * FROM "+o.name))
	if err != nil && !o.created {
		c.t.Errorf("reading %s: %v", o.name, err)
	}
	if err != nil {
		return o.created
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if rows[0][0] != o.mu.observed[len(o.mu.observed)-1] {
		o.mu.observed = append(o.mu.observed, rows[0][0])
	}
	return true
}

func (o *observer) observations() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.mu.observed)
}

// forget discards all states but the latest.
func (o *observer) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forgotten += len(o.mu.observed) - 1
	o.committed, o.mu.observed = o.committed[len(o.committed)-1:], o.mu.observed[len(o.mu.observed)-1:]
}

// record notes the current state of the source. It fails while the source table does not exist.
func (o *observer) record(source *connection) error {
	rows, err := source.query(o.digestQuery(o.flavour, o.query))
	if err == nil {
		o.committed = append(o.committed, rows[0][0])
	}
	return err
}

// equal reports whether the target has reached the state that was recorded last.
func (o *observer) equal() bool { return o.latest() == o.committed[len(o.committed)-1] }

func (o *observer) latest() string {
	observed := o.observations()
	return observed[len(observed)-1]
}

// checkHistory returns an error unless each observed state is a committed one, and they are in commit order.
func checkHistory(committed, observed []string) error {
	for i, digest := range observed {
		at := slices.Index(committed, digest)
		if at < 0 {
			return fmt.Errorf("state %d (%s) is not one that the source has committed since %q", i, digest, committed[0])
		}
		committed = committed[at:]
	}
	return nil
}

// difference describes the rows in which the target differs from what it should be.
func (to target) difference(c *connection) string {
	read := func(query string) map[string]bool {
		set := map[string]bool{}
		for _, row := range c.do(fmt.Sprintf("SELECT left(%s, 80) FROM (%s) r", to.rowText(), query)) {
			set[row[0]] = true
		}
		return set
	}
	only := func(in, notIn map[string]bool) string {
		var rows []string
		for row := range in {
			if !notIn[row] {
				rows = append(rows, row)
			}
		}
		slices.Sort(rows)
		return fmt.Sprintf("%d rows %q", len(rows), rows[:min(len(rows), 4)])
	}
	want, got := read(to.query), read("SELECT * FROM "+to.name)
	return fmt.Sprintf("%s lacks %s, and should not have %s", to.name, only(want, got), only(got, want))
}

func TestCheckHistory(t *testing.T) {
	for observed, ok := range map[string]bool{"a c b": true, "a half b": false, "c a": false} {
		if err := checkHistory([]string{"a", "b", "c", "b"}, strings.Fields(observed)); (err == nil) != ok {
			t.Errorf("%s: got %v", observed, err)
		}
	}
}

//go:build unix

package main

import (
	"fmt"

	"github.com/jackc/pgx/v5"
)

const (
	createOrders = "CREATE TABLE orders (id bigint PRIMARY KEY, account bigint NOT NULL, region integer NOT NULL, amount integer NOT NULL, note text NOT NULL)"
	insertOrder  = "INSERT INTO orders VALUES ($1, $2, $3, $4, $5)"
	byAccount    = "SELECT account, max(region) AS region, count(*) AS orders, sum(amount) AS total FROM orders GROUP BY account"

	// ordersPerAccount is the number of rows that each account has after the load.
	ordersPerAccount = 4
	regions          = 20
)

func (r *rig) accounts() int64 { return r.orders / ordersPerAccount }

// accountOf scatters consecutive orders over all accounts.
func (r *rig) accountOf(id int64) int64 { return id * 7919 % r.accounts() }

func amountOf(id int64) int64 { return 1 + id*31%997 }

func (r *rig) order(id int64) []any {
	account := r.accountOf(id)
	return []any{id, account, account % regions, amountOf(id), fmt.Sprint("order number ", id)}
}

// totals returns the sum of the amounts of each account after the load.
func (r *rig) totals() []int64 {
	totals := make([]int64, r.accounts())
	for id := range r.orders {
		totals[r.accountOf(id)] += amountOf(id)
	}
	return totals
}

// loadOrders creates the table with some rows.
func (s *server) loadOrders(rows int64) error {
	if err := s.exec(createOrders); err != nil {
		return err
	}
	_, err := s.conn.CopyFrom(s.r.ctx, pgx.Identifier{"orders"}, []string{"id", "account", "region", "amount", "note"},
		pgx.CopyFromSlice(int(rows), func(i int) ([]any, error) { return s.r.order(int64(i)), nil }))
	return err
}

func (s *server) insert(id int64) error {
	_, err := s.conn.Exec(s.r.ctx, insertOrder, s.r.order(id)...)
	return err
}

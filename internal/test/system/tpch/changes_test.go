//go:build integration && linux

package tpch

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// transactions change all eight tables, in SQL that Weir and DuckDB share. {N} is a random number below N, and has one value in a
// transaction. {new} is an offset that gives keys which no other transaction uses, and {old} is greater than the generated keys. Copies
// get other prices and names, so that no ranking has a tie at its limit.
var transactions = [][]string{
	{
		`INSERT INTO orders SELECT o_orderkey + {new}, o_custkey + 1, o_orderstatus, o_totalprice + {9973} + 1, o_orderdate, o_orderpriority,
			o_clerk, o_shippriority, o_comment FROM orders WHERE o_orderkey % 53 = {53} AND o_orderkey < {old}`,
		`INSERT INTO lineitem SELECT l_orderkey + {new}, l_partkey, l_suppkey, l_linenumber, l_quantity + {9}, l_extendedprice + {9973} + 1,
			l_discount, l_tax, l_returnflag, l_linestatus, l_shipdate, l_commitdate, l_receiptdate, l_shipinstruct, l_shipmode, l_comment
			FROM lineitem WHERE l_orderkey % 53 = {53} AND l_orderkey < {old}`,
	},
	{`DELETE FROM lineitem WHERE l_orderkey % 59 = {59}`, `DELETE FROM orders WHERE o_orderkey % 59 = {59}`},
	{`DELETE FROM lineitem WHERE l_partkey % 97 = {97} AND l_linenumber > 1`},
	{`UPDATE lineitem SET l_quantity = l_quantity + 12 + {7}, l_extendedprice = l_extendedprice + {991}, l_shipdate = l_shipdate + {61} - 30,
		l_receiptdate = l_receiptdate - {23}, l_returnflag = 'R' WHERE l_orderkey % 47 = {47}`},
	{`UPDATE orders SET o_orderdate = o_orderdate + {201} - 100, o_orderpriority = '{3}-URGENT', o_custkey = o_custkey + {4},
		o_totalprice = o_totalprice + {983} WHERE o_orderkey % 43 = {43}`},
	{
		`UPDATE customer SET c_acctbal = c_acctbal + {2001} - 1000, c_nationkey = (c_nationkey + {25}) % 25, c_mktsegment = 'BUILDING'
			WHERE c_custkey % 19 = {19}`,
		`DELETE FROM customer WHERE c_custkey % 41 = {41}`,
		`INSERT INTO customer SELECT c_custkey + {new}, c_name, c_address, c_nationkey, c_phone, c_acctbal + {499}, c_mktsegment, c_comment
			FROM customer WHERE c_custkey % 37 = {37} AND c_custkey < {old}`,
	},
	{
		`UPDATE part SET p_brand = 'Brand#23', p_container = 'MED BOX', p_size = 1 + {10} WHERE p_partkey % 211 = {211}`,
		`UPDATE part SET p_size = 15, p_type = 'PROMO PLATED BRASS', p_name = 'forest green' WHERE p_partkey % 199 = {199}`,
		`UPDATE part SET p_type = 'ECONOMY ANODIZED STEEL' WHERE p_partkey % 61 = {61}`,
		`DELETE FROM part WHERE p_partkey % 101 = {101}`,
	},
	{
		`INSERT INTO part SELECT p_partkey + {new}, p_name, p_mfgr, p_brand, p_type, p_size, p_container, p_retailprice, p_comment
			FROM part WHERE p_partkey % 31 = {31} AND p_partkey < {old}`,
		`INSERT INTO partsupp SELECT ps_partkey + {new}, ps_suppkey, ps_availqty, ps_supplycost + {17}, ps_comment
			FROM partsupp WHERE ps_partkey % 31 = {31} AND ps_partkey < {old}`,
	},
	{
		`UPDATE partsupp SET ps_supplycost = 1 + {997}, ps_availqty = ps_availqty + {501} WHERE (ps_partkey + ps_suppkey) % 29 = {29}`,
		`DELETE FROM partsupp WHERE (ps_partkey + ps_suppkey) % 103 = {103}`,
	},
	{
		`UPDATE supplier SET s_nationkey = (s_nationkey + {25}) % 25, s_acctbal = s_acctbal + {101} WHERE s_suppkey % 23 = {23}`,
		`UPDATE supplier SET s_nationkey = 2 + {2} WHERE s_suppkey % 47 = {47}`,
		`UPDATE supplier SET s_comment = 'Customer Complaints' WHERE s_suppkey % 89 = {89}`,
		`DELETE FROM supplier WHERE s_suppkey % 83 = {83}`,
	},
	{
		`INSERT INTO supplier SELECT s_suppkey + {new}, s_name || '-{new}', s_address, s_nationkey, s_phone, s_acctbal + {13}, s_comment
			FROM supplier WHERE s_suppkey % 79 = {79} AND s_suppkey < {old}`,
		`UPDATE lineitem SET l_suppkey = l_suppkey + {new} WHERE l_suppkey % 79 = {79} AND l_suppkey < {old} AND l_linenumber = 2`,
	},
	{
		`INSERT INTO nation SELECT * FROM all_nation WHERE n_nationkey NOT IN (SELECT n_nationkey FROM nation)`,
		`UPDATE nation SET n_regionkey = (n_regionkey + 1 + {4}) % 5 WHERE n_nationkey = {24}`,
		`DELETE FROM nation WHERE n_nationkey = {25}`,
	},
	{
		`DELETE FROM region WHERE r_regionkey = {5}`,
		`UPDATE region SET r_name = CASE r_name WHEN 'ASIA' THEN 'EUROPE' WHEN 'EUROPE' THEN 'AMERICA' WHEN 'AMERICA' THEN 'ASIA' ELSE r_name END`,
	},
	{`INSERT INTO region SELECT * FROM all_region WHERE r_regionkey NOT IN (SELECT r_regionkey FROM region)`},
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// instantiate returns the statements of the transaction with a serial number.
func instantiate(templates []string, number int, random *rand.Rand) (statements []string) {
	const old = 10_000_000_000
	values := map[string]string{"{old}": strconv.Itoa(old), "{new}": strconv.Itoa(old * number)}
	for _, template := range templates {
		statements = append(statements, placeholder.ReplaceAllStringFunc(template, func(name string) string {
			if n, err := strconv.Atoi(strings.Trim(name, "{}")); err == nil && values[name] == "" {
				values[name] = strconv.Itoa(random.IntN(n))
			}
			return values[name]
		}))
	}
	return statements
}

"""The queries of `weir bench files`, and some of Nexmark's, in DuckDB: on_duckdb.py QUERY FOLDER [MEMORY]"""

import sys

import duckdb

import cost

name, folder, memory = sys.argv[1], sys.argv[2], (sys.argv[3:] or [""])[0]
db = duckdb.connect()
db.execute("set threads=2; set preserve_insertion_order=false; set autoinstall_known_extensions=false")
if memory:
    db.execute(f"set memory_limit='{memory}'")

COLUMNS = "columns={k: 'BIGINT', v: 'BIGINT', t: 'BIGINT'}"
NUMBERS_CHECK = "sum(k % 1000 * v + t % 1000)::BIGINT"
RECORDS_CHECK = "sum(k[8:]::BIGINT + strlen(p))::BIGINT"


def source():
    return {
        "parquet": f"read_parquet('{folder}/*.parquet')",
        "csv": f"read_csv('{folder}/*.csv')",
        "jsonl": f"read_json('{folder}/*.jsonl', format='newline_delimited', {COLUMNS})",
        "txt": f"read_csv('{folder}/*.txt', columns={{line: 'VARCHAR'}}, header=false, delim='\\x01', quote='', escape='', auto_detect=false)",
    }[cost.ending(folder)]


def one(query):
    return db.execute(query).fetchone()


def group(_):
    return one(f"""
        select count(*), sum(k % 1000 * s + n)::BIGINT
        from (select k, count(*) n, sum(v)::BIGINT s from {source()} group by k)""")


def window(_):
    return one(f"""
        select count(*), sum(k % 1000 * s + w)::BIGINT
        from (select k, t // 10000000 w, sum(v)::BIGINT s from {source()} group by k, w)""")


def words(_):
    return one(f"""
        select count(*), sum(n)::BIGINT
        from (select word, count(*) n from (select unnest(string_split(line, ' ')) word from {source()}) group by word)""")


def sort(out):
    db.execute(f"set preserve_insertion_order=true; set temp_directory='{out}'")
    results, check, wrong = one(f"""
        select count(*), {RECORDS_CHECK}, count(*) filter (before > k)
        from (select k, p, lag(k) over () before from (select k, p from {source()} order by k))""")
    assert wrong == 0, f"{wrong} records come before a smaller key"
    return results, check


def copy(columns, check):
    def query(out):
        db.execute(f"copy (select {columns} from {source()}) to '{out}/out.parquet' (format parquet, compression snappy)")
        return lambda: one(f"select count(*), {check} from read_parquet('{out}/out.parquet')")
    return query


# Its columns are read as each use of it needs them.
def events():
    db.execute(f"create view events as from {source()}")


# What a query gives is a part of its sum, so that it has to read and join it.
def q3(_):
    events()
    return one("""
        select count(*), sum(a.auction_id + strlen(p.person_name) + strlen(p.person_city) + strlen(p.person_state))::BIGINT
        from events a join events p on a.auction_seller = p.person_id
        where a.event_type = 1 and a.auction_category = 10 and p.event_type = 0 and p.person_state in ('OR', 'ID', 'CA')""")


def q8(_):
    events()
    return one("""
        select count(*), sum(id + strlen(name))::BIGINT
        from (select distinct person_id id, person_name name, epoch_ms(dateTime) // 10000 w from events where event_type = 0) p
        join (select distinct auction_seller seller, epoch_ms(dateTime) // 10000 w from events where event_type = 1) a
        on p.id = a.seller and p.w = a.w""")


def q20(_):
    events()
    return one("""
        select count(*), sum(b.bid_price + strlen(b.bid_channel) + strlen(b.bid_url) + strlen(b.extra)
            + strlen(a.auction_itemName) + strlen(a.auction_description) + strlen(a.extra))::BIGINT
        from events b join events a on b.bid_auction = a.auction_id
        where b.event_type = 2 and a.event_type = 1 and a.auction_category = 10""")


queries = {
    "group": group, "window": window, "words": words, "sort": sort, "q3": q3, "q8": q8, "q20": q20,
    "copy-numbers": copy("k, v, t", NUMBERS_CHECK), "copy-records": copy("k, p", RECORDS_CHECK),
}
cost.measure(queries[name], {"DuckDB": duckdb.__version__}, {"memory_limit": memory} if memory else {})

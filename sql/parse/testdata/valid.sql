-- Each line is printed and parsed again.
SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page
select 1 + 2 * 3 - 4 / (5 - 6), -a ^ 2, not a and b or c, (a or b) and c, a - (b - c), a = b is null, -1::int, (-1)::int, - - 1
select "Name", "a""b", `back`, t.*, t.a.b from "My Table" as t (a, "B") where a <> 'it''s' and b != 1 and c like 'x%' escape '\' or d not ilike 'y_'
select e'a\nb''c\\', $$it's$$, $q$a$$b$q$, 1.5e-3, .5, 1_000, 5. from t /* a /* nested */ comment */ where x is not distinct from y -- end
select distinct a, b as "end", c as end from t, u cross join v left join (w join x on w.a = x.a) using (a, b) natural full join y order by 1, b desc nulls last limit 10 offset 5 rows
select case when a then 1 when b then 2 else 3 end, case x when 1 then 'a' end, cast(a as numeric(12, 2)), a::double precision, b::text[], c::varchar(10)[][] from t
select date '2026-12-23', timestamp '2026-12-23 10:00:00', timestamp with time zone '2026-12-23 10:00:00+01', timestamp(3) '2026-12-23 10:00', interval '1 day 2 hours', interval '10' seconds, interval '1:30' minute to second
select extract(hour from t), substring(a from 2 for 3), substring(a for 3), substring(a, 2), trim(a), trim(leading 'x' from a), trim(both from a), position('x' in a), left(a, 3), current_timestamp, a at time zone 'UTC' from t
select count(*) filter (where a > 1), count(distinct a), sum(all a), string_agg(a, ',' order by b desc), row_number() over (partition by a, b order by c desc), sum(a) over (order by b rows between 3 preceding and current row), sum(a) over (rows unbounded preceding), sum(a) over () from t
select a from t group by grouping sets ((a, b), (a), ()), rollup (c, (d, e)), cube (f), g having count(*) > 1
select a from t where a in (1, 2, 3) and b not in (select b from u) and exists (select * from v where v.a = t.a) and c between 1 and 2 + 3 and d not between 'a' and 'b' and (a, b) in ((1, 2))
with a as (select 1), b (x, y) as (values (1, 2), (3, 4)) select * from a union all select * from b intersect select 1 except (select 2 order by 1 limit 1) order by 1
select * from (select * from t) as d, lateral (select 1) l, (values (1, 'a')) v (n, s) fetch first 5 rows only
table t
select (select max(a) from t), array[1, 2], array[]::int[], a[1], row(1, 2), (1, 'a') from t where (select true) is not unknown
select * from table(tumble(table bids, descriptor(at), interval '10' second)) as w join hop(data => table bids, timecol => descriptor(at), slide => interval '2' second, size => interval '10' second) h on w.a = h.a
select * from session(table (select * from bids), descriptor(at), interval '10' second)
select * from orders as o join rates for system_time as of o.at as r on o.currency = r.currency
create temporary table if not exists clicks (id bigint not null primary key not enforced, page varchar(100) comment 'x', at timestamp(3) with local time zone, day as cast(at as date), off bigint metadata from 'offset' virtual, watermark for at as at - interval '5' second) with (connector = 'kafka', 'topic' = 'clicks', scan.startup.mode = 'latest', n = 5)
create table t (a int, b row<x int, y array<varchar(3)>, z int array>, m map<string, bigint>, constraint pk primary key (a, b)) with ('connector' = 'file')
create or replace view v (a, b) as select 1, 2; insert into t (a, b) select * from v; insert into s.t values (1, 2); insert into t (select 1)
describe t; describe 'a.csv'; show tables; explain select 1; explain insert into t select 1;
((select 1) union (select 2)) order by 1
select a -> 'b' ->> 'c', a || b || c, a ~ '^x', a !~* 'y', a % 2 from t
select distinct on (a, b + 1) a, c from t order by a, b + 1; select sum(a) over w, max(b) over (w order by c), lag(a, 2) over (partition by b) from t window w as (partition by a), v as (w order by d)
select a from t where a = any (select 1) and b <> all (array[1, 2]) and c < some (select max(a) from t) and a between symmetric 3 and 1 and b notnull and c isnull
select array(select a from t order by 1), a[1:2], a[:2], a[2:], (a)[:], a & 1 | 2 # 3 << 4 >> 5, ~ a, j #> '{a,b}' #>> '{c}', a @> b, a <@ b, a && b, j ? 'x' from t
select percentile_cont(0.5) within group (order by a desc), mode() within group (order by a) filter (where b) from t group by (a, b), ()
select * from unnest(a, b) with ordinality as t (x, y, n), lateral generate_series(1, x) g, t left join lateral (select 1) q on true
select a similar to '(x|y)%', b not similar to 'z' escape '#', overlay(a placing 'b' from 2 for 3), overlay(a, 'b', 2) from t
create table t (a int); create table t as select 1; drop table if exists s.t; drop view v
select * from session(table bids partition by bidder, descriptor(at), interval '10' second) s, table(session(table t partition by (a, b), descriptor(at), interval '1' minute))
update s.t set a = a + 1, "B" = 'x' where c is null; delete from t; delete from t where a = 1; select |/ 25, ||/ 27, @ -5, bool 't', int '5', a.b.c from t
create catalog if not exists "Lake" with (connector = 'iceberg', 'a-b' = 'c'); drop catalog if exists lake
replicate all tables except 'a.*', 'b' from shop to lake (path = 'x') with ('table-name' = 'raw_{table}')
replicate tables 'a', 'it''s' from (connector = 'mysql') to "Lake"

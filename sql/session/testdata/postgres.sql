select 7 / 2, -7 / 2, 7 % -3, 7.0 / 2, 1 / 3.0, 10 / 4::double precision
----
3|-3|1|3.5000000000000000|0.33333333333333333333|2.5

select round(2.5), round(2.5::double precision), round(-2.5), round(3.5::double precision), 2.5::int, 2.5::double precision::int, 3.5::double precision::bigint
----
3|2|-3|4|3|2|4

select avg(n), sum(n), avg(d), sum(d) from (values (1, 1.10), (2, 2.2)) v (n, d)
----
1.5000000000000000|3|1.6500000000000000|3.30

select 2147483647 + 1
----
line 1, column 19: a result is out of range for integer: cast an operand to a wider type

select 2147483647::bigint + 1, 9223372036854775807 + 1.0, -9223372036854775808
----
2147483648|9223372036854775808.0|-9223372036854775808

select id / (id - 5) from 'people.csv'
----
line 1, column 11: division by zero

select count(case when id <> 5 then id / (id - 5) end) from 'people.csv' where id = 5 or 10 / (id - 5) < 100
----
59

select 1.0 / 0
----
line 1, column 12: division by zero

select 0.1 + 0.2, 0.1::double precision + 0.2::double precision, 1e15::double precision, 1e-5::double precision, 100000::real * 10, 'NaN'::double precision = 'NaN'
----
0.3|0.30000000000000004|1e+15|1e-05|1000000|true

select 99999999999999999999 * 99999999999999999999
----
line 1, column 29: the result has more than 38 digits

select 'abc' < 'abd', 'B' < 'a', 'ab' || 1, 1 || 'x', null || 'x', concat('a', null, 1.50)
----
true|true|ab1|1x|NULL|a1.50

select '1 day 2 hours'::interval + interval '30 min', timestamp '2024-03-31 10:00' - interval '1 month', date '2024-01-01' + 31, date '2024-03-01' - date '2024-02-01', timestamp '2024-03-02 01:00' - timestamp '2024-03-01 02:30'
----
1 day 02:30:00|2024-02-29 10:00:00|2024-02-01|29|22:30:00

select timestamptz '2024-01-01 12:00+02', '2024-01-01 12:00+02'::timestamp, extract(epoch from timestamptz '1970-01-02 00:00Z'), extract(second from timestamp '2024-01-01 00:00:12.5')
----
2024-01-01 10:00:00+00|2024-01-01 12:00:00|86400.000000|12.500000

select split_index('a/b/c', '/', 2), split_index('a/b/c', '/', 3), regexp_extract('x?channel_id=7&y', '(&|^|\?)channel_id=([^&]*)', 2), date_format(timestamp '2024-02-03 04:05:06', 'yyyy-MM-dd HH:mm'), hour(timestamp '2024-02-03 04:05:06')
----
c|NULL|7|2024-02-03 04:05|4

select j -> 'a' ->> 'b', j ->> 'c', j -> 'c', j -> 'd' -> 1, j -> 'd' ->> -1, j ->> 'd', j -> 'x', j -> 0 from (values ('{"a":{"b":"x\ny"},"c":null,"d":[1,"é"]}'::jsonb)) v (j)
----
x\ny|NULL|null|"é"|é|[1,"é"]|NULL|NULL

select 12345.678::numeric(7,2), 12345.678::numeric(5,2)
----
line 1, column 42: 12345.678 has more than 3 digits before the decimal point, and does not fit into numeric(5,2)

select 'x'::int
----
line 1, column 8: "x" is not a valid integer

select a from 'people.csv'
----
line 1, column 8: "a" is not a known column; the columns are id, name, age, score, born, member, city, and a string needs single quotes

select nam from 'people.csv'
----
line 1, column 8: "nam" is not a known column; did you mean name?

select city, age from 'people.csv' group by city
----
line 1, column 14: "age" must appear in GROUP BY or be used in an aggregate function; add it to GROUP BY, or write min(age)

select * from 'people.csv' where count(*) > 1
----
line 1, column 34: "count" is an aggregate function, which is not allowed in WHERE; compute it in a subquery in FROM, or move the condition to HAVING

select lenght(name) from 'people.csv'
----
line 1, column 8: "lenght" is not a known function; did you mean length?

select * from people
----
line 1, column 15: "people" is not a known table; to read files, put their path in single quotes: 'folder/*.parquet'

select age + name from 'people.csv'
----
line 1, column 12: "+" is not defined for the types bigint and text; cast the operands to numbers

select n, row_number() over (order by n desc), rank() over (order by s), dense_rank() over (partition by s order by n) + 1 from (values (1, 'a'), (2, 'a'), (3, null), (4, 'b')) v (n, s) order by n
----
1|4|1|2
2|3|1|3
3|2|4|2
4|1|3|2

explain select city, count(*) from (select * from 'people.csv' where age > 5) p where member group by city having city = 'Oslo'
----
Sink  {unique(city#0)}
  Project [city#0, count#1]
    HashAggregate keys=[city#0] aggregates=[count(*)]  {unique(city#0)}
      Exchange hash=[city#0]
        LocalAggregate
          Project [city#2]
            Filter [(((age#0 > bigint '5') and member#1) and (city#2 = text 'Oslo'))]
              TableScan 'people.csv' columns=[age, member, city]

describe 'items.parquet'
----
sku|integer|no
small|smallint|yes
price|numeric(10,2)|yes
wide|numeric(30,5)|yes
label|text|yes
seen|timestamptz|yes
day|date|yes
flag|boolean|yes
single|real|yes
big|bigint|yes

create table t (id bigint not null, name varchar(20), double as id * 2, watermark for born as born, born timestamp(3), primary key (id)) with ('connector' = 'file', path = 'people.csv'); create view old (who) as select name from t where born < '1930-01-01'; select count(*), count(who), max(who) from old
----
12|11|Эва

create view v as select 1; create view v as select 2
----
line 1, column 28: "v" is already the name of a table or view; use CREATE OR REPLACE VIEW, or another name

insert into t select 1
----
line 1, column 1: "t" is not a known table with a connector; define it first: CREATE TABLE t (…) WITH (connector = 'file', path = 'folder/', format = 'json')

create table t (a int, b text) with (connector = 'file', path = 'people.csv', format = 'csv'); select a from t
----
line 1, column 110: "t" cannot be read: in its definition, line 1, column 1: "people.csv" cannot be read: file: people.csv has the columns ["id" "name" "age" "score" "born" "member" "city"], but not "a": correct its name, or set header = false if the files have no header row

select extract(milliseconds from interval '1.5 second'), extract(quarter from interval '5 months')
----
1500.000|2

select extract(dow from interval '1 day')
----
line 1, column 16: "dow" is not a unit of an interval; use one of microseconds, milliseconds, second, minute, hour, day, month, quarter, year, epoch, decade, century, millennium

select d::numeric(5,2) from (select 1.5::numeric(5,2) union all select 1.555::numeric(7,3)) u (d) order by 1
----
1.50
1.56

select sum(f)::double precision from (values (0.1::real), (0.2::real)) v (f)
----
0.30000001192092896

select n from (values (1), (2), (3)) v (n) order by n limit 9223372036854775807 offset 1
----
2
3

select distinct j from (values ('{"a":1}'::jsonb)) v (j)
----
line 1, column 1: "j" is JSON, which has no equality; cast it to text

select count(*) from 'people.csv' a, 'people.csv' b where a.id = b.id and a.id = (select max(id) from 'people.csv')
----
1

select n from (values (1), (1000)) v (n) where n not in (select sku from 'items.parquet')
----
1000

select n from (values (1), (1000)) v (n) where n not in (select sku from 'items*.parquet')
----

create table t (a int) with (connector = 'file', path = 'people.csv', format = 'json'); create or replace view t as select 1; insert into t select 1
----
line 1, column 127: "t" is not a known table with a connector; define it first: CREATE TABLE t (…) WITH (connector = 'file', path = 'folder/', format = 'json')

create table t (a int) with (connector = 'file', path = 'out/*.jsonl', format = 'json'); insert into t select 1
----
line 1, column 50: "path" is a pattern, but rows are written to a directory; set path = 'folder/'

select to_char(timestamp '2026-03-05 14:07:09.25', 'YYYY-MM-DD HH24:MI:SS.MS'), to_char(timestamp '2026-03-05 14:07:09', 'FMMonth DDth, HH12:MI pm, Day|DY|Q'), to_char(date '2026-12-23', 'IYYY-IW "week" D J')
----
2026-03-05 14:07:09.250|March 05th, 02:07 pm, Thursday |THU|1|2026-52 week 4 2461398

select to_char(1234.5, '9,999.99'), to_char(-12.5, '999.9'), to_char(0.5, '9.99'), to_char(0.5, 'FM0.099'), to_char(12, '0000'), to_char(1234, '999'), to_char(485, '999S'), to_char(-485, '999MI'), to_char(148.5, 'FM999.990'), to_char(5, 'SG99')
----
 1,234.50| -12.5|  .50|0.5| 0012| ###|485+|485-|148.500|+ 5

select to_date('05 Dec 2000', 'DD Mon YYYY'), to_timestamp('2026-03-05 04:07 PM', 'YYYY-MM-DD HH12:MI PM'), to_timestamp(0), to_date('20260102', 'YYYYMMDD')
----
2000-12-05|2026-03-05 16:07:00+00|1970-01-01 00:00:00+00|2026-01-02

select regexp_replace('foobarbaz', 'b..', 'X'), regexp_replace('foobarbaz', 'b..', 'X', 'g'), regexp_replace('foobarbaz', 'b(..)', 'X\1Y', 'g'), regexp_match('foobarbequebaz', '(bar)(beque)'), regexp_count('ABCABCAXYaxy', 'A.', 1, 'i'), 'abc' ~ 'B', 'abc' ~* 'B', 'abc' !~ '^a'
----
fooXbaz|fooXX|fooXarYXazY|{bar,beque}|4|false|true|false

select lpad('hi', 5, 'xy'), lpad('hello', 3), rpad('hi', 5, 'xy'), initcap('hi THOMAS o''neil'), ascii('x'), chr(65), translate('12345', '143', 'ax'), overlay('Txxxxas' placing 'hom' from 2 for 4), concat_ws(',', 'a', null, 2), format('Hello %s, %%, %I, %L', 'World', 'a b', 'it''s')
----
xyxhi|hel|hixyx|Hi Thomas O'Neil|120|A|a2x5|Thomas|a,2|Hello World, %, "a b", 'it''s'

select md5('hello'), encode(sha256('abc'::bytea), 'hex'), encode('\x00ff'::bytea, 'escape'), decode('MTIz', 'base64'), to_hex(255), quote_ident('a b'), quote_literal('it''s'), length('jos'::bytea)
----
5d41402abc4b2a76b9719d911017c592|ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad|\000\377|\x313233|ff|"a b"|'it''s'|3

select age(timestamp '2001-04-10', timestamp '1957-06-13'), age(timestamp '2024-03-31', timestamp '2024-02-29'), date_bin('15 minutes', timestamp '2020-02-11 15:44:17', timestamp '2001-01-01'), make_date(2013, 7, 15), make_time(8, 15, 23.5), justify_interval(interval '1 month -1 hour'), justify_days(interval '35 days')
----
43 years 9 mons 27 days|1 mon 2 days|2020-02-11 15:30:00|2013-07-15|08:15:23.5|29 days 23:00:00|1 mon 5 days

select timestamp '2001-02-16 20:38:40' at time zone 'America/Denver', timestamptz '2001-02-16 20:38:40-05' at time zone 'America/Denver', extract(century from timestamp '2000-12-16'), date_trunc('decade', timestamp '2026-05-05')
----
2001-02-17 03:38:40+00|2001-02-16 18:38:40|20|2020-01-01 00:00:00

select array[1,4,3][2], array[1,2] || array[3], array[1,2] || 3, 0 || array[1], array_length(array[1,2,3], 1), array_to_string(array[1,2,null,3], ',', '*'), string_to_array('xx~~yy~~zz', '~~', 'yy'), 2 = any(array[1,2]), 3 > all(array[1,2]), array[1,4,3] @> array[3,1], array[1,2] && array[5]
----
4|{1,2,3}|{1,2,3}|{0,1}|3|1,2,*,3|{xx,NULL,zz}|true|true|true|false

select (array['a', 'b c', null, ''])[2:3], '{1, 2,NULL}'::int[], array_remove(array[1,2,3,2], 2), array_position(array['sun','mon'], 'mon'), array[1.50, 2]::text, array[true, false], array_append(null, 1)
----
{"b c",NULL}|{1,2,NULL}|{1,3}|2|{1.50,2}|{t,f}|{1}

select * from generate_series(2, 4), generate_series(5, 1, -2) as s(a) order by 1, 2
----
2|1
2|3
2|5
3|1
3|3
3|5
4|1
4|3
4|5

select * from generate_series(timestamp '2008-03-01 00:00', '2008-03-02 12:00', '10 hours')
----
2008-03-01 00:00:00
2008-03-01 10:00:00
2008-03-01 20:00:00
2008-03-02 06:00:00

select unnest(array[1,2,3]) as a, unnest(array['x','y']) as b
----
1|x
2|y
3|NULL

select * from unnest(array['a','b']) with ordinality as t(x, n)
----
a|1
b|2

select string_agg(s, '-' order by n desc), array_agg(n order by s), string_agg(distinct s, ','), stddev_pop(n), var_samp(n), percentile_cont(0.5) within group (order by n), percentile_disc(0.5) within group (order by s), mode() within group (order by s) from (values (1, 'b'), (2, 'a'), (4, 'b')) v (n, s)
----
b-a-b|{2,1,4}|a,b|1.247219128924647|2.333333333333333|2|b|b

select bit_and(n), bit_or(n), bit_xor(n), first_value(n order by s, n), last_value(n order by s, n), arg_max(s, n), jsonb_agg(s order by n), jsonb_object_agg(n, s) from (values (1, 'b'), (2, 'a'), (4, 'b')) v (n, s)
----
0|7|7|2|4|b|["b", "a", "b"]|{"1": "b", "2": "a", "4": "b"}

select s, count(*), grouping(s), grouping(s, n % 2) from (values (1, 'b'), (2, 'a'), (4, 'b')) v (n, s) group by rollup (s, n % 2) order by 4, 1, 2
----
a|1|0|0
b|1|0|0
b|1|0|0
a|1|0|1
b|2|0|1
NULL|3|1|3

select count(*), sum(n) from (values (1)) v (n) where n > 5 group by grouping sets ((), ())
----
0|NULL
0|NULL

select n, sum(n) over w, sum(n) over (order by n rows between 1 preceding and 1 following), lag(n) over w, lead(n, 2, 0) over w, first_value(n) over w, nth_value(n, 2) over w, ntile(2) over w, percent_rank() over w, cume_dist() over w, sum(n) over (order by n range between 1 preceding and current row) from (values (1), (2), (2), (5)) v (n) window w as (order by n) order by n
----
1|1|3|NULL|2|1|NULL|1|0|0.25|1
2|5|5|1|5|1|2|1|0.3333333333333333|0.75|5
2|5|9|2|0|1|2|2|0.3333333333333333|0.75|5
5|10|7|2|0|1|2|2|1|1|5

select distinct on (s) s, n from (values (1, 'b'), (2, 'a'), (4, 'b')) v (n, s) order by s, n desc
----
a|2
b|4

select * from (values (1, 'a'), (2, 'b')) x (id, l) full join (values (2, 'B'), (3, 'C')) y (id, r) using (id) order by id
----
1|a|NULL
2|b|B
3|NULL|C

select n from (values (1), (1), (2), (3)) a (n) except all select n from (values (1), (3)) b (n) order by 1
----
1
2

select (select 1 where false), (select max(m) from (values (5)) w (m) where m > n), exists (select 1 from (values (2)) w (m) where m = n), n in (select 2 union select null), array(select m from (values (3), (1)) w (m) order by m) from (values (1), (2)) v (n) order by 2
----
NULL|5|true|true|{1,3}
NULL|5|false|NULL|{1,3}

select (select n from (values (1), (2)) v (n))
----
line 1, column 8: "(" begins a scalar subquery that returned more than one row; select an aggregate such as max(column), or add LIMIT 1

select n, (select count(*) from (values (1), (2), (2)) w (m) where m = n) c, (select count(*) + 1 from (values (1), (2), (2)) w (m) where m > n) d from (values (1), (2), (3)) v (n) order by n
----
1|1|3
2|2|1
3|0|1

select v.n, l.m from (values (1), (2)) v (n) left join lateral (select m from (values (1), (2), (3)) w (m) where m > n order by m desc limit 1) l on true order by 1
----
1|3
2|3

select 5 & 3, 5 | 3, 5 # 3, ~5, 1 << 4, 16 >> 2, 'abc' similar to '%(b|d)%', 'a' between symmetric 'c' and 'a', (1, 2) = (1, 2), (1, 2) in ((1, 3), (1, 2))
----
1|7|6|-6|16|4|true|true|true|true

select '{"a":{"b":[1,2]}}'::jsonb #> '{a,b,1}', '{"a":{"b":[1,2]}}'::jsonb #>> '{a,b}', '{"a":1,"b":2}'::jsonb @> '{"b":2.0}'::jsonb, '{"a":1}'::jsonb ? 'a', to_jsonb('x"y'::text), jsonb_build_object('k', 1, 'z', null), jsonb_build_array(1, 'a', true), jsonb_typeof('[1]'::jsonb)
----
2|[1,2]|true|true|"x\"y"|{"k": 1, "z": null}|[1, "a", true]|array

select key, value from jsonb_each_text('{"a":1,"b":"x"}'::jsonb)
----
a|1
b|x

select a.n from (values (1), (2)) a (n) where a.n > (select avg(n) from (values (1), (2)) b (n))
----
2

select n from (values (1), (2), (3)) v (n) where n < any (select 2) or n > all (select 2)
----
1
3

select log(100), log(2.0, 64.0), cbrt(27), degrees(pi()), gcd(12, 18), lcm(4, 6), div(7, 2), scale(8.41), trim_scale(8.4100)
----
2|6.0000000000000000|3|180|6|12|3|2|8.41

select sum(n) over (order by n rows between current row and unbounded preceding) from (values (1)) v (n)
----
line 1, column 20: "unbounded preceding" is not allowed at this end of a frame; write BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING

select count(*) over (partition by 1) from (values (1)) v (n) where count(*) over () > 0
----
line 1, column 69: "count" is a window function, which is allowed only in the SELECT list and ORDER BY; select it in a subquery in FROM, and filter the result

select foo(1)
----
line 1, column 8: "foo" is not a known function; docs/reference/sql.md lists the functions

select n from (values (1)) v (n) where (select 1, 2) = 1
----
line 1, column 40: "(" begins a scalar subquery that has 2 columns; select one column

select unnest(1)
----
line 1, column 8: "unnest" needs arrays, not the type integer

select array[1, 'x']
----
line 1, column 17: "x" is not a valid integer

select n, m from (values (1), (2)) a (n), (values (1), (2)) b (m) where (n, m) = (1, 2)
----
1|2

select n, (select m from (values (1, 10), (2, 20), (2, 21)) b (k, m) where k = n) from (values (1), (3)) a (n) order by n
----
1|10
3|NULL

select n, (select m from (values (1, 10), (2, 20), (2, 21)) b (k, m) where k = n) from (values (1), (2)) a (n)
----
line 1, column 11: "(" begins a scalar subquery that returned more than one row; select an aggregate such as max(column), or add LIMIT 1

select timestamp '2026-03-08 02:30' at time zone 'America/New_York', timestamp '2026-11-01 01:30' at time zone 'america/new_york', timestamp '2026-11-01 00:59' at time zone 'America/New_York', timestamp '2026-03-29 02:30' at time zone 'Europe/Berlin', timestamp '2026-10-25 02:30' at time zone 'Europe/Berlin', timestamp '2026-07-01 12:00' at time zone 'utc'
----
2026-03-08 07:30:00+00|2026-11-01 06:30:00+00|2026-11-01 04:59:00+00|2026-03-29 01:30:00+00|2026-10-25 01:30:00+00|2026-07-01 12:00:00+00

select to_hex(-1), to_hex((-1)::bigint), quote_ident('select'), quote_literal('a\b'), format('%I %L', 'order', 'it''s')
----
ffffffff|ffffffffffffffff|"select"|E'a\\b'|"order" 'it''s'

select n, nth_value(n, null) over (order by n) from (values (1)) v (n)
----
1|NULL

select a, count(*) from (values (array[1.0]), (array[1.00])) v (a) group by a
----
{1.0}|2

select count(*), (select 1) as n from (values (1)) v (m) group by n
----
line 1, column 67: "n" is a subquery in the SELECT list, which GROUP BY cannot refer to; select it in a subquery in FROM

select generate_series(1, row_number() over ())
----
line 1, column 8: "generate_series" depends on a window function or a set-returning function, which is evaluated later; select that function in a subquery in FROM

select (select sum(n) from (values (1)) w (m)) from (values (1), (2)) v (n)
----
line 1, column 16: "sum" refers only to columns of the outer query; move the aggregate to the outer query, or refer to a column of this one

select to_char(interval '-23:22:57.124562', 'HH12 MI SS MS US AM'), to_char(interval '1 year 1 month 1 day 13 hours', 'YYYY YY MM DD HH12 HH24 pm')
----
-11 -22 -57 -124 -124562 AM|0001 01 01 01 01 13 pm

select '12:34:56.1234566'::interval, '12:34:56.1234565'::interval, '12:34:56.1234555'::time
----
12:34:56.123457|12:34:56.123456|12:34:56.123456

select 'foobar' similar to '%#"o_b#"%' escape '#', encode('a\000\\\377'::bytea, 'hex'), encode('\x De Ad '::bytea, 'hex')
----
true|61005cff|dead

select n, count(*) over (order by n range between 100 preceding and 5 following) from (values (1::smallint), (6::smallint), (32767::smallint)) v (n) order by n
----
1|2
6|2
32767|1

select 3000000000::int
----
line 1, column 18: a result is out of range for integer: cast 3000000000 to a wider type, or use TRY_CAST

select d in (0.05, 0.1), d not in (0.05, 0.1), d in (0.05), d in (0.05, 0.1::double precision) from (values (0.05::real)) v (d)
----
true|false|false|false

select N'it''s', '19970131'::date, date '1997-02-01' > '19970131', '19970131'::timestamp
----
it's|1997-01-31|true|1997-01-31 00:00:00

select extract(epoch from interval '146120000 days'), extract(epoch from interval '-1 year -1 month 1.5 seconds')
----
12624768000000.000000|-34149598.500000

select null::int <> all ('{}'), null::int = any ('{}'), null::int = any ('{1}'), 1 = any (null::int[]), 1 < all ('{2,null}')
----
true|false|NULL|NULL|NULL

select a from (values (1), (2)) l (a) left join (values (1)) r (b) on a = b where b <> all ('{}') order by a
----
1
2

select array_remove(array[0.00, 5.50, null], 0), array[10.00] @> array[10.0], array[1.0] && array[1.00], array[1.0, null] @> array[null::numeric]
----
{5.50,NULL}|true|true|false

select array_position(array[2.50], 2.5), array_positions(array[1.0, null, 1], 1), array_position(array[1.0, null], null), array_replace(array[1.0, 2], 1, 3)
----
1|{1,3}|2|{3,2}

select array[interval '1 day'] <@ array[interval '24 hours'], array_remove(array['-0'::float8, 'NaN', 1], 0)
----
true|{NaN,1}

select '{"a":1,"b":{"c":1}}'::jsonb || '{"b":2.50}', '[1]' || '[[2]]'::jsonb, '{"a":1}'::jsonb || '[]', '1'::jsonb || 'null'::jsonb, '1'::jsonb || 'x'::text
----
{"a": 1, "b": 2.50}|[1, [2]]|[{"a": 1}]|[1, null]|1x

select encode('\x01'::bytea || '\x05', 'hex'), timestamp '2026-01-01' + '1 day', '2' * interval '1 hour', interval '1 hour' - '1 minute', 6 & '3', 2 ^ '3'
----
0105|2026-01-02 00:00:00|02:00:00|00:59:00|2|8

select trunc(0.29 * power(10::numeric, 2)), round(sqrt(6.25)), pg_typeof(sqrt(4)), pg_typeof(power(2, 3)), pg_typeof(power(2.0, 3::float8))
----
29|3|double precision|double precision|double precision

select sqrt(2.0), sqrt(0.0), sqrt(0.0001), sqrt(12345678901234567890.0), exp(1.0), exp(0.0), exp(-20.5), exp(50.0)
----
1.414213562373095|0.000000000000000|0.01000000000000000|3513641828.8201443|2.7182818284590452|1.0000000000000000|0.000000001250152866386743|5184705528587072464087.5

select ln(2.0), ln(1.0), ln(1.000001), ln(100000000000.0), log(1000.0), log(2, 8), log(0.5, 3)
----
0.6931471805599453|0.0000000000000000|0.0000009999995000003333|25.328436022934503|3.0000000000000000|3.0000000000000000|-1.5849625007211562

select 10.0 ^ 18, 10.0 ^ (-18), 1.05 ^ 360, (-2.0) ^ 3, (-2.0) ^ (-3), 0.0 ^ 0, 0.0 ^ 2.5, power(2, 0.5), power(1.5, 15)
----
1000000000000000000.0|0.0000000000000000010000000000000000|42476396.408680020|-8.0000000000000000|-0.1250000000000000|1.0000000000000000|0.0000000000000000|1.4142135623730950|437.89389038085938

select div(1999999999999999999, 1000000000000000000), div(-7.5, 2), div(99999999999999999999999999999999999999, 10.0)
----
1|-3|9999999999999999999999999999999999999

select v from string_to_table('a,,b', ',', '') v
----
a
NULL
b

select v from string_to_table('ab', null) v
----
a
b

select to_char(timestamp '2026-07-01 15:00', 'YYYY A.D. b.c. HH12 P.M.')
----
2026 A.D. a.d. 03 P.M.

select make_timestamptz(2026, 7, 1, 12, 0, 0, z) from (values ('+02:00'), ('+0530'), ('-3'), ('+130'), ('UTC+2'), ('Asia/Tokyo')) v (z)
----
2026-07-01 10:00:00+00
2026-07-01 06:30:00+00
2026-07-01 15:00:00+00
2026-07-01 10:30:00+00
2026-07-01 14:00:00+00
2026-07-01 03:00:00+00

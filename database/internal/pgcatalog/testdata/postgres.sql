select n.nspname, c.relname, c.relkind, c.relhasindex, c.relnatts from pg_catalog.pg_class c join pg_catalog.pg_namespace
  n on n.oid = c.relnamespace where c.relname operator(pg_catalog.~) '^(big|totals|items.*|orders_.*)$' collate
  pg_catalog.default order by 1, 2
----
nspname|relname|relkind|relhasindex|relnatts
public|big|v|f|2
public|orders_customer|i|f|1
public|orders_pkey|i|f|1
public|totals|m|f|2
shop|items|r|t|3
shop|items_pkey|i|f|2

select attname, pg_catalog.format_type(atttypid, atttypmod), attnotnull, attlen, attndims, (select pg_get_expr(adbin,
  adrelid, true) from pg_attrdef where adrelid = attrelid and adnum = attnum), col_description(attrelid, attnum) from
  pg_attribute where attrelid = 'orders'::regclass and attnum > 0 order by attnum
----
attname|format_type|attnotnull|attlen|attndims|pg_get_expr|col_description
id|bigint|t|8|0|NULL|NULL
customer|text|t|-1|0|NULL|NULL
amount|numeric(12,2)|f|-1|0|0|Gross
at|timestamp with time zone|f|8|0|NULL|NULL
tags|text[]|f|-1|1|NULL|NULL

select indexrelid::regclass, indrelid::pg_catalog.regclass::text, indisprimary, indisunique, indkey, indoption,
  pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, false) from pg_index
  where indrelid in ('orders'::regclass, 'shop.items'::regclass) order by indexrelid::regclass::text
----
indexrelid|indrelid|indisprimary|indisunique|indkey|indoption|pg_get_indexdef|pg_get_indexdef|pg_get_indexdef
orders_customer|orders|f|f|2|0|CREATE INDEX orders_customer ON public.orders USING btree (customer)|CREATE INDEX orders_customer ON orders USING btree (customer)|customer
orders_pkey|orders|t|t|1|0|CREATE UNIQUE INDEX orders_pkey ON public.orders USING btree (id)|CREATE UNIQUE INDEX orders_pkey ON orders USING btree (id)|id
shop.items_pkey|shop.items|t|t|2 1|0 0|CREATE UNIQUE INDEX items_pkey ON shop.items USING btree (n, o)|CREATE UNIQUE INDEX items_pkey ON shop.items USING btree (n, o)|n

select conname, contype, conkey, conindid::regclass, connamespace::regnamespace, pg_get_constraintdef(oid, true) from
  pg_constraint where conrelid = to_regclass('weir.shop.items')
----
conname|contype|conkey|conindid|connamespace|pg_get_constraintdef
items_pkey|p|{2,1}|shop.items_pkey|shop|PRIMARY KEY (n, o)

select indkey[0], indkey[1], indkey[2], array_lower(indkey, 1), array_upper(indkey::int2[], 1), array_position(indkey,
  1::int2), indkey::text, 2 = any(indkey), (indkey::int2[])[0:0] as first, indkey = '2 1'::int2vector as same from
  pg_index where indrelid = 'shop.items'::regclass
----
indkey|indkey|indkey|array_lower|array_upper|array_position|indkey|?column?|first|same
2|1|NULL|0|1|1|2 1|t|{2}|t

select unnest(indkey), generate_subscripts(indkey, 1) from pg_index where indrelid = 'shop.items'::regclass order by 2
----
unnest|generate_subscripts
2|0
1|1

select s, indkey[s] from pg_index, generate_subscripts(indkey, 1) s where indrelid = 'shop.items'::regclass order by s
----
s|indkey
0|2
1|1

select (e).x, (e).n, position from (select information_schema._pg_expandarray(indkey) as e,
  (information_schema._pg_expandarray(indkey)).n as position from pg_index where indrelid = 'shop.items'::regclass) k
  order by 2
----
x|n|position
2|1|1
1|2|2

select * from information_schema._pg_expandarray(array['a', 'b']) order by n
----
x|n
a|1
b|2

select 'pg_class'::regclass::oid, 1259::regclass, 'SHOP.items'::regclass, '"public".orders'::regclass || '!' as joined,
  0::regclass, 99999999::regclass, to_regclass('none'), to_regclass('items')
----
oid|regclass|regclass|joined|regclass|regclass|to_regclass|to_regclass
1259|pg_class|shop.items|orders!|-|99999999|NULL|NULL

select 'int'::regtype, 'int8[]'::regtype::oid, '_text'::regtype, 1184::regtype, 'pg_catalog.varchar(3)'::regtype,
  to_regtype('hstore'), format_type(1700, 786438), format_type(1015, 9), format_type(20, null), format_type(null, 1)
----
regtype|oid|regtype|regtype|regtype|to_regtype|format_type|format_type|format_type|format_type
integer|1016|text[]|timestamp with time zone|character varying|NULL|numeric(12,2)|character varying(5)[]|bigint|NULL

select array_agg(oid::regclass order by relname), array_to_string(array_agg(oid::regclass order by relname), ' '),
  string_agg(oid::regclass::text, ',' order by relname desc), max(concat(oid::regclass)) from pg_class where relname in
  ('big', 'items')
----
array_agg|array_to_string|string_agg|max
{big,shop.items}|big shop.items|shop.items,big|shop.items

select r::text, to_jsonb(r) from (select cast(format('%I.%I', schemaname, tablename) as regclass) as r from pg_tables
  where tablename = 'items') t
----
r|to_jsonb
shop.items|"shop.items"

select oid::regclass::text, oid::regtype::text as type from (values (1259), (23)) v(oid) order by oid::regtype::text
----
oid|type
pg_class|1259
23|integer

select oid::regclass from pg_class where relname in ('pg_am', 'pg_class') order by 1
----
oid
pg_class
pg_am

select typname, typinput, typinput = 'pg_catalog.array_in'::regproc as is_array, typelem::regtype, typcategory, typlen
  from pg_type where typname in ('_int4', 'numeric', 'bool') order by typname
----
typname|typinput|is_array|typelem|typcategory|typlen
_int4|array_in|t|integer|A|-1
bool|boolin|f|-|B|1
numeric|numeric_in|f|-|N|-1

select distinct r.ev_class::regclass::text as view, d.refobjid::regclass::text as input from pg_rewrite r join pg_depend
  d on d.objid = r.oid and d.classid = 'pg_rewrite'::regclass where d.deptype = 'n' and d.refobjid = 'orders'::regclass
  order by 1
----
view|input
big|orders
totals|orders

select obj_description('orders'::regclass, 'pg_class'), obj_description('orders'::regclass, 'pg_type'),
  obj_description('big'::regclass), pg_table_is_visible('orders'::regclass), pg_table_is_visible('shop.items'::regclass),
  pg_table_is_visible(1)
----
obj_description|obj_description|obj_description|pg_table_is_visible|pg_table_is_visible|pg_table_is_visible
All orders|NULL|NULL|t|f|NULL

select column_name, ordinal_position, column_default, is_nullable, data_type, udt_name, numeric_precision, numeric_scale,
  datetime_precision from weir.information_schema.columns where table_schema = 'public' and table_name in ('orders',
  'totals') order by 2
----
column_name|ordinal_position|column_default|is_nullable|data_type|udt_name|numeric_precision|numeric_scale|datetime_precision
id|1|NULL|NO|bigint|int8|64|0|NULL
customer|2|NULL|NO|text|text|NULL|NULL|NULL
amount|3|0|YES|numeric|numeric|12|2|NULL
at|4|NULL|YES|timestamp with time zone|timestamptz|NULL|NULL|6
tags|5|NULL|YES|ARRAY|_text|NULL|NULL|NULL

select table_name, table_type from information_schema.tables where table_name in ('items', 'big', 'totals') order by 1
----
table_name|table_type
big|VIEW
items|BASE TABLE

select constraint_name, column_name, ordinal_position, constraint_type from information_schema.key_column_usage join
  information_schema.table_constraints c using (constraint_name) where c.table_name = 'items' order by 3
----
constraint_name|column_name|ordinal_position|constraint_type
items_pkey|n|1|PRIMARY KEY
items_pkey|o|2|PRIMARY KEY

select current_catalog, current_database(), current_schema, pg_catalog.current_schemas(true),
  (current_schemas(false))[1], current_user = session_user and user = current_role as same
----
current_catalog|current_database|current_schema|current_schemas|current_schemas|same
weir|weir|public|{pg_catalog,public}|public|t

select current_setting('max_index_keys')::int, current_setting('timezone') is not null as known,
  current_setting('no.such', true), set_config('application_name', 'a', false)
----
current_setting|known|current_setting|set_config
32|t|NULL|a

select pg_size_pretty(10239::bigint), pg_size_pretty(10240::bigint), pg_size_pretty(10485247::bigint),
  pg_size_pretty(10485248::bigint), pg_size_pretty(-20000::bigint), pg_size_pretty(5e15)
----
pg_size_pretty|pg_size_pretty|pg_size_pretty|pg_size_pretty|pg_size_pretty|pg_size_pretty
10239 bytes|10 kB|10239 kB|10 MB|-20 kB|4547 TB

select has_table_privilege('orders', 'select'), has_table_privilege(current_user, 'shop.items', 'INSERT'),
  has_table_privilege(1, 'select'), has_column_privilege('orders', 'id', 'select'), has_schema_privilege('shop', 'usage')
----
has_table_privilege|has_table_privilege|has_table_privilege|has_column_privilege|has_schema_privilege
t|t|NULL|t|t

select word, catcode from pg_catalog.pg_get_keywords() where word in ('select', 'rollup') order by 1
----
word|catcode
rollup|U
select|R

select s[2], parse_ident('A."B c"') from string_to_array('a,b', ',') s
----
s|parse_ident
b|{a,"B c"}

select pg_catalog.pg_am.amname, weir.pg_catalog.pg_am.amtype from pg_catalog.pg_am where pg_catalog.pg_am.oid = 403
----
amname|amtype
btree|i

select count(public.orders.id) from only orders
----
count
0

select 'abc' ~~ 'a%', 'abc' !~~* 'A%', 'abc' operator(pg_catalog.~~) 'b', 1 operator(pg_catalog.+) 2 * 3, 1 operator(=)
  any (array[1]), 'b' collate "C" < 'a', "lower"('A')
----
?column?|?column?|?column?|?column?|?column?|?column?|lower
t|f|f|7|t|f|a

select 'abcdef'::varchar(3), 12345::character varying(2), 'abc'::char, 'abc'::"char", 'a  '::char(5) = 'a' as same,
  length('ab'::char(5)), 'x'::name, '1'::pg_catalog.int4
----
varchar|varchar|bpchar|char|same|length|name|int4
abc|12|a|a|t|2|x|1

select E'\x41\101\u00e9\U0001F600\uD83D\uDE00\q\xZ'
----
?column?
AAé😀😀qxZ

select 1::integer, array[1]::bigint[], (array[1])[1], case when true then 1::int end, interval '1 day' is null,
  1.5::double precision
----
int4|array|array|case|?column?|float8
1|{1}|1|1|f|1.5

select json_build_object('a', 1)->>'a', json_agg(1)->>0, quote_nullable(null::text), length(gen_random_uuid()::text)
----
?column?|?column?|quote_nullable|length
1|1|NULL|36

select count(*) from (select from pg_am where oid = 403) one where exists (select from pg_am)
----
count
1

select null as a union all select 2 union all select '3' union all select 4.5
----
a
NULL
2
3
4.5

select 1 union all select 1 union select oid from pg_am where amname = 'btree' union all select 1 order by 1
----
?column?
1
1
403

select n, (with recursive up(x, depth) as (select b.parent, 1 from (values (3, 2), (2, 1)) b(id, parent) where b.id = v.n
  union all select b.parent, depth + 1 from (values (3, 2), (2, 1)) b(id, parent), up where b.id = up.x) select x from up
  order by depth desc limit 1) as root from (values (1), (2), (3), (null)) v(n) order by n
----
n|root
1|NULL
2|1
3|1
NULL|NULL

select array['pg_am'::regclass, 1259], case when false then 0 else 'pg_am'::regclass end as c, array_agg(oid), 2601 in
  ('pg_am'::regclass, 1) as found from pg_am where oid = 2
----
array|c|array_agg|found
{pg_am,pg_class}|pg_am|{2}|t

select * from nowhere
----
ERROR 42P01

select 'nowhere'::regclass from pg_trigger
----
ERROR 42P01

select relname::regclass from pg_class where relname = 'items'
----
ERROR 42P01

select 'nowhere'::regnamespace
----
ERROR 3F000

select 'nothing'::regtype
----
ERROR 42704

select other.id from orders
----
ERROR 42P01

select shop.pg_am.amname from pg_catalog.pg_am
----
ERROR 42P01

select nothing from orders
----
ERROR 42703

select id from orders, big
----
ERROR 42702

select 1 from orders, orders
----
ERROR 42712

select nothing(1)
----
ERROR 42883

select public.lower('A')
----
ERROR 42883

select lower(1)
----
ERROR 42883

select format_type(true, 1)
----
ERROR 42883

select 1 + true
----
ERROR 42883

select 1 where 1
----
ERROR 42804

select 1 union select true
----
ERROR 42804

select 1, 2 union select 1
----
ERROR 42601

select date '2020-01-01'::uuid
----
ERROR 42846

select id, count(*) from big
----
ERROR 42803

select 1 where count(*) > 0
----
ERROR 42803

select 1::nothing
----
ERROR 42704

select 1 order by 2
----
ERROR 42P10

select current_setting('nothing')
----
ERROR 42704

select has_table_privilege('orders', 'nothing')
----
ERROR 22023

select 1 / (oid::int - 403) from pg_am
----
ERROR 22012

select 1.0 / (oid::int - 403) from pg_am
----
ERROR 22012

select oid::int * 2147483647 from pg_am
----
ERROR 22003

select oid::int::numeric(2, 1) from pg_am
----
ERROR 22003

select '99999'::smallint
----
ERROR 22003

select (oid::text || '99999')::smallint from pg_am
----
ERROR 22003

select 'x'::int
----
ERROR 22P02

select amname::text::int from pg_am
----
ERROR 22P02

select '{x}'::int[]
----
ERROR 22P02

select 'x'::date
----
ERROR 22007

select amname::text::timestamp from pg_am
----
ERROR 22007

select interval 'x'
----
ERROR 22007

select (select oid from pg_am)
----
ERROR 21000

select (select b.oid from pg_am b where b.oid >= a.oid) from pg_am a
----
ERROR 21000

select 'a' ~ '('
----
ERROR 2201B

select c.oid::regclass, relkind, amname, relpages < -1e9 as no_pages, reltuples, pg_size_pretty(pg_total_relation_size(c.oid)) as size
  from pg_class c left join pg_am a on a.oid = relam where c.oid >= 16384 and relkind <> 'i' order by c.oid
----
oid|relkind|amname|no_pages|reltuples|size
orders|r|heap|t|3|40 kB
shop.items|r|heap|t|3|20 kB
big|v|NULL|t|-1|0 bytes
totals|m|heap|t|3|20 kB
shop."Events"|r|source|t|3|20 kB
shop.orders|r|external|t|-1|0 bytes
clicks|r|stream|t|-1|0 bytes

select column_name, data_type from information_schema.columns where table_name = 'clicks'
----
column_name|data_type
url|text

select pg_get_viewdef('big'), definition from pg_matviews
----
pg_get_viewdef|definition
 select id, amount from orders where amount > 100;| select customer, sum(amount) as total from orders group by customer;

select version(), current_user, pg_backend_pid(), pg_get_userbyid(nspowner), obj_description(oid, 'pg_namespace')
  from pg_namespace where nspname = 'shop'
----
version|current_user|pg_backend_pid|pg_get_userbyid|obj_description
PostgreSQL 15.0 (Weir)|ada|7|weir|The shop

select "user", user from (select 1 as "user") t
----
user|user
1|1

select 'a' collate "en_US"
----
ERROR 0A000

select 1 from orders a left join orders b on a.id in (select 1)
----
ERROR 0A000

select E'\u0000'
----
ERROR 42601

select E'\uD83D'
----
ERROR 42601

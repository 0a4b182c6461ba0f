select * from (select sum(total) as total from {{ ref('sales_by_country') }}) a
cross join (select sum(total) as other from {{ ref('sales_by_region') }}) b
where total is distinct from other

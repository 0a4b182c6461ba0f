{{ config(materialized='materialized_view', indexes=[{'columns': ['region']}]) }}
select region, sum(amount) as total from {{ ref('sales') }} join {{ ref('regions') }} using (country) group by region

-- It depends on no model, so that a second run refreshes it instead of creating it again.
{{ config(materialized='materialized_view', indexes=[{'columns': ['customer']}]) }}
select customer, count(*) as orders from {{ source('shop', 'orders') }} group by customer

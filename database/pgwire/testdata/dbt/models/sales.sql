{{ config(materialized='view') }}
select o.id, o.amount, c.country
from {{ source('shop', 'orders') }} o join {{ source('shop', 'customers') }} c on c.id = o.customer

{{ config(materialized='table') }}
select country, sum(amount) as total from {{ ref('sales') }} group by country

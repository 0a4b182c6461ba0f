sources:
  - name: shop
    schema: public
    tables:
      - name: orders
      - name: customers
models:
  - name: sales
    columns:
      - name: id
        data_tests: [unique, not_null]
      - name: country
        data_tests:
          - relationships:
              arguments:
                to: ref('regions')
                field: country

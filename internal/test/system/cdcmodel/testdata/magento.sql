-- Cascading foreign keys, engines without transactions, unsigned keys, triggers, and index tables that are exchanged.
CREATE TABLE store (store_id smallint unsigned PRIMARY KEY, code varchar(32) UNIQUE) CHARSET utf8mb3;
CREATE TABLE catalog_product_entity (entity_id int unsigned PRIMARY KEY, sku varchar(64),
  updated_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP);
CREATE TABLE catalog_product_entity_varchar (value_id int AUTO_INCREMENT PRIMARY KEY, store_id smallint unsigned NOT NULL,
  entity_id int unsigned NOT NULL, value varchar(255), UNIQUE (entity_id, store_id),
  CONSTRAINT VARCHAR_ENTITY FOREIGN KEY (entity_id) REFERENCES catalog_product_entity (entity_id) ON DELETE CASCADE ON UPDATE CASCADE,
  CONSTRAINT VARCHAR_STORE FOREIGN KEY (store_id) REFERENCES store (store_id) ON DELETE CASCADE);
CREATE TABLE sales_order (entity_id int unsigned PRIMARY KEY, store_id smallint unsigned, grand_total decimal(20, 4),
  FOREIGN KEY (store_id) REFERENCES store (store_id) ON DELETE SET NULL ON UPDATE NO ACTION);
CREATE TABLE catalog_product_cl (version_id bigint unsigned AUTO_INCREMENT PRIMARY KEY, entity_id int unsigned);
CREATE TRIGGER product_inserted AFTER INSERT ON catalog_product_entity FOR EACH ROW
  INSERT INTO catalog_product_cl (entity_id) VALUES (NEW.entity_id);
CREATE TABLE catalog_product_index (entity_id int unsigned NOT NULL UNIQUE, price decimal(20, 6));
CREATE TABLE catalog_product_index_replica (LIKE catalog_product_index);
CREATE TABLE catalog_product_index_tmp (entity_id int unsigned, price decimal(20, 6)) ENGINE MEMORY;
CREATE TABLE search_log (id int PRIMARY KEY, words text, FULLTEXT (words)) ENGINE MyISAM;
INSERT INTO store VALUES (0, 'admin'), (65535, 'last');
INSERT INTO catalog_product_entity (entity_id, sku) VALUES (1, 'a'), (4294967295, 'b');
INSERT INTO catalog_product_entity_varchar VALUES (1, 0, 1, 'Bag'), (2, 65535, 4294967295, 'Hat');
INSERT INTO sales_order VALUES (1, 65535, 9.99);
INSERT INTO catalog_product_index VALUES (1, 1);
INSERT INTO catalog_product_index_replica VALUES (2, 2);
INSERT INTO catalog_product_index_tmp VALUES (1, 1), (1, 1), (2, 2);
INSERT INTO search_log VALUES (1, 'bag');
-- Changes
DELETE FROM catalog_product_entity_varchar WHERE store_id = 65535;
UPDATE sales_order SET store_id = NULL;
DELETE FROM store WHERE store_id = 65535;
INSERT INTO catalog_product_entity (entity_id, sku) VALUES (2, 'c');
DELETE FROM catalog_product_index_tmp WHERE entity_id = 2;
UPDATE search_log SET words = 'hat';
RENAME TABLE catalog_product_index TO outdated, catalog_product_index_replica TO catalog_product_index,
  outdated TO catalog_product_index_replica;

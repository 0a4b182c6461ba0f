-- Relations with only a unique constraint, table inheritance, cyclic foreign keys and numbers without a precision.
CREATE TABLE res_users (id serial PRIMARY KEY, login varchar, create_uid int REFERENCES res_users ON DELETE SET NULL,
  credit numeric, image bytea);
CREATE TABLE res_groups_users_rel (gid int NOT NULL, uid int NOT NULL REFERENCES res_users ON DELETE CASCADE, UNIQUE (gid, uid));
CREATE TABLE wizard_rel (wizard_id int, uid int, UNIQUE (wizard_id, uid));
CREATE TABLE ir_actions (id serial PRIMARY KEY, name jsonb);
CREATE TABLE ir_act_window (res_model varchar, PRIMARY KEY (id)) INHERITS (ir_actions);
CREATE VIEW report_users AS SELECT login FROM res_users;
INSERT INTO res_users VALUES (1, 'admin', 2, 1.500, '\x00ff'), (2, 'demo', 1, 1e40, NULL);
INSERT INTO res_groups_users_rel VALUES (1, 1), (1, 2), (2, 2);
INSERT INTO wizard_rel VALUES (1, NULL), (1, NULL), (2, 2);
INSERT INTO ir_actions (name) VALUES ('{"en_US": "Close"}');
INSERT INTO ir_act_window (name, res_model) VALUES ('{}', 'res.users'), ('{}', 'res.groups');
-- Changes
DELETE FROM res_users WHERE id = 1;
UPDATE wizard_rel SET wizard_id = 3 WHERE uid IS NULL;
UPDATE ir_actions SET name = name || '{"fr_FR": "Fermé"}';
DELETE FROM ir_actions WHERE id = 2;

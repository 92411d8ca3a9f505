-- `$db` stands for the source database.
CREATE TABLE `order` (id int PRIMARY KEY);
CREATE TABLE audit (id int AUTO_INCREMENT PRIMARY KEY, note varchar(80));
CREATE VIEW z_notes AS SELECT note FROM audit;
-- With a table of another database, the server qualifies every name.
CREATE VIEW a_notes AS SELECT note FROM z_notes WHERE EXISTS (SELECT 1 FROM mysql.user);
CREATE VIEW raw_bytes AS SELECT _binary 0xff AS b;

DELIMITER //
CREATE TRIGGER $db.quoted BEFORE INSERT ON $db.order FOR EACH ROW
    INSERT INTO $db.audit (note) VALUES ("12\" of $db.audit")//
CREATE PROCEDURE keep_notes()
    CREATE TABLE $db.2027_notes AS SELECT 1--1 AS n, $db.note FROM $db.audit $db//
CREATE PROCEDURE run_sql(code text)
    BEGIN SET @code = code; PREPARE s FROM @code; EXECUTE s; END//
CREATE PROCEDURE wipe() CALL run_sql('DELETE FROM $db.audit')//
CREATE FUNCTION wiping_sql() RETURNS text DETERMINISTIC RETURN 'DELETE FROM $db.audit'//
CREATE PROCEDURE run_result() CALL run_sql(wiping_sql())//

SET sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI'//
CREATE FUNCTION folder() RETURNS text DETERMINISTIC COMMENT 'it''s D:\' RETURN 'D:\'//
CREATE TRIGGER unescaped AFTER INSERT ON "order" FOR EACH ROW
    BEGIN SET @drive = 'C:\'; INSERT INTO "$db".audit (note) VALUES (@drive || $db.folder()); END//

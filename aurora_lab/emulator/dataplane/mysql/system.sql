-- What Aurora adds to the database `mysql`: the role of a master user, procedures, and their tables.
--
-- The administrator runs this on a template, and on each volume that has an older edition (`system_schema.py`): so every
-- statement can be repeated. A statement ends at an empty line.

-- Only somebody with this right can change such a user, take it as a role, or name it as a definer.
GRANT SYSTEM_USER ON *.* TO rdsrepladmin@'127.0.0.1';

CREATE ROLE IF NOT EXISTS rds_superuser_role;

GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER, SHOW DATABASES,
    CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, REPLICATION SLAVE, REPLICATION CLIENT, CREATE VIEW, SHOW VIEW,
    CREATE ROUTINE, ALTER ROUTINE, CREATE USER, EVENT, TRIGGER, CREATE ROLE, DROP ROLE,
    APPLICATION_PASSWORD_ADMIN, CONNECTION_ADMIN, ROLE_ADMIN, SHOW_ROUTINE, XA_RECOVER_ADMIN, {rights_of_the_version}
    ON *.* TO rds_superuser_role WITH GRANT OPTION;

CREATE TABLE IF NOT EXISTS mysql.rds_configuration (
    name varchar(100) PRIMARY KEY, value varchar(100), description varchar(300) NOT NULL
) ENGINE = InnoDB;

INSERT IGNORE INTO mysql.rds_configuration
VALUES ('binlog retention hours', NULL, 'For how many hours the writer keeps its binary log at least.');

DROP PROCEDURE IF EXISTS mysql.rds_show_configuration;

CREATE PROCEDURE mysql.rds_show_configuration() READS SQL DATA
SELECT name, value, description FROM mysql.rds_configuration;

DROP PROCEDURE IF EXISTS mysql.rds_set_configuration;

CREATE PROCEDURE mysql.rds_set_configuration(IN name text, IN value text)
BEGIN
    IF NOT name <=> 'binlog retention hours' THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'The only name that can be set is ''binlog retention hours''.';
    ELSEIF value NOT REGEXP '^[1-9][0-9]{0,3}$' OR value > 2160 THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'binlog retention hours must be from 1 to 2160, or NULL.';
    END IF;
    UPDATE mysql.rds_configuration AS c SET c.value = value WHERE c.name = 'binlog retention hours';
END;

DROP PROCEDURE IF EXISTS mysql.rds_kill;

CREATE PROCEDURE mysql.rds_kill(IN thread BIGINT UNSIGNED)
BEGIN
    IF (SELECT user FROM information_schema.processlist WHERE id = thread)
        IN ('rdsadmin', 'rdsrepladmin', 'system user') THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'CANNOT KILL RDSADMIN SESSION';
    END IF;
    KILL CONNECTION thread;
END;

DROP PROCEDURE IF EXISTS mysql.rds_kill_query;

CREATE PROCEDURE mysql.rds_kill_query(IN thread BIGINT UNSIGNED)
BEGIN
    IF (SELECT user FROM information_schema.processlist WHERE id = thread)
        IN ('rdsadmin', 'rdsrepladmin', 'system user') THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'CANNOT KILL RDSADMIN SESSION';
    END IF;
    KILL QUERY thread;
END;

-- The readers follow a rotation, so their own log tables are emptied, too.
CREATE TABLE IF NOT EXISTS mysql.general_log_backup (
    event_time timestamp(6) NOT NULL, user_host mediumtext, thread_id bigint unsigned, server_id int unsigned,
    command_type varchar(64), argument mediumblob
) ENGINE = InnoDB;

DROP PROCEDURE IF EXISTS mysql.rds_rotate_general_log;

CREATE PROCEDURE mysql.rds_rotate_general_log()
BEGIN
    TRUNCATE mysql.general_log_backup;
    INSERT INTO mysql.general_log_backup SELECT * FROM mysql.general_log;
    TRUNCATE mysql.general_log;
END;

CREATE TABLE IF NOT EXISTS mysql.slow_log_backup (
    start_time timestamp(6) NOT NULL, user_host mediumtext, query_time time(6), lock_time time(6), rows_sent int,
    rows_examined int, db varchar(512), last_insert_id int, insert_id int, server_id int unsigned, sql_text mediumblob,
    thread_id bigint unsigned
) ENGINE = InnoDB;

DROP PROCEDURE IF EXISTS mysql.rds_rotate_slow_log;

CREATE PROCEDURE mysql.rds_rotate_slow_log()
BEGIN
    TRUNCATE mysql.slow_log_backup;
    INSERT INTO mysql.slow_log_backup SELECT * FROM mysql.slow_log;
    TRUNCATE mysql.slow_log;
END;

-- Aurora's own users. The lab's administrator signs in over loopback only. `system.sql` has the rest.
CREATE USER rdsadmin@'127.0.0.1' IDENTIFIED WITH caching_sha2_password BY '{password}';
GRANT ALL ON *.* TO rdsadmin@'127.0.0.1' WITH GRANT OPTION;
CREATE USER rdsrepladmin@'127.0.0.1' IDENTIFIED WITH caching_sha2_password BY '{password}';
GRANT REPLICATION SLAVE ON *.* TO rdsrepladmin@'127.0.0.1';
DROP USER root@localhost;

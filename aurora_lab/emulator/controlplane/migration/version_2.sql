-- Converts a state file from version 1, which every release up to cd228cc9 wrote, to version 2 (since aabf118e).
--
-- Each statement changes only documents in an old form, so the script leaves a current document as it is.

-- A damaged record stays in the file and is reported (moto/persistence/unrestored.py). JSON functions would fail on it.
CREATE TEMP TABLE damaged AS SELECT * FROM resource WHERE NOT json_valid(document);
DELETE FROM resource WHERE NOT json_valid(document);

-- ca812e08 wrote these also for cells that the learner had added, so they prove nothing.
DELETE FROM resource WHERE kind = 'Creator';

-- 7dd55e15 counted changes, but stored no revision.
UPDATE resource SET document = json_insert(document, '$.revision', '0')
WHERE kind = 'Author' AND json_extract(document, '$.changes') <> '{}';

-- An AWS managed key was stored by the ARN of its alias. The ids are those of state/kms_keys.py.
UPDATE resource SET document = replace(replace(document,
    ':alias/aws/rds"', ':key/f5f30938-abed-41a2-a0f6-5482d02a2489"'),
    ':alias/aws/secretsmanager"', ':key/fee5173a-3972-428e-ae73-cd4c2a371222"')
WHERE kind IN ('DBCluster', 'DBInstance', 'DBClusterSnapshot', 'DBSnapshot', 'DBClusterAutomatedBackup');

-- 0f9fba8's RDS instances.
UPDATE resource SET document = json_insert(document,
    '$.DBSubnetGroup', json_object('DBSubnetGroupName', 'default'),
    '$.DatabaseInsightsMode', 'standard',
    '$.OptionGroupMemberships', json_array(json_object(
        'OptionGroupName', 'default:postgres-' || CAST(json_extract(document, '$.EngineVersion') AS INTEGER),
        'Status', 'in-sync')))
WHERE kind = 'DBInstance' AND json_extract(document, '$.DBClusterIdentifier') IS NULL;

-- A DB snapshot had neither its instance's retention period nor its tags. It gets the tags that the instance has now.
UPDATE resource SET document = json_insert(document,
    '$._lab.retention', 1,
    '$._lab.tags', json(coalesce((
        SELECT json_extract(tags.document, '$.TagList') FROM resource AS instance, resource AS tags
        WHERE instance.kind = 'DBInstance' AND tags.kind = 'Tags'
          AND json_extract(instance.document, '$.DbiResourceId') = json_extract(resource.document, '$.DbiResourceId')
          AND tags.id = json_extract(instance.document, '$.DBInstanceArn')), '[]')))
WHERE kind = 'DBSnapshot';

-- In e6aeac2, a blue/green switchover stored a second copy of a proxy, under its name. Only that has the new target.
CREATE TEMP TABLE duplicate AS
SELECT id, json_extract(document, '$.DBProxyArn') AS arn, json_extract(document, '$._lab.target') AS target
FROM resource WHERE kind = 'DBProxy' AND json_extract(document, '$.DBProxyArn') NOT GLOB '*:' || id;
DELETE FROM resource WHERE kind = 'DBProxy' AND id IN (SELECT id FROM duplicate);
UPDATE resource SET document = json_set(document, '$._lab.target', (
    SELECT target FROM duplicate WHERE arn = json_extract(document, '$.DBProxyArn')))
WHERE kind = 'DBProxy' AND json_extract(document, '$.DBProxyArn') IN (SELECT arn FROM duplicate);
DROP TABLE duplicate;

-- A proxy could have no security group, and then counted as a member of the default VPC's.
UPDATE resource SET document = json_set(document, '$.VpcSecurityGroupIds', json_array('sg-0a0b0c0d0e0f0a0b0'))
WHERE kind = 'DBProxy' AND json_array_length(document, '$.VpcSecurityGroupIds') = 0;

-- An alarm's times had no offset. They are in UTC.
UPDATE resource SET document = json_set(document,
    '$.configuration_updated_timestamp', json_extract(document, '$.configuration_updated_timestamp') || 'Z')
WHERE kind = 'MetricAlarm' AND json_extract(document, '$.configuration_updated_timestamp') NOT GLOB '*[Z+]*';
UPDATE resource SET document = json_set(document,
    '$.state_updated_timestamp', json_extract(document, '$.state_updated_timestamp') || 'Z')
WHERE kind = 'MetricAlarm' AND json_extract(document, '$.state_updated_timestamp') NOT GLOB '*[Z+]*';

-- An event bus had only its name, a rule had its ARN only as its key, and a secret had no replicas.
UPDATE resource SET document = json_insert(document,
    '$.creation_time', strftime('%Y-%m-%dT%H:%M:%S+00:00', 'now'),
    '$.last_modified_time', strftime('%Y-%m-%dT%H:%M:%S+00:00', 'now'),
    '$.statements', json_array(),
    '$.tags', json_object())
WHERE kind = 'EventBus';
UPDATE resource SET document = json_insert(document, '$.arn', id) WHERE kind = 'EventRule';
UPDATE resource SET document = json_insert(document, '$.replicas', json_array()) WHERE kind = 'Secret';

-- A copy of an S3 object had the parts and the checksum of its source's multipart upload.
UPDATE resource SET document = json_remove(
    json_set(document, '$.Upload', NULL, '$.Checksum', NULL, '$.ChecksumAlgorithm', NULL),
    '$.Headers."x-amz-checksum-algorithm"', '$.Headers."x-amz-checksum-type"')
WHERE kind = 's3:ObjectVersion' AND json_type(document, '$.Upload') = 'object'
  AND json_extract(document, '$.ETag') NOT GLOB '*-*';

-- A modified rule of a security group had its protocol as the request gave it: by number, or in any case.
UPDATE resource SET document = json_set(document, '$.Ingress', json((
    SELECT json_group_array(json_set(value, '$.ip_protocol', CASE lower(json_extract(value, '$.ip_protocol'))
        WHEN 'all' THEN '-1' WHEN '1' THEN 'icmp' WHEN '6' THEN 'tcp' WHEN '17' THEN 'udp'
        ELSE lower(json_extract(value, '$.ip_protocol')) END))
    FROM json_each(document, '$.Ingress'))))
WHERE kind = 'SecurityGroup' AND json_type(document, '$.Ingress') = 'array';

-- Route tables and network ACLs kept their associations with deleted subnets.
UPDATE resource SET document = json_set(document, '$.Associations', json((
    SELECT json_group_array(json(value)) FROM json_each(resource.document, '$.Associations')
    WHERE coalesce(json_extract(value, '$.SubnetId'), json_extract(value, '$.TargetId'), '') NOT GLOB 'subnet-*'
       OR coalesce(json_extract(value, '$.SubnetId'), json_extract(value, '$.TargetId')) IN (
           SELECT id FROM resource AS subnet WHERE subnet.kind = 'ec2:Subnet'
           UNION SELECT id FROM damaged WHERE damaged.kind = 'ec2:Subnet'))))
WHERE kind IN ('ec2:RouteTable', 'ec2:NetworkAcl') AND json_type(document, '$.Associations') = 'array';

-- A VPC was committed before its default group, and the region may have been killed in between.
CREATE TEMP TABLE missing_group AS
SELECT id AS vpc, 'sg-' || substr(lower(hex(randomblob(9))), 2) AS name FROM resource AS vpc
WHERE kind = 'ec2:Vpc' AND id <> 'vpc-0a0b0c0d0e0f0a0b0' AND NOT EXISTS (
    SELECT 1 FROM (SELECT * FROM resource UNION ALL SELECT * FROM damaged)
    WHERE kind = 'SecurityGroup' AND instr(document, '"' || vpc.id || '"'));
INSERT INTO resource
SELECT 'SecurityGroup', name, json_object(
    'GroupId', name, 'GroupName', 'default', 'Description', 'default VPC security group', 'VpcId', vpc,
    'Tags', json_object(),
    'Ingress', json_array(json_insert(rule, '$.id', 'sgr-1' || substr(name, 5), '$.source_group.GroupId', name)),
    'Egress', json_array(json_insert(rule, '$.id', 'sgr-2' || substr(name, 5), '$.ip_range.CidrIp', '0.0.0.0/0')))
FROM missing_group, (
    SELECT '{"ip_protocol": "-1", "from_port": null, "to_port": null, "ip_range": {}, "source_group": {},
             "prefix_list_id": null, "tags": {}}' AS rule);
DROP TABLE missing_group;

INSERT INTO resource SELECT * FROM damaged;
DROP TABLE damaged;
PRAGMA user_version = 2;

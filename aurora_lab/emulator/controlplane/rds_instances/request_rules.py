"""The implemented, stored-only and rejected request parameters of RDS for PostgreSQL (see `RequestRules`)."""

from __future__ import annotations

from typing import Final

from aurora_lab.emulator.controlplane.api.request_rules import RequestRules

PRODUCT = "RDS for PostgreSQL"

NO_DIRECTORY_SERVICE = "no server here can join a directory"
NO_SECRETS_MANAGER = "passwords are not managed by Secrets Manager here"
NOT_IN_POSTGRESQL = "it does not apply to PostgreSQL"
RDS_CUSTOM_ONLY = "it is for RDS Custom"
NO_RESERVATION = "there is no capacity to reserve"
NO_BACKUP_TAGS = "the continuous backup of an instance has no tags of its own here"

_DIRECTORY_PARAMS: Final = dict.fromkeys(
    [
        "Domain",
        "DomainAuthSecretArn",
        "DomainDnsIps",
        "DomainFqdn",
        "DomainIAMRoleName",
        "DomainOu",
    ],
    NO_DIRECTORY_SERVICE,
)
_HARDWARE_PARAMS: Final = {
    "AdditionalStorageVolumes": NOT_IN_POSTGRESQL,
    "DBCapacityReservationIdentifier": NO_RESERVATION,
    "DedicatedLogVolume": "an instance has one volume here",
    "EnableCustomerOwnedIp": "there are no Outposts",
    "ProcessorFeatures": NOT_IN_POSTGRESQL,
    "TagSpecifications": NO_BACKUP_TAGS,
}
_SECRET_PARAMS: Final = {
    "ManageMasterUserPassword": NO_SECRETS_MANAGER,
    "MasterUserSecretKmsKeyId": NO_SECRETS_MANAGER,
}
_TDE_PARAMS: Final = dict.fromkeys(["TdeCredentialArn", "TdeCredentialPassword"], NOT_IN_POSTGRESQL)

_COMMON_STORED_PARAMS: Final = """
    AutoMinorVersionUpgrade CACertificateIdentifier DatabaseInsightsMode
    MaxAllocatedStorage MonitoringInterval MonitoringRoleArn NetworkType
    PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod PubliclyAccessible StorageThroughput
"""
"""Parameters that are only stored when an instance is created, modified or replicated."""

CREATE_RULES: Final = RequestRules(
    "CreateDBInstance",
    applied="""
        DBInstanceIdentifier DBInstanceClass Engine EngineVersion DBName MasterUsername MasterUserPassword Port
        AllocatedStorage StorageType Iops MultiAZ AvailabilityZone DBParameterGroupName DBSubnetGroupName
        OptionGroupName DBClusterIdentifier CopyTagsToSnapshot DeletionProtection BackupRetentionPeriod KmsKeyId
        EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication EnablePerformanceInsights
        PreferredBackupWindow PreferredMaintenanceWindow Tags VpcSecurityGroupIds
    """,
    recorded=f"""
        {_COMMON_STORED_PARAMS} BackupTarget EngineLifecycleSupport LicenseModel PromotionTier
        StorageEncrypted
    """,
    refused={
        **_DIRECTORY_PARAMS,
        **_HARDWARE_PARAMS,
        **_SECRET_PARAMS,
        **_TDE_PARAMS,
        "CharacterSetName": "a database has the encoding that CREATE DATABASE gives it",
        "CustomIamInstanceProfile": RDS_CUSTOM_ONLY,
        "DBSecurityGroups": "they were for EC2-Classic: use VpcSecurityGroupIds",
        "DBSystemId": NOT_IN_POSTGRESQL,
        "MasterUserAuthenticationType": "the master user has a password here",
        "MultiTenant": NOT_IN_POSTGRESQL,
        "NcharCharacterSetName": NOT_IN_POSTGRESQL,
        "Timezone": "set the parameter timezone",
    },
)
MODIFY_RULES: Final = RequestRules(
    "ModifyDBInstance",
    applied="""
        DBInstanceIdentifier ApplyImmediately DBInstanceClass AllocatedStorage StorageType Iops MultiAZ
        MasterUserPassword DBParameterGroupName DBPortNumber DBSubnetGroupName EngineVersion OptionGroupName
        BackupRetentionPeriod CopyTagsToSnapshot DeletionProtection EnableIAMDatabaseAuthentication
        NewDBInstanceIdentifier PreferredBackupWindow PreferredMaintenanceWindow CloudwatchLogsExportConfiguration
        EnablePerformanceInsights VpcSecurityGroupIds
    """,
    recorded=f"""
        {_COMMON_STORED_PARAMS} AllowMajorVersionUpgrade CertificateRotationRestart
        EngineLifecycleSupport LicenseModel PromotionTier
        UseDefaultProcessorFeatures
    """,
    refused={
        **_DIRECTORY_PARAMS,
        **_HARDWARE_PARAMS,
        **_SECRET_PARAMS,
        **_TDE_PARAMS,
        "AutomationMode": RDS_CUSTOM_ONLY,
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DBSecurityGroups": "they were for EC2-Classic: use VpcSecurityGroupIds",
        "DisableDomain": NO_DIRECTORY_SERVICE,
        "Engine": NOT_IN_POSTGRESQL,
        "MasterUserAuthenticationType": "the master user has a password here",
        "MultiTenant": NOT_IN_POSTGRESQL,
        "ReplicaMode": NOT_IN_POSTGRESQL,
        "ResumeFullAutomationModeMinutes": RDS_CUSTOM_ONLY,
        "RotateMasterUserPassword": NO_SECRETS_MANAGER,
    },
)
CREATE_REPLICA_RULES: Final = RequestRules(
    "CreateDBInstanceReadReplica",
    applied="""
        DBInstanceIdentifier SourceDBInstanceIdentifier DBInstanceClass AvailabilityZone Port AllocatedStorage
        StorageType Iops DBParameterGroupName DBSubnetGroupName OptionGroupName CopyTagsToSnapshot DeletionProtection
        EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication EnablePerformanceInsights KmsKeyId Tags
        VpcSecurityGroupIds
    """,
    recorded=f"{_COMMON_STORED_PARAMS} BackupTarget UpgradeStorageConfig UseDefaultProcessorFeatures",
    refused={
        **_DIRECTORY_PARAMS,
        **_HARDWARE_PARAMS,
        "CustomIamInstanceProfile": RDS_CUSTOM_ONLY,
        "MultiAZ": "a read replica has no standby here",
        "PreSignedUrl": "a replica is in the Region of its source here",
        "ReplicaMode": NOT_IN_POSTGRESQL,
        "SourceDBClusterIdentifier": "there are no Multi-AZ DB clusters here",
        "SourceRegion": "a replica is in the Region of its source here",
    },
)
PROMOTE_RULES: Final = RequestRules(
    "PromoteReadReplica",
    applied="DBInstanceIdentifier BackupRetentionPeriod PreferredBackupWindow",
    refused={"TagSpecifications": NO_BACKUP_TAGS},
)
DELETE_RULES: Final = RequestRules(
    "DeleteDBInstance",
    applied="DBInstanceIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier",
    # The backup is always deleted with the instance, which is also the default.
    recorded="DeleteAutomatedBackups",
)
STOP_RULES: Final = RequestRules(
    "StopDBInstance",
    applied="DBInstanceIdentifier DBSnapshotIdentifier",
    refused={"DetachFromDBCapacityReservation": NO_RESERVATION},
)
START_RULES: Final = RequestRules(
    "StartDBInstance",
    applied="DBInstanceIdentifier",
    refused={"DBCapacityReservationIdentifier": NO_RESERVATION},
)
COPY_SNAPSHOT_RULES: Final = RequestRules(
    "CopyDBSnapshot",
    applied="SourceDBSnapshotIdentifier TargetDBSnapshotIdentifier KmsKeyId Tags CopyTags OptionGroupName",
    # AWS ignores it, too, except in GovCloud.
    recorded="PreSignedUrl",
    refused={
        "CopyOptionGroup": "a copy stays in its Region, which has the option group",
        "SnapshotAvailabilityZone": "snapshots are stored in the Region",
        "SourceRegion": "a copy is made in the Region of its source here",
        "SnapshotTarget": "snapshots are stored in the Region",
        "TagSpecifications": "no option group is copied",
        "TargetCustomAvailabilityZone": "snapshots are stored in the Region",
    },
)
_RESTORE_PARAMS: Final = """
    DBInstanceClass Port AvailabilityZone DBSubnetGroupName MultiAZ DBName Engine AllocatedStorage StorageType Iops
    OptionGroupName DBParameterGroupName Tags CopyTagsToSnapshot DeletionProtection BackupRetentionPeriod
    EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication KmsKeyId PreferredBackupWindow VpcSecurityGroupIds
"""
_RESTORE_STORED_PARAMS: Final = """
    AutoMinorVersionUpgrade BackupTarget CACertificateIdentifier
    EngineLifecycleSupport LicenseModel NetworkType PubliclyAccessible
    StorageThroughput UseDefaultProcessorFeatures
"""
_RESTORE_REJECTED_PARAMS: Final = {
    **_DIRECTORY_PARAMS,
    **_HARDWARE_PARAMS,
    **_SECRET_PARAMS,
    **_TDE_PARAMS,
    "CustomIamInstanceProfile": RDS_CUSTOM_ONLY,
}
SNAPSHOT_RESTORE_RULES: Final = RequestRules(
    "RestoreDBInstanceFromDBSnapshot",
    applied=f"DBInstanceIdentifier DBSnapshotIdentifier {_RESTORE_PARAMS}",
    recorded=_RESTORE_STORED_PARAMS,
    refused={
        **_RESTORE_REJECTED_PARAMS,
        "DBClusterSnapshotIdentifier": "there are no Multi-AZ DB clusters here",
    },
)
POINT_IN_TIME_RESTORE_RULES: Final = RequestRules(
    "RestoreDBInstanceToPointInTime",
    applied=f"""
        SourceDBInstanceIdentifier SourceDbiResourceId TargetDBInstanceIdentifier RestoreTime UseLatestRestorableTime
        {_RESTORE_PARAMS}
    """,
    recorded=f"{_RESTORE_STORED_PARAMS} MaxAllocatedStorage",
    refused={
        **_RESTORE_REJECTED_PARAMS,
        "SourceDBInstanceAutomatedBackupsArn": "an instance's backup is deleted with the instance here",
    },
)

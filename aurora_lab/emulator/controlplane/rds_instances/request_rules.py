"""The implemented, stored-only and rejected request parameters of RDS for PostgreSQL (see `RequestRules`)."""

from typing import Final

from aurora_lab.emulator.controlplane.api.request_rules import NotApplicable, RequestRules

PRODUCT = "RDS for PostgreSQL"

NO_DIRECTORY_SERVICE = "its servers can't join a directory service domain"
NOT_IN_POSTGRESQL = NotApplicable("it is for engines other than PostgreSQL")
RDS_CUSTOM_ONLY = NotApplicable("it is for RDS Custom")
NO_RESERVATION = "it has no capacity reservations"
NO_BACKUP_TAGS = "an instance's continuous backup can't be tagged separately here"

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
    "DedicatedLogVolume": "an instance has only one volume here",
    "EnableCustomerOwnedIp": "it doesn't emulate Outposts",
    "ProcessorFeatures": NOT_IN_POSTGRESQL,
    "TagSpecifications": NO_BACKUP_TAGS,
}
_TDE_PARAMS: Final = dict.fromkeys(["TdeCredentialArn", "TdeCredentialPassword"], NOT_IN_POSTGRESQL)

_COMMON_STORED_PARAMS: Final = """
    AutoMinorVersionUpgrade CACertificateIdentifier DatabaseInsightsMode
    MaxAllocatedStorage MonitoringInterval MonitoringRoleArn NetworkType
    PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod PubliclyAccessible StorageThroughput
"""
"""Parameters that create, modify and read replica requests all store, but that have no effect."""

CREATE_RULES: Final = RequestRules(
    "CreateDBInstance",
    applied="""
        DBInstanceIdentifier DBInstanceClass Engine EngineVersion DBName MasterUsername MasterUserPassword Port
        AllocatedStorage StorageType Iops MultiAZ AvailabilityZone DBParameterGroupName DBSubnetGroupName
        OptionGroupName DBClusterIdentifier CopyTagsToSnapshot DeletionProtection BackupRetentionPeriod KmsKeyId
        EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication EnablePerformanceInsights
        PreferredBackupWindow PreferredMaintenanceWindow Tags VpcSecurityGroupIds
        ManageMasterUserPassword MasterUserSecretKmsKeyId
    """,
    recorded=f"""
        {_COMMON_STORED_PARAMS} BackupTarget EngineLifecycleSupport LicenseModel PromotionTier
        StorageEncrypted
    """,
    refused={
        **_DIRECTORY_PARAMS,
        **_HARDWARE_PARAMS,
        **_TDE_PARAMS,
        "CharacterSetName": NotApplicable("set a database's encoding with CREATE DATABASE instead"),
        "CustomIamInstanceProfile": RDS_CUSTOM_ONLY,
        "DBSecurityGroups": NotApplicable(
            "DB security groups were for EC2-Classic; use VpcSecurityGroupIds instead"
        ),
        "DBSystemId": NOT_IN_POSTGRESQL,
        "MasterUserAuthenticationType": "the master user always signs in with a password here",
        "MultiTenant": NOT_IN_POSTGRESQL,
        "NcharCharacterSetName": NOT_IN_POSTGRESQL,
        "Timezone": NotApplicable("set timezone in the DB parameter group instead"),
    },
)
MODIFY_RULES: Final = RequestRules(
    "ModifyDBInstance",
    applied="""
        DBInstanceIdentifier ApplyImmediately DBInstanceClass AllocatedStorage StorageType Iops MultiAZ
        MasterUserPassword DBParameterGroupName DBPortNumber DBSubnetGroupName Engine EngineVersion OptionGroupName
        BackupRetentionPeriod CopyTagsToSnapshot DeletionProtection EnableIAMDatabaseAuthentication
        NewDBInstanceIdentifier PreferredBackupWindow PreferredMaintenanceWindow CloudwatchLogsExportConfiguration
        CertificateRotationRestart EnablePerformanceInsights VpcSecurityGroupIds
        ManageMasterUserPassword MasterUserSecretKmsKeyId RotateMasterUserPassword
    """,
    recorded=f"""
        {_COMMON_STORED_PARAMS} AllowMajorVersionUpgrade
        EngineLifecycleSupport LicenseModel PromotionTier
        UseDefaultProcessorFeatures
    """,
    refused={
        **_DIRECTORY_PARAMS,
        **_HARDWARE_PARAMS,
        **_TDE_PARAMS,
        "AutomationMode": RDS_CUSTOM_ONLY,
        "AwsBackupRecoveryPointArn": "it doesn't emulate AWS Backup",
        "DBSecurityGroups": NotApplicable(
            "DB security groups were for EC2-Classic; use VpcSecurityGroupIds instead"
        ),
        "DisableDomain": NO_DIRECTORY_SERVICE,
        "MasterUserAuthenticationType": "the master user always signs in with a password here",
        "MultiTenant": NOT_IN_POSTGRESQL,
        "ReplicaMode": NOT_IN_POSTGRESQL,
        "ResumeFullAutomationModeMinutes": RDS_CUSTOM_ONLY,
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
        "MultiAZ": "a read replica can't have a standby here",
        "PreSignedUrl": "a read replica must be in the same Region as its source here",
        "ReplicaMode": NOT_IN_POSTGRESQL,
        "SourceDBClusterIdentifier": "there are no Multi-AZ DB clusters here",
        "SourceRegion": "a read replica must be in the same Region as its source here",
    },
)
PROMOTE_RULES: Final = RequestRules(
    "PromoteReadReplica",
    applied="DBInstanceIdentifier BackupRetentionPeriod PreferredBackupWindow",
    refused={"TagSpecifications": NO_BACKUP_TAGS},
)
DELETE_RULES: Final = RequestRules(
    "DeleteDBInstance",
    applied="DBInstanceIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier DeleteAutomatedBackups",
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
    # AWS also ignores this parameter, except in GovCloud.
    recorded="PreSignedUrl",
    refused={
        "CopyOptionGroup": "the copy stays in the source's Region, where the option group already exists",
        "SnapshotAvailabilityZone": "snapshots are stored in the Region",
        "SourceRegion": "a snapshot can only be copied within its Region here",
        "SnapshotTarget": "snapshots are stored in the Region",
        "TagSpecifications": "these tags are for a copied option group, and option groups are never copied here",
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
    "ManageMasterUserPassword": NOT_IN_POSTGRESQL,
    "MasterUserSecretKmsKeyId": NOT_IN_POSTGRESQL,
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

"""How each request parameter for RDS for PostgreSQL is treated (see `RequestRules`)."""

from __future__ import annotations

from typing import Final

from aurora_lab.emulator.controlplane.api.request_rules import RequestRules

PRODUCT = "RDS for PostgreSQL"

DIRECTORY = "no server here can join a directory"
SECRETS = "passwords are not managed by Secrets Manager here"
OTHER_ENGINE = "PostgreSQL has no such thing"
CUSTOM = "it is for RDS Custom"
NO_RESERVATION = "there is no capacity to reserve"
NO_AUTOMATED = "the continuous backup of an instance has no tags of its own here"

_OF_DIRECTORIES: Final = dict.fromkeys(
    [
        "Domain",
        "DomainAuthSecretArn",
        "DomainDnsIps",
        "DomainFqdn",
        "DomainIAMRoleName",
        "DomainOu",
    ],
    DIRECTORY,
)
_OF_HARDWARE: Final = {
    "AdditionalStorageVolumes": OTHER_ENGINE,
    "DBCapacityReservationIdentifier": NO_RESERVATION,
    "DedicatedLogVolume": "an instance has one volume here",
    "EnableCustomerOwnedIp": "there are no Outposts",
    "ProcessorFeatures": OTHER_ENGINE,
    "TagSpecifications": NO_AUTOMATED,
}
_OF_SECRETS: Final = {"ManageMasterUserPassword": SECRETS, "MasterUserSecretKmsKeyId": SECRETS}
_OF_TDE: Final = dict.fromkeys(["TdeCredentialArn", "TdeCredentialPassword"], OTHER_ENGINE)

_RECORDED: Final = """
    AutoMinorVersionUpgrade CACertificateIdentifier DatabaseInsightsMode
    MaxAllocatedStorage MonitoringInterval MonitoringRoleArn NetworkType
    PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod PubliclyAccessible StorageThroughput
"""
"""The rules that creating an instance, changing it and making a replica share."""

CREATE: Final = RequestRules(
    "CreateDBInstance",
    applied="""
        DBInstanceIdentifier DBInstanceClass Engine EngineVersion DBName MasterUsername MasterUserPassword Port
        AllocatedStorage StorageType Iops MultiAZ AvailabilityZone DBParameterGroupName DBSubnetGroupName
        OptionGroupName DBClusterIdentifier CopyTagsToSnapshot DeletionProtection BackupRetentionPeriod KmsKeyId
        EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication EnablePerformanceInsights
        PreferredBackupWindow PreferredMaintenanceWindow Tags VpcSecurityGroupIds
    """,
    recorded=f"""
        {_RECORDED} BackupTarget EngineLifecycleSupport LicenseModel PromotionTier
        StorageEncrypted
    """,
    refused={
        **_OF_DIRECTORIES,
        **_OF_HARDWARE,
        **_OF_SECRETS,
        **_OF_TDE,
        "CharacterSetName": "a database has the encoding that CREATE DATABASE gives it",
        "CustomIamInstanceProfile": CUSTOM,
        "DBSecurityGroups": "they are of EC2-Classic, which is gone: use VpcSecurityGroupIds",
        "DBSystemId": OTHER_ENGINE,
        "MasterUserAuthenticationType": "the master user has a password here",
        "MultiTenant": OTHER_ENGINE,
        "NcharCharacterSetName": OTHER_ENGINE,
        "Timezone": "set the parameter timezone",
    },
)
MODIFY: Final = RequestRules(
    "ModifyDBInstance",
    applied="""
        DBInstanceIdentifier ApplyImmediately DBInstanceClass AllocatedStorage StorageType Iops MultiAZ
        MasterUserPassword DBParameterGroupName DBPortNumber DBSubnetGroupName EngineVersion OptionGroupName
        BackupRetentionPeriod CopyTagsToSnapshot DeletionProtection EnableIAMDatabaseAuthentication
        NewDBInstanceIdentifier PreferredBackupWindow PreferredMaintenanceWindow CloudwatchLogsExportConfiguration
        EnablePerformanceInsights VpcSecurityGroupIds
    """,
    recorded=f"""
        {_RECORDED} AllowMajorVersionUpgrade CertificateRotationRestart
        EngineLifecycleSupport LicenseModel PromotionTier
        UseDefaultProcessorFeatures
    """,
    refused={
        **_OF_DIRECTORIES,
        **_OF_HARDWARE,
        **_OF_SECRETS,
        **_OF_TDE,
        "AutomationMode": CUSTOM,
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DBSecurityGroups": "they are of EC2-Classic, which is gone: use VpcSecurityGroupIds",
        "DisableDomain": DIRECTORY,
        "Engine": OTHER_ENGINE,
        "MasterUserAuthenticationType": "the master user has a password here",
        "MultiTenant": OTHER_ENGINE,
        "ReplicaMode": OTHER_ENGINE,
        "ResumeFullAutomationModeMinutes": CUSTOM,
        "RotateMasterUserPassword": SECRETS,
    },
)
REPLICATE: Final = RequestRules(
    "CreateDBInstanceReadReplica",
    applied="""
        DBInstanceIdentifier SourceDBInstanceIdentifier DBInstanceClass AvailabilityZone Port AllocatedStorage
        StorageType Iops DBParameterGroupName DBSubnetGroupName OptionGroupName CopyTagsToSnapshot DeletionProtection
        EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication EnablePerformanceInsights KmsKeyId Tags
        VpcSecurityGroupIds
    """,
    recorded=f"{_RECORDED} BackupTarget UpgradeStorageConfig UseDefaultProcessorFeatures",
    refused={
        **_OF_DIRECTORIES,
        **_OF_HARDWARE,
        "CustomIamInstanceProfile": CUSTOM,
        "MultiAZ": "a read replica has no standby here",
        "PreSignedUrl": "a replica is in the Region of its source here",
        "ReplicaMode": OTHER_ENGINE,
        "SourceDBClusterIdentifier": "there are no Multi-AZ DB clusters here",
        "SourceRegion": "a replica is in the Region of its source here",
    },
)
PROMOTE: Final = RequestRules(
    "PromoteReadReplica",
    applied="DBInstanceIdentifier BackupRetentionPeriod PreferredBackupWindow",
    refused={"TagSpecifications": NO_AUTOMATED},
)
DELETE: Final = RequestRules(
    "DeleteDBInstance",
    applied="DBInstanceIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier",
    # The backup is always deleted with the instance, which is also the default.
    recorded="DeleteAutomatedBackups",
)
STOP: Final = RequestRules(
    "StopDBInstance",
    applied="DBInstanceIdentifier DBSnapshotIdentifier",
    refused={"DetachFromDBCapacityReservation": NO_RESERVATION},
)
START: Final = RequestRules(
    "StartDBInstance",
    applied="DBInstanceIdentifier",
    refused={"DBCapacityReservationIdentifier": NO_RESERVATION},
)
COPY_SNAPSHOT: Final = RequestRules(
    "CopyDBSnapshot",
    applied="SourceDBSnapshotIdentifier TargetDBSnapshotIdentifier KmsKeyId Tags CopyTags OptionGroupName",
    # AWS ignores it, too, except in GovCloud.
    recorded="PreSignedUrl",
    refused={
        "CopyOptionGroup": "a copy stays in its Region, which has the option group",
        "SnapshotAvailabilityZone": "snapshots lie in the Region",
        "SourceRegion": "a copy is made in the Region of its source here",
        "SnapshotTarget": "snapshots lie in the Region",
        "TagSpecifications": "no option group is copied",
        "TargetCustomAvailabilityZone": "snapshots lie in the Region",
    },
)
_RESTORED: Final = """
    DBInstanceClass Port AvailabilityZone DBSubnetGroupName MultiAZ DBName Engine AllocatedStorage StorageType Iops
    OptionGroupName DBParameterGroupName Tags CopyTagsToSnapshot DeletionProtection BackupRetentionPeriod
    EnableCloudwatchLogsExports EnableIAMDatabaseAuthentication KmsKeyId PreferredBackupWindow VpcSecurityGroupIds
"""
_RESTORED_AS_RECORD: Final = """
    AutoMinorVersionUpgrade BackupTarget CACertificateIdentifier
    EngineLifecycleSupport LicenseModel NetworkType PubliclyAccessible
    StorageThroughput UseDefaultProcessorFeatures
"""
_NOT_RESTORED: Final = {
    **_OF_DIRECTORIES,
    **_OF_HARDWARE,
    **_OF_SECRETS,
    **_OF_TDE,
    "CustomIamInstanceProfile": CUSTOM,
}
RESTORE: Final = RequestRules(
    "RestoreDBInstanceFromDBSnapshot",
    applied=f"DBInstanceIdentifier DBSnapshotIdentifier {_RESTORED}",
    recorded=_RESTORED_AS_RECORD,
    refused={**_NOT_RESTORED, "DBClusterSnapshotIdentifier": "there are no Multi-AZ DB clusters here"},
)
RESTORE_MOMENT: Final = RequestRules(
    "RestoreDBInstanceToPointInTime",
    applied=f"""
        SourceDBInstanceIdentifier SourceDbiResourceId TargetDBInstanceIdentifier RestoreTime UseLatestRestorableTime
        {_RESTORED}
    """,
    recorded=f"{_RESTORED_AS_RECORD} MaxAllocatedStorage",
    refused={
        **_NOT_RESTORED,
        "SourceDBInstanceAutomatedBackupsArn": "the backup of an instance goes with it here",
    },
)

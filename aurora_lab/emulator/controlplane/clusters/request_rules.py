"""Request rules for Aurora clusters, instances and endpoints: which parameters are applied, stored or refused.

`validation.py` checks the values. Restrictions of a single engine are in `controlplane/engines/`.
"""

from aurora_lab.emulator.controlplane.api.request_rules import NotApplicable, RequestRules

PRODUCT = "Aurora"
"""The product that `aurora-lab api` lists these rules under."""

NO_OP_VALUES = {
    "BackupTarget": "region",
    "ClusterScalabilityType": "standard",
    "MasterUserAuthenticationType": "password",
}
"""Parameter values that match what the emulator does anyway, and are therefore ignored."""

MULTI_AZ_CLUSTERS_ONLY = NotApplicable("it is for Multi-AZ DB clusters, and this is an Aurora cluster")
NO_SERVERLESS_V1 = NotApplicable(
    "Aurora Serverless v1 has been discontinued; use ServerlessV2ScalingConfiguration"
)
NO_KERBEROS = "there is no Active Directory"
RESERVED_BY_AWS = NotApplicable("AWS has reserved it for future use")
NO_WRITE_FORWARDING = "readers do not forward writes here; connect to the cluster endpoint"
NO_LIMITLESS = "there is no Aurora Limitless Database"
OTHER_ENGINES_ONLY = NotApplicable("it is for engines other than Aurora")
RDS_INSTANCES_ONLY = NotApplicable("it is for RDS DB instances, and this is an Aurora instance")
NO_OUTPOSTS = "there are no AWS Outposts"
NO_DATA_GROUPS = "there are no data groups"

REFUSED_FOR_CLUSTERS = {
    "AllocatedStorage": MULTI_AZ_CLUSTERS_ONLY,
    "CACertificateIdentifier": NotApplicable(f"{MULTI_AZ_CLUSTERS_ONLY}; set it on the DB instances"),
    "DBClusterInstanceClass": NotApplicable(f"{MULTI_AZ_CLUSTERS_ONLY}; set the class on the DB instances"),
    "Domain": NO_KERBEROS,
    "DomainIAMRoleName": NO_KERBEROS,
    "EnableGlobalWriteForwarding": NO_WRITE_FORWARDING,
    "EnableLimitlessDatabase": NO_LIMITLESS,
    "EnableLocalWriteForwarding": NO_WRITE_FORWARDING,
    "Iops": MULTI_AZ_CLUSTERS_ONLY,
    "ScalingConfiguration": NO_SERVERLESS_V1,
}

CREATE_CLUSTER = RequestRules(
    "CreateDBCluster",
    applied="""AvailabilityZones BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot DatabaseName
        DBClusterIdentifier DBClusterParameterGroupName DeletionProtection EnableHttpEndpoint
        EnableIAMDatabaseAuthentication Engine EngineMode EngineVersion
        GlobalClusterIdentifier KmsKeyId ManageMasterUserPassword MasterUsername MasterUserPassword
        MasterUserSecretKmsKeyId NetworkType OptionGroupName Port PreferredBackupWindow
        PreferredMaintenanceWindow ReplicationSourceIdentifier ServerlessV2ScalingConfiguration StorageEncrypted
        StorageType EnableCloudwatchLogsExports EnablePerformanceInsights VpcSecurityGroupIds
        DBSubnetGroupName EnableInternetAccessGateway EnableVPCNetworking MasterUserAuthenticationType
        WithExpressConfiguration""",
    # SDKs make PreSignedUrl from SourceRegion. AWS needs it only in GovCloud, and accepts it everywhere.
    recorded="""AssociatedRoles AutoMinorVersionUpgrade DatabaseInsightsMode PreSignedUrl SourceRegion
        EngineLifecycleSupport MonitoringInterval
        MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod Tags TagSpecifications""",
    refused={
        **REFUSED_FOR_CLUSTERS,
        "CharacterSetName": "the initial database uses UTF8; for another encoding, use CREATE DATABASE",
        "ClusterScalabilityType": NO_LIMITLESS,
        "DBSystemId": RESERVED_BY_AWS,
        "PubliclyAccessible": NotApplicable(f"{MULTI_AZ_CLUSTERS_ONLY}; set it on the DB instances"),
        "RdsCustomClusterConfiguration": RESERVED_BY_AWS,
    },
)
MODIFY_CLUSTER = RequestRules(
    "ModifyDBCluster",
    applied="""AllowMajorVersionUpgrade ApplyImmediately BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot
        DBClusterIdentifier
        DBClusterParameterGroupName DeletionProtection EnableIAMDatabaseAuthentication EngineMode EngineVersion
        ManageMasterUserPassword
        MasterUserPassword MasterUserSecretKmsKeyId NetworkType RotateMasterUserPassword
        NewDBClusterIdentifier OptionGroupName Port PreferredBackupWindow PreferredMaintenanceWindow
        ServerlessV2ScalingConfiguration StorageType
        CloudwatchLogsExportConfiguration DBInstanceParameterGroupName EnablePerformanceInsights
        DBSubnetGroupName VpcSecurityGroupIds EnableInternetAccessGateway EnableVPCNetworking
        MasterUserAuthenticationType""",
    # Aurora supports Enhanced Monitoring too (UG `USER_Monitoring.OS.Enabling`), although the API reference says
    # otherwise.
    recorded="""AutoMinorVersionUpgrade DatabaseInsightsMode
        EngineLifecycleSupport MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId
        PerformanceInsightsRetentionPeriod""",
    refused={
        **REFUSED_FOR_CLUSTERS,
        "AllowEngineModeChange": NO_SERVERLESS_V1,
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DBClusterGroupUpgradeWave": "there are no DB cluster groups",
        "EnableHttpEndpoint": "it was for Aurora Serverless v1; use `aws rds enable-http-endpoint`",
    },
)
DELETE_CLUSTER = RequestRules(
    "DeleteDBCluster",
    applied="""DBClusterIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier DeleteAutomatedBackups
        DeleteDBInstances""",
)
ADD_ROLE = RequestRules("AddRoleToDBCluster", applied="DBClusterIdentifier", recorded="RoleArn FeatureName")
REMOVE_ROLE = RequestRules("RemoveRoleFromDBCluster", applied="DBClusterIdentifier RoleArn FeatureName")
START_CLUSTER = RequestRules("StartDBCluster", applied="DBClusterIdentifier")
STOP_CLUSTER = RequestRules("StopDBCluster", applied="DBClusterIdentifier")
FAILOVER_CLUSTER = RequestRules("FailoverDBCluster", applied="DBClusterIdentifier TargetDBInstanceIdentifier")
# No other account shares clusters with this one, so IncludeShared adds none.
DESCRIBE_CLUSTERS = RequestRules(
    "DescribeDBClusters", applied="DBClusterIdentifier Filters IncludeShared Marker MaxRecords"
)

CLUSTER_LEVEL_PARAMS = {
    "AllocatedStorage": "allocated storage",
    "BackupRetentionPeriod": "backup retention",
    "DatabaseInsightsMode": "the Database Insights mode",
    "DeletionProtection": "deletion protection",
    "EnableIAMDatabaseAuthentication": "IAM database authentication",
    "EngineLifecycleSupport": "the engine lifecycle support",
    "Iops": "iops",
    "ManageMasterUserPassword": "master user password",
    "MasterUserPassword": "master user password",
    "MasterUserSecretKmsKeyId": "master user password",
    "MaxAllocatedStorage": "allocated storage",
    "PreferredBackupWindow": "backup window",
    "StorageThroughput": "storage throughput",
    "VpcSecurityGroupIds": "vpc security group",
}
"""Parameters that only the cluster can set for an Aurora instance, with their names in AWS's error messages."""
CLUSTER_LEVEL_CREATE_PARAMS = CLUSTER_LEVEL_PARAMS | {
    "CharacterSetName": "character set",
    "DBName": "database name",
    "EnableCloudwatchLogsExports": "CloudWatch Logs exports",
    "KmsKeyId": "KMS key",
    "MasterUsername": "master user name",
    "Port": "port",
}
"""The cluster-level parameters that CreateDBInstance refuses."""
CLUSTER_LEVEL_MODIFY_PARAMS = CLUSTER_LEVEL_PARAMS | {
    "CloudwatchLogsExportConfiguration": "CloudWatch Logs exports",
    "DBPortNumber": "database endpoint port number",
    "DBSubnetGroupName": "subnet group",
    "EngineVersion": "the DB engine version",
    "RotateMasterUserPassword": "master user password",
}
"""The cluster-level parameters that ModifyDBInstance refuses."""
BELONGS_TO_CLUSTER = "it belongs to the DB cluster"

REFUSED_FOR_INSTANCES = {
    "AdditionalStorageVolumes": OTHER_ENGINES_ONLY,
    "DBCapacityReservationIdentifier": "there are no capacity reservations",
    "DBSecurityGroups": NotApplicable(
        "they were for EC2-Classic; VPC security groups belong to the DB cluster"
    ),
    "DedicatedLogVolume": RDS_INSTANCES_ONLY,
    "Domain": NO_KERBEROS,
    "DomainAuthSecretArn": NO_KERBEROS,
    "DomainDnsIps": NO_KERBEROS,
    "DomainFqdn": NO_KERBEROS,
    "DomainIAMRoleName": NO_KERBEROS,
    "DomainOu": NO_KERBEROS,
    "EnableCustomerOwnedIp": NO_OUTPOSTS,
    "MasterUserAuthenticationType": BELONGS_TO_CLUSTER,
    "MultiAZ": NotApplicable("for Aurora, add a reader in another zone instead"),
    "MultiTenant": OTHER_ENGINES_ONLY,
    "ProcessorFeatures": RDS_INSTANCES_ONLY,
    "TagSpecifications": "the automated backup belongs to the DB cluster; tag it when you create the cluster",
    "TdeCredentialArn": OTHER_ENGINES_ONLY,
    "TdeCredentialPassword": OTHER_ENGINES_ONLY,
}

CREATE_INSTANCE = RequestRules(
    "CreateDBInstance",
    applied="""EnablePerformanceInsights
        AvailabilityZone DBClusterIdentifier DBInstanceClass DBInstanceIdentifier DBParameterGroupName
        DBSubnetGroupName Engine EngineVersion LicenseModel NetworkType OptionGroupName PreferredMaintenanceWindow
        PromotionTier StorageEncrypted
        StorageType""",
    recorded="""AutoMinorVersionUpgrade CACertificateIdentifier CopyTagsToSnapshot
        MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod
        PubliclyAccessible Tags""",
    refused={
        **dict.fromkeys(CLUSTER_LEVEL_CREATE_PARAMS, BELONGS_TO_CLUSTER),
        **REFUSED_FOR_INSTANCES,
        "BackupTarget": NO_OUTPOSTS,
        "CustomIamInstanceProfile": NotApplicable("it is for RDS Custom"),
        "DBSystemId": OTHER_ENGINES_ONLY,
        "NcharCharacterSetName": OTHER_ENGINES_ONLY,
        "Timezone": OTHER_ENGINES_ONLY,
    },
)
MODIFY_INSTANCE = RequestRules(
    "ModifyDBInstance",
    applied="""EnablePerformanceInsights
        ApplyImmediately CertificateRotationRestart DBInstanceClass DBInstanceIdentifier DBParameterGroupName
        LicenseModel NetworkType NewDBInstanceIdentifier OptionGroupName PreferredMaintenanceWindow PromotionTier
        StorageType""",
    recorded="""AutoMinorVersionUpgrade CACertificateIdentifier CopyTagsToSnapshot
        MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod
        PubliclyAccessible""",
    refused={
        **dict.fromkeys(CLUSTER_LEVEL_MODIFY_PARAMS, BELONGS_TO_CLUSTER),
        **REFUSED_FOR_INSTANCES,
        "AllowMajorVersionUpgrade": BELONGS_TO_CLUSTER,
        "AutomationMode": NotApplicable("it is for RDS Custom"),
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DisableDomain": NO_KERBEROS,
        "Engine": OTHER_ENGINES_ONLY,
        "ReplicaMode": OTHER_ENGINES_ONLY,
        "ResumeFullAutomationModeMinutes": NotApplicable("it is for RDS Custom"),
        "UseDefaultProcessorFeatures": RDS_INSTANCES_ONLY,
    },
)
# An Aurora instance has no snapshots or backups of its own, so there are none to keep or remove.
DELETE_INSTANCE = RequestRules(
    "DeleteDBInstance",
    applied="DBInstanceIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier DeleteAutomatedBackups",
)
DESCRIBE_INSTANCES = RequestRules(
    "DescribeDBInstances", applied="DBInstanceIdentifier Filters Marker MaxRecords"
)
REBOOT_INSTANCE = RequestRules("RebootDBInstance", applied="DBInstanceIdentifier ForceFailover")

CREATE_ENDPOINT = RequestRules(
    "CreateDBClusterEndpoint",
    applied="DBClusterIdentifier DBClusterEndpointIdentifier EndpointType StaticMembers ExcludedMembers",
    recorded="Tags",
)
MODIFY_ENDPOINT = RequestRules(
    "ModifyDBClusterEndpoint",
    applied="DBClusterEndpointIdentifier EndpointType StaticMembers ExcludedMembers",
)
DELETE_ENDPOINT = RequestRules("DeleteDBClusterEndpoint", applied="DBClusterEndpointIdentifier")


_RESTORE_APPLIED = """
    BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot DBClusterIdentifier DBClusterParameterGroupName
    DeletionProtection EnableInternetAccessGateway EnableVPCNetworking
    EnableIAMDatabaseAuthentication EngineMode KmsKeyId NetworkType OptionGroupName Port PreferredBackupWindow
    ServerlessV2ScalingConfiguration StorageType
    DBSubnetGroupName EnableCloudwatchLogsExports EnablePerformanceInsights VpcSecurityGroupIds
"""
_RESTORE_RECORDED = """
    AssociatedRoles EngineLifecycleSupport MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId
    PerformanceInsightsRetentionPeriod Tags TagSpecifications
"""
_RESTORE_REFUSED = {
    # These are refused for the same reasons as in CreateDBCluster.
    **{
        name: CREATE_CLUSTER.refused[name]
        for name in (
            "DBClusterInstanceClass",
            "Domain",
            "DomainIAMRoleName",
            "Iops",
            "PubliclyAccessible",
            "ScalingConfiguration",
        )
    },
    "DataGroupRestoreConfigurations": NO_DATA_GROUPS,
    "RdsCustomClusterConfiguration": RESERVED_BY_AWS,
}

RESTORE_FROM_SNAPSHOT = RequestRules(
    "RestoreDBClusterFromSnapshot",
    applied=f"{_RESTORE_APPLIED} SnapshotIdentifier Engine EngineVersion DatabaseName",
    recorded=f"{_RESTORE_RECORDED} AvailabilityZones",
    refused=_RESTORE_REFUSED,
)
RESTORE_TO_POINT_IN_TIME = RequestRules(
    "RestoreDBClusterToPointInTime",
    applied=f"""{_RESTORE_APPLIED} RestoreType SourceDBClusterIdentifier SourceDbClusterResourceId RestoreToTime
        UseLatestRestorableTime""",
    recorded=_RESTORE_RECORDED,
    refused=_RESTORE_REFUSED,
)

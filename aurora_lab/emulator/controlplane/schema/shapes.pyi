"""What AWS shows of each kind of resource. Written by `tests/support/scripts/generate_shapes.py`."""

from typing import TypedDict

class AdditionalStorageVolume(TypedDict, total=False):
    VolumeName: str
    AllocatedStorage: int
    IOPS: int
    MaxAllocatedStorage: int
    StorageThroughput: int
    StorageType: str

class AdditionalStorageVolumeOutput(TypedDict, total=False):
    VolumeName: str
    StorageVolumeStatus: str
    StorageOperationStatus: str
    StorageOperationPercentProgress: int
    AllocatedStorage: int
    IOPS: int
    MaxAllocatedStorage: int
    StorageThroughput: int
    StorageType: str

class Alarm(TypedDict, total=False):
    AlarmName: str
    AlarmARN: str

class AvailabilityZone(TypedDict, total=False):
    Name: str

class BlueGreenDeployment(TypedDict, total=False):
    BlueGreenDeploymentIdentifier: str
    BlueGreenDeploymentName: str
    Source: str
    Target: str
    SwitchoverDetails: list[SwitchoverDetail]
    Tasks: list[BlueGreenDeploymentTask]
    Status: str
    StatusDetails: str
    CreateTime: str
    DeleteTime: str
    TagList: list[Tag]

class BlueGreenDeploymentTask(TypedDict, total=False):
    Name: str
    Status: str

class CertificateDetails(TypedDict, total=False):
    CAIdentifier: str
    ValidTill: str

class ClusterPendingModifiedValues(TypedDict, total=False):
    PendingCloudwatchLogsExports: PendingCloudwatchLogsExports
    DBClusterIdentifier: str
    MasterUserPassword: str
    IAMDatabaseAuthenticationEnabled: bool
    EngineVersion: str
    BackupRetentionPeriod: int
    StorageType: str
    AllocatedStorage: int
    RdsCustomClusterConfiguration: RdsCustomClusterConfiguration
    Iops: int
    CertificateDetails: CertificateDetails
    VPCNetworkingEnabled: bool
    InternetAccessGatewayEnabled: bool

class ClusterSourceDetails(TypedDict, total=False):
    pointInTime: PointInTimeSourceDetails

class ClusterStatusReason(TypedDict, total=False):
    error: str

class CustomizedMetricSpecification(TypedDict, total=False):
    MetricName: str
    Namespace: str
    Dimensions: list[MetricDimension]
    Statistic: str
    Unit: str
    Metrics: list[TargetTrackingMetricDataQuery]

class DBCluster(TypedDict, total=False):
    AllocatedStorage: int
    AvailabilityZones: list[str]
    BackupRetentionPeriod: int
    CharacterSetName: str
    DatabaseName: str
    DBClusterIdentifier: str
    DBClusterParameterGroup: str
    DBSubnetGroup: str
    Status: str
    PercentProgress: str
    EarliestRestorableTime: str
    Endpoint: str
    ReaderEndpoint: str
    CustomEndpoints: list[str]
    MultiAZ: bool
    Engine: str
    EngineVersion: str
    LatestRestorableTime: str
    Port: int
    MasterUsername: str
    DBClusterOptionGroupMemberships: list[DBClusterOptionGroupStatus]
    PreferredBackupWindow: str
    PreferredMaintenanceWindow: str
    UpgradeRolloutOrder: str
    ReplicationSourceIdentifier: str
    ReadReplicaIdentifiers: list[str]
    StatusInfos: list[DBClusterStatusInfo]
    DBClusterMembers: list[DBClusterMember]
    VpcSecurityGroups: list[VpcSecurityGroupMembership]
    HostedZoneId: str
    StorageEncrypted: bool
    StorageEncryptionType: str
    KmsKeyId: str
    DbClusterResourceId: str
    DBClusterArn: str
    AssociatedRoles: list[DBClusterRole]
    IAMDatabaseAuthenticationEnabled: bool
    CloneGroupId: str
    ClusterCreateTime: str
    EarliestBacktrackTime: str
    BacktrackWindow: int
    BacktrackConsumedChangeRecords: int
    EnabledCloudwatchLogsExports: list[str]
    Capacity: int
    PendingModifiedValues: ClusterPendingModifiedValues
    EngineMode: str
    ScalingConfigurationInfo: ScalingConfigurationInfo
    RdsCustomClusterConfiguration: RdsCustomClusterConfiguration
    DBClusterInstanceClass: str
    StorageType: str
    Iops: int
    StorageThroughput: int
    IOOptimizedNextAllowedModificationTime: str
    PubliclyAccessible: bool
    AutoMinorVersionUpgrade: bool
    DeletionProtection: bool
    HttpEndpointEnabled: bool
    ActivityStreamMode: str
    ActivityStreamStatus: str
    ActivityStreamKmsKeyId: str
    ActivityStreamKinesisStreamName: str
    CopyTagsToSnapshot: bool
    CrossAccountClone: bool
    DomainMemberships: list[DomainMembership]
    TagList: list[Tag]
    GlobalClusterIdentifier: str
    GlobalWriteForwardingStatus: str
    GlobalWriteForwardingRequested: bool
    NetworkType: str
    AutomaticRestartTime: str
    ServerlessV2ScalingConfiguration: ServerlessV2ScalingConfigurationInfo
    ServerlessV2PlatformVersion: str
    MonitoringInterval: int
    MonitoringRoleArn: str
    DatabaseInsightsMode: str
    PerformanceInsightsEnabled: bool
    PerformanceInsightsKMSKeyId: str
    PerformanceInsightsRetentionPeriod: int
    DBSystemId: str
    MasterUserSecret: MasterUserSecret
    LocalWriteForwardingStatus: str
    AwsBackupRecoveryPointArn: str
    LimitlessDatabase: LimitlessDatabase
    ClusterScalabilityType: str
    CertificateDetails: CertificateDetails
    EngineLifecycleSupport: str
    VPCNetworkingEnabled: bool
    InternetAccessGatewayEnabled: bool
    DBClusterGroupIdentifier: str
    DBClusterGroupUpgradeWave: int
    CustomDataGroupPresent: bool
    DataGroupDomainIdentifier: str

class DBClusterAutomatedBackup(TypedDict, total=False):
    Engine: str
    VpcId: str
    DBClusterAutomatedBackupsArn: str
    DBClusterIdentifier: str
    RestoreWindow: RestoreWindow
    MasterUsername: str
    DbClusterResourceId: str
    Region: str
    LicenseModel: str
    Status: str
    IAMDatabaseAuthenticationEnabled: bool
    ClusterCreateTime: str
    StorageEncrypted: bool
    StorageEncryptionType: str
    AllocatedStorage: int
    EngineVersion: str
    DBClusterArn: str
    BackupRetentionPeriod: int
    PreferredBackupWindow: str
    EngineMode: str
    AvailabilityZones: list[str]
    Port: int
    KmsKeyId: str
    StorageType: str
    Iops: int
    StorageThroughput: int
    AwsBackupRecoveryPointArn: str
    TagList: list[Tag]
    CustomDataGroupPresent: bool

class DBClusterEndpoint(TypedDict, total=False):
    DBClusterEndpointIdentifier: str
    DBClusterIdentifier: str
    DBClusterEndpointResourceIdentifier: str
    Endpoint: str
    Status: str
    EndpointType: str
    CustomEndpointType: str
    StaticMembers: list[str]
    ExcludedMembers: list[str]
    DBClusterEndpointArn: str

class DBClusterMember(TypedDict, total=False):
    DBInstanceIdentifier: str
    IsClusterWriter: bool
    DBClusterParameterGroupStatus: str
    PromotionTier: int

class DBClusterOptionGroupStatus(TypedDict, total=False):
    DBClusterOptionGroupName: str
    Status: str

class DBClusterParameterGroup(TypedDict, total=False):
    DBClusterParameterGroupName: str
    DBParameterGroupFamily: str
    Description: str
    DBClusterParameterGroupArn: str

class DBClusterRole(TypedDict, total=False):
    RoleArn: str
    Status: str
    FeatureName: str

class DBClusterSnapshot(TypedDict, total=False):
    AvailabilityZones: list[str]
    DBClusterSnapshotIdentifier: str
    DBClusterIdentifier: str
    SnapshotCreateTime: str
    Engine: str
    EngineMode: str
    AllocatedStorage: int
    Status: str
    Port: int
    VpcId: str
    ClusterCreateTime: str
    MasterUsername: str
    EngineVersion: str
    LicenseModel: str
    SnapshotType: str
    PercentProgress: int
    StorageEncrypted: bool
    StorageEncryptionType: str
    BackupRetentionPeriod: int
    PreferredBackupWindow: str
    KmsKeyId: str
    DBClusterSnapshotArn: str
    SourceDBClusterSnapshotArn: str
    IAMDatabaseAuthenticationEnabled: bool
    TagList: list[Tag]
    StorageType: str
    StorageThroughput: int
    DbClusterResourceId: str
    DBSystemId: str
    CustomDataGroupPresent: bool

class DBClusterStatusInfo(TypedDict, total=False):
    StatusType: str
    Normal: bool
    Status: str
    Message: str

class DBInstance(TypedDict, total=False):
    DBInstanceIdentifier: str
    DBInstanceClass: str
    Engine: str
    DBInstanceStatus: str
    MasterUsername: str
    DBName: str
    Endpoint: Endpoint
    PrimaryEndpoint: PrimaryEndpoint
    AllocatedStorage: int
    InstanceCreateTime: str
    PreferredBackupWindow: str
    BackupRetentionPeriod: int
    DBSecurityGroups: list[DBSecurityGroupMembership]
    VpcSecurityGroups: list[VpcSecurityGroupMembership]
    DBParameterGroups: list[DBParameterGroupStatus]
    AvailabilityZone: str
    DBSubnetGroup: DBSubnetGroup
    PreferredMaintenanceWindow: str
    UpgradeRolloutOrder: str
    PendingModifiedValues: PendingModifiedValues
    LatestRestorableTime: str
    MultiAZ: bool
    EngineVersion: str
    AutoMinorVersionUpgrade: bool
    ReadReplicaSourceDBInstanceIdentifier: str
    ReadReplicaDBInstanceIdentifiers: list[str]
    ReadReplicaDBClusterIdentifiers: list[str]
    ReplicaMode: str
    LicenseModel: str
    Iops: int
    StorageThroughput: int
    OptionGroupMemberships: list[OptionGroupMembership]
    CharacterSetName: str
    NcharCharacterSetName: str
    SecondaryAvailabilityZone: str
    PubliclyAccessible: bool
    StatusInfos: list[DBInstanceStatusInfo]
    StorageType: str
    StorageEncryptionType: str
    TdeCredentialArn: str
    DbInstancePort: int
    DBClusterIdentifier: str
    StorageEncrypted: bool
    KmsKeyId: str
    DbiResourceId: str
    CACertificateIdentifier: str
    DomainMemberships: list[DomainMembership]
    CopyTagsToSnapshot: bool
    MonitoringInterval: int
    EnhancedMonitoringResourceArn: str
    MonitoringRoleArn: str
    PromotionTier: int
    DBInstanceArn: str
    Timezone: str
    IAMDatabaseAuthenticationEnabled: bool
    DatabaseInsightsMode: str
    PerformanceInsightsEnabled: bool
    PerformanceInsightsKMSKeyId: str
    PerformanceInsightsRetentionPeriod: int
    EnabledCloudwatchLogsExports: list[str]
    ProcessorFeatures: list[ProcessorFeature]
    DeletionProtection: bool
    AssociatedRoles: list[DBInstanceRole]
    ListenerEndpoint: Endpoint
    MaxAllocatedStorage: int
    TagList: list[Tag]
    AutomationMode: str
    ResumeFullAutomationModeTime: str
    CustomerOwnedIpEnabled: bool
    NetworkType: str
    ActivityStreamStatus: str
    ActivityStreamKmsKeyId: str
    ActivityStreamKinesisStreamName: str
    ActivityStreamMode: str
    ActivityStreamEngineNativeAuditFieldsIncluded: bool
    AwsBackupRecoveryPointArn: str
    DBInstanceAutomatedBackupsReplications: list[DBInstanceAutomatedBackupsReplication]
    BackupTarget: str
    AutomaticRestartTime: str
    CustomIamInstanceProfile: str
    ActivityStreamPolicyStatus: str
    CertificateDetails: CertificateDetails
    DBSystemId: str
    MasterUserSecret: MasterUserSecret
    ReadReplicaSourceDBClusterIdentifier: str
    PercentProgress: str
    MultiTenant: bool
    DedicatedLogVolume: bool
    IsStorageConfigUpgradeAvailable: bool
    EngineLifecycleSupport: str
    AdditionalStorageVolumes: list[AdditionalStorageVolumeOutput]
    StorageVolumeStatus: str
    StorageOperationStatus: str
    StorageOperationPercentProgress: int
    DBCapacityReservationIdentifier: str
    VPCNetworkingEnabled: bool

class DBInstanceAutomatedBackupsReplication(TypedDict, total=False):
    DBInstanceAutomatedBackupsArn: str

class DBInstanceRole(TypedDict, total=False):
    RoleArn: str
    FeatureName: str
    Status: str

class DBInstanceStatusInfo(TypedDict, total=False):
    StatusType: str
    Normal: bool
    Status: str
    Message: str

class DBParameterGroup(TypedDict, total=False):
    DBParameterGroupName: str
    DBParameterGroupFamily: str
    Description: str
    DBParameterGroupArn: str

class DBParameterGroupStatus(TypedDict, total=False):
    DBParameterGroupName: str
    ParameterApplyStatus: str

class DBProxy(TypedDict, total=False):
    DBProxyName: str
    DBProxyArn: str
    Status: str
    EngineFamily: str
    VpcId: str
    VpcSecurityGroupIds: list[str]
    VpcSubnetIds: list[str]
    DefaultAuthScheme: str
    Auth: list[UserAuthConfigInfo]
    RoleArn: str
    Endpoint: str
    RequireTLS: bool
    IdleClientTimeout: int
    DebugLogging: bool
    CreatedDate: str
    UpdatedDate: str
    EndpointNetworkType: str
    TargetConnectionNetworkType: str

class DBProxyEndpoint(TypedDict, total=False):
    DBProxyEndpointName: str
    DBProxyEndpointArn: str
    DBProxyName: str
    Status: str
    VpcId: str
    VpcSecurityGroupIds: list[str]
    VpcSubnetIds: list[str]
    Endpoint: str
    CreatedDate: str
    TargetRole: str
    IsDefault: bool
    EndpointNetworkType: str

class DBSecurityGroupMembership(TypedDict, total=False):
    DBSecurityGroupName: str
    Status: str

class DBSnapshot(TypedDict, total=False):
    DBSnapshotIdentifier: str
    DBInstanceIdentifier: str
    SnapshotCreateTime: str
    Engine: str
    AllocatedStorage: int
    Status: str
    Port: int
    AvailabilityZone: str
    VpcId: str
    InstanceCreateTime: str
    MasterUsername: str
    EngineVersion: str
    LicenseModel: str
    SnapshotType: str
    Iops: int
    StorageThroughput: int
    OptionGroupName: str
    PercentProgress: int
    SourceRegion: str
    SourceDBSnapshotIdentifier: str
    StorageType: str
    TdeCredentialArn: str
    Encrypted: bool
    StorageEncryptionType: str
    BackupRetentionPeriod: int
    PreferredBackupWindow: str
    KmsKeyId: str
    DBSnapshotArn: str
    Timezone: str
    IAMDatabaseAuthenticationEnabled: bool
    ProcessorFeatures: list[ProcessorFeature]
    DbiResourceId: str
    TagList: list[Tag]
    SnapshotTarget: str
    OriginalSnapshotCreateTime: str
    SnapshotDatabaseTime: str
    DBSystemId: str
    MultiTenant: bool
    DedicatedLogVolume: bool
    AdditionalStorageVolumes: list[AdditionalStorageVolume]
    SnapshotAvailabilityZone: str
    FullSnapshotSizeInBytes: int

class DBSubnetGroup(TypedDict, total=False):
    DBSubnetGroupName: str
    DBSubnetGroupDescription: str
    VpcId: str
    SubnetGroupStatus: str
    Subnets: list[Subnet]
    DBSubnetGroupArn: str
    SupportedNetworkTypes: list[str]

class DomainMembership(TypedDict, total=False):
    Domain: str
    Status: str
    FQDN: str
    IAMRoleName: str
    OU: str
    AuthSecretArn: str
    DnsIps: list[str]

class EncryptionDetails(TypedDict, total=False):
    encryptionType: str
    kmsKeyArn: str
    encryptionStatus: str

class Endpoint(TypedDict, total=False):
    Address: str
    Port: int
    HostedZoneId: str

class EphemeralDetails(TypedDict, total=False):
    clusterWillBeDeletedAt: str

class EventSubscription(TypedDict, total=False):
    CustomerAwsId: str
    CustSubscriptionId: str
    SnsTopicArn: str
    Status: str
    SubscriptionCreationTime: str
    SourceType: str
    SourceIdsList: list[str]
    EventCategoriesList: list[str]
    Enabled: bool
    EventSubscriptionArn: str

class FailoverState(TypedDict, total=False):
    Status: str
    FromDbClusterArn: str
    ToDbClusterArn: str
    IsDataLossAllowed: bool

class GetClusterOutput(TypedDict, total=False):
    identifier: str
    arn: str
    status: str
    creationTime: str
    deletionProtectionEnabled: bool
    deletionTime: str
    multiRegionProperties: MultiRegionProperties
    tags: dict[str, str]
    encryptionDetails: EncryptionDetails
    endpoint: str
    recoveryDetails: RecoveryDetails
    source: ClusterSourceDetails
    creationProgressPercent: int
    statusReason: ClusterStatusReason
    metricGroups: list[MetricGroupResponse]
    versions: list[VersionEntryResponse]
    ephemeral: EphemeralDetails
    earlyAccess: list[str]

class GlobalCluster(TypedDict, total=False):
    GlobalClusterIdentifier: str
    GlobalClusterResourceId: str
    GlobalClusterArn: str
    Status: str
    Engine: str
    EngineVersion: str
    EngineLifecycleSupport: str
    DatabaseName: str
    StorageEncrypted: bool
    StorageEncryptionType: str
    DeletionProtection: bool
    GlobalClusterMembers: list[GlobalClusterMember]
    Endpoint: str
    FailoverState: FailoverState
    TagList: list[Tag]

class GlobalClusterMember(TypedDict, total=False):
    DBClusterArn: str
    Readers: list[str]
    IsWriter: bool
    GlobalWriteForwardingStatus: str
    SynchronizationStatus: str

class LimitlessDatabase(TypedDict, total=False):
    Status: str
    MinRequiredACU: float

class MasterUserSecret(TypedDict, total=False):
    SecretArn: str
    SecretStatus: str
    KmsKeyId: str

class MetricDimension(TypedDict, total=False):
    Name: str
    Value: str

class MetricGroupResponse(TypedDict, total=False):
    metricGroup: str

class MultiRegionProperties(TypedDict, total=False):
    witnessRegion: str
    clusters: list[str]
    multiRegionEnabled: bool

class NotScaledReason(TypedDict, total=False):
    Code: str
    MaxCapacity: int
    MinCapacity: int
    CurrentCapacity: int

class Option(TypedDict, total=False):
    OptionName: str
    OptionDescription: str
    Persistent: bool
    Permanent: bool
    Port: int
    OptionVersion: str
    OptionSettings: list[OptionSetting]
    DBSecurityGroupMemberships: list[DBSecurityGroupMembership]
    VpcSecurityGroupMemberships: list[VpcSecurityGroupMembership]

class OptionGroup(TypedDict, total=False):
    OptionGroupName: str
    OptionGroupDescription: str
    EngineName: str
    MajorEngineVersion: str
    Options: list[Option]
    AllowsVpcAndNonVpcInstanceMemberships: bool
    VpcId: str
    OptionGroupArn: str
    SourceOptionGroup: str
    SourceAccountId: str
    CopyTimestamp: str
    SourceRegion: str

class OptionGroupMembership(TypedDict, total=False):
    OptionGroupName: str
    Status: str

class OptionSetting(TypedDict, total=False):
    Name: str
    Value: str
    DefaultValue: str
    Description: str
    ApplyType: str
    DataType: str
    AllowedValues: str
    IsModifiable: bool
    IsCollection: bool

class Outpost(TypedDict, total=False):
    Arn: str

class PendingCloudwatchLogsExports(TypedDict, total=False):
    LogTypesToEnable: list[str]
    LogTypesToDisable: list[str]

class PendingModifiedValues(TypedDict, total=False):
    DBInstanceClass: str
    AllocatedStorage: int
    MasterUserPassword: str
    Port: int
    BackupRetentionPeriod: int
    MultiAZ: bool
    EngineVersion: str
    LicenseModel: str
    Iops: int
    StorageThroughput: int
    DBInstanceIdentifier: str
    StorageType: str
    CACertificateIdentifier: str
    DBSubnetGroupName: str
    PendingCloudwatchLogsExports: PendingCloudwatchLogsExports
    ProcessorFeatures: list[ProcessorFeature]
    AutomationMode: str
    ResumeFullAutomationModeTime: str
    MultiTenant: bool
    IAMDatabaseAuthenticationEnabled: bool
    DedicatedLogVolume: bool
    Engine: str
    AdditionalStorageVolumes: list[AdditionalStorageVolume]
    DBCapacityReservationIdentifier: str

class PointInTimeSourceDetails(TypedDict, total=False):
    sourceClusterArn: str

class PredefinedMetricSpecification(TypedDict, total=False):
    PredefinedMetricType: str
    ResourceLabel: str

class PredictiveScalingCustomizedMetricSpecification(TypedDict, total=False):
    MetricDataQueries: list[PredictiveScalingMetricDataQuery]

class PredictiveScalingMetric(TypedDict, total=False):
    Dimensions: list[PredictiveScalingMetricDimension]
    MetricName: str
    Namespace: str

class PredictiveScalingMetricDataQuery(TypedDict, total=False):
    Id: str
    Expression: str
    MetricStat: PredictiveScalingMetricStat
    Label: str
    ReturnData: bool

class PredictiveScalingMetricDimension(TypedDict, total=False):
    Name: str
    Value: str

class PredictiveScalingMetricSpecification(TypedDict, total=False):
    TargetValue: float
    PredefinedMetricPairSpecification: PredictiveScalingPredefinedMetricPairSpecification
    PredefinedScalingMetricSpecification: PredictiveScalingPredefinedScalingMetricSpecification
    PredefinedLoadMetricSpecification: PredictiveScalingPredefinedLoadMetricSpecification
    CustomizedScalingMetricSpecification: PredictiveScalingCustomizedMetricSpecification
    CustomizedLoadMetricSpecification: PredictiveScalingCustomizedMetricSpecification
    CustomizedCapacityMetricSpecification: PredictiveScalingCustomizedMetricSpecification

class PredictiveScalingMetricStat(TypedDict, total=False):
    Metric: PredictiveScalingMetric
    Stat: str
    Unit: str

class PredictiveScalingPolicyConfiguration(TypedDict, total=False):
    MetricSpecifications: list[PredictiveScalingMetricSpecification]
    Mode: str
    SchedulingBufferTime: int
    MaxCapacityBreachBehavior: str
    MaxCapacityBuffer: int

class PredictiveScalingPredefinedLoadMetricSpecification(TypedDict, total=False):
    PredefinedMetricType: str
    ResourceLabel: str

class PredictiveScalingPredefinedMetricPairSpecification(TypedDict, total=False):
    PredefinedMetricType: str
    ResourceLabel: str

class PredictiveScalingPredefinedScalingMetricSpecification(TypedDict, total=False):
    PredefinedMetricType: str
    ResourceLabel: str

class PrimaryEndpoint(TypedDict, total=False):
    Address: str
    HostedZoneId: str

class ProcessorFeature(TypedDict, total=False):
    Name: str
    Value: str

class RdsCustomClusterConfiguration(TypedDict, total=False):
    InterconnectSubnetId: str
    TransitGatewayMulticastDomainId: str
    ReplicaMode: str

class RecoveryDetails(TypedDict, total=False):
    earliestRecoverableTime: str
    recoveryPeriodInDays: int
    recoverableUntil: str

class RestoreWindow(TypedDict, total=False):
    EarliestTime: str
    LatestTime: str

class ScalableTarget(TypedDict, total=False):
    ServiceNamespace: str
    ResourceId: str
    ScalableDimension: str
    MinCapacity: int
    MaxCapacity: int
    PredictedCapacity: int
    RoleARN: str
    CreationTime: str
    SuspendedState: SuspendedState
    ScalableTargetARN: str

class ScalingActivity(TypedDict, total=False):
    ActivityId: str
    ServiceNamespace: str
    ResourceId: str
    ScalableDimension: str
    Description: str
    Cause: str
    StartTime: str
    EndTime: str
    StatusCode: str
    StatusMessage: str
    Details: str
    NotScaledReasons: list[NotScaledReason]

class ScalingConfigurationInfo(TypedDict, total=False):
    MinCapacity: int
    MaxCapacity: int
    AutoPause: bool
    SecondsUntilAutoPause: int
    TimeoutAction: str
    SecondsBeforeTimeout: int

class ScalingPolicy(TypedDict, total=False):
    PolicyARN: str
    PolicyName: str
    ServiceNamespace: str
    ResourceId: str
    ScalableDimension: str
    PolicyType: str
    StepScalingPolicyConfiguration: StepScalingPolicyConfiguration
    TargetTrackingScalingPolicyConfiguration: TargetTrackingScalingPolicyConfiguration
    PredictiveScalingPolicyConfiguration: PredictiveScalingPolicyConfiguration
    Alarms: list[Alarm]
    CreationTime: str

class ServerlessV2ScalingConfigurationInfo(TypedDict, total=False):
    MinCapacity: float
    MaxCapacity: float
    SecondsUntilAutoPause: int

class StepAdjustment(TypedDict, total=False):
    MetricIntervalLowerBound: float
    MetricIntervalUpperBound: float
    ScalingAdjustment: int

class StepScalingPolicyConfiguration(TypedDict, total=False):
    AdjustmentType: str
    StepAdjustments: list[StepAdjustment]
    MinAdjustmentMagnitude: int
    Cooldown: int
    MetricAggregationType: str

class Subnet(TypedDict, total=False):
    SubnetIdentifier: str
    SubnetAvailabilityZone: AvailabilityZone
    SubnetOutpost: Outpost
    SubnetStatus: str

class SuspendedState(TypedDict, total=False):
    DynamicScalingInSuspended: bool
    DynamicScalingOutSuspended: bool
    ScheduledScalingSuspended: bool

class SwitchoverDetail(TypedDict, total=False):
    SourceMember: str
    TargetMember: str
    Status: str

class Tag(TypedDict, total=False):
    Key: str
    Value: str

class TargetTrackingMetric(TypedDict, total=False):
    Dimensions: list[TargetTrackingMetricDimension]
    MetricName: str
    Namespace: str

class TargetTrackingMetricDataQuery(TypedDict, total=False):
    Expression: str
    Id: str
    Label: str
    MetricStat: TargetTrackingMetricStat
    ReturnData: bool

class TargetTrackingMetricDimension(TypedDict, total=False):
    Name: str
    Value: str

class TargetTrackingMetricStat(TypedDict, total=False):
    Metric: TargetTrackingMetric
    Stat: str
    Unit: str

class TargetTrackingScalingPolicyConfiguration(TypedDict, total=False):
    TargetValue: float
    PredefinedMetricSpecification: PredefinedMetricSpecification
    CustomizedMetricSpecification: CustomizedMetricSpecification
    ScaleOutCooldown: int
    ScaleInCooldown: int
    DisableScaleIn: bool

class UserAuthConfigInfo(TypedDict, total=False):
    Description: str
    UserName: str
    AuthScheme: str
    SecretArn: str
    IAMAuth: str
    ClientPasswordAuthType: str

class VersionEntryResponse(TypedDict, total=False):
    version: str
    action: str
    status: str
    statusReason: str

class VpcSecurityGroupMembership(TypedDict, total=False):
    VpcSecurityGroupId: str
    Status: str

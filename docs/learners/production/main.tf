# Aurora PostgreSQL for production. "Before production" in the manual explains each choice.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.46" }
  }
}

variable "name" {
  default = "shop"
}

variable "allow_deletion" {
  description = "Set this, and apply, before you destroy the cluster."
  default     = false
}

data "aws_caller_identity" "current" {}

# Without the filter, this also lists the Local Zones that the account has opted in to.
data "aws_availability_zones" "all" {
  filter {
    name   = "zone-type"
    values = ["availability-zone"]
  }
}

# The network: private subnets in three zones. Give your application the security group `app`.

resource "aws_vpc" "main" {
  cidr_block = "10.40.0.0/16"
}

resource "aws_subnet" "database" {
  count             = 3
  vpc_id            = aws_vpc.main.id
  availability_zone = data.aws_availability_zones.all.names[count.index]
  cidr_block        = cidrsubnet(aws_vpc.main.cidr_block, 8, count.index)

  lifecycle {
    # Otherwise, a change in the list of zones would replace the subnets and both instances.
    ignore_changes = [availability_zone]
  }
}

resource "aws_db_subnet_group" "main" {
  name       = var.name
  subnet_ids = aws_subnet.database[*].id
}

resource "aws_security_group" "app" {
  name   = "${var.name}-app"
  vpc_id = aws_vpc.main.id
}

resource "aws_security_group" "database" {
  name   = "${var.name}-database"
  vpc_id = aws_vpc.main.id

  ingress {
    protocol        = "tcp"
    from_port       = 5432
    to_port         = 5432
    security_groups = [aws_security_group.app.id]
  }
}

resource "aws_vpc_security_group_egress_rule" "app_to_database" {
  security_group_id            = aws_security_group.app.id
  referenced_security_group_id = aws_security_group.database.id
  ip_protocol                  = "tcp"
  from_port                    = 5432
  to_port                      = 5432
}

# The cluster: a writer, and a reader of the same size in another zone.

resource "aws_kms_key" "main" {
  description         = "Encrypts the cluster ${var.name} and its snapshots"
  enable_key_rotation = true

  lifecycle {
    # Never remove this. No snapshot can be restored without the key, and that includes the final one.
    prevent_destroy = true
  }
}

resource "aws_rds_cluster_parameter_group" "main" {
  name   = var.name
  family = "aurora-postgresql17"

  parameter {
    name  = "idle_in_transaction_session_timeout"
    value = "300000"
  }

  parameter {
    name  = "log_min_duration_statement"
    value = "1000"
  }
}

resource "aws_cloudwatch_log_group" "postgresql" {
  name              = "/aws/rds/cluster/${var.name}/postgresql"
  retention_in_days = 30
}

resource "aws_rds_cluster" "main" {
  cluster_identifier              = var.name
  engine                          = "aurora-postgresql"
  engine_version                  = "17.10"
  database_name                   = "app"
  master_username                 = "postgres"
  manage_master_user_password     = true # rules out a global database and blue/green deployments
  db_subnet_group_name            = aws_db_subnet_group.main.name
  vpc_security_group_ids          = [aws_security_group.database.id]
  db_cluster_parameter_group_name = aws_rds_cluster_parameter_group.main.name
  storage_encrypted               = true
  kms_key_id                      = aws_kms_key.main.arn
  backup_retention_period         = 14
  preferred_backup_window         = "08:00-08:30" # all windows are in UTC: choose your quiet hours
  preferred_maintenance_window    = "sun:09:00-sun:09:30"
  copy_tags_to_snapshot           = true
  deletion_protection             = !var.allow_deletion
  final_snapshot_identifier       = "${var.name}-final"
  enabled_cloudwatch_logs_exports = ["postgresql"]

  depends_on = [aws_cloudwatch_log_group.postgresql]

  lifecycle {
    # A destroy deletes the instances before deletion protection stops it. Only this stops the whole plan.
    prevent_destroy = true
    ignore_changes  = [engine_version]
  }
}

resource "aws_rds_cluster_instance" "main" {
  count                        = 2
  identifier                   = "${var.name}-${count.index + 1}"
  cluster_identifier           = aws_rds_cluster.main.id
  engine                       = aws_rds_cluster.main.engine
  instance_class               = "db.r8g.large"
  availability_zone            = aws_subnet.database[count.index].availability_zone
  publicly_accessible          = false
  performance_insights_enabled = true

  # Each instance has its own window, too. With different ones, they aren't patched at the same time.
  preferred_maintenance_window = ["sun:10:00-sun:10:30", "sun:11:00-sun:11:30"][count.index]
}

# Alarms and events. Connect your paging service to the topic; the queue keeps a copy of each message.

resource "aws_sns_topic" "on_call" {
  name = "${var.name}-on-call"
}

resource "aws_sns_topic_policy" "on_call" {
  arn = aws_sns_topic.on_call.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = ["cloudwatch.amazonaws.com", "events.rds.amazonaws.com"] }
      Action    = "sns:Publish"
      Resource  = aws_sns_topic.on_call.arn
      Condition = { StringEquals = { "aws:SourceAccount" = data.aws_caller_identity.current.account_id } }
    }]
  })
}

resource "aws_sqs_queue" "on_call" {
  name = "${var.name}-on-call"
}

resource "aws_sqs_queue_policy" "on_call" {
  queue_url = aws_sqs_queue.on_call.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "sns.amazonaws.com" }
      Action    = "sqs:SendMessage"
      Resource  = aws_sqs_queue.on_call.arn
      Condition = { ArnEquals = { "aws:SourceArn" = aws_sns_topic.on_call.arn } }
    }]
  })
}

resource "aws_sns_topic_subscription" "queue" {
  topic_arn = aws_sns_topic.on_call.arn
  protocol  = "sqs"
  endpoint  = aws_sqs_queue.on_call.arn
}

resource "aws_db_event_subscription" "cluster" {
  name             = var.name
  sns_topic        = aws_sns_topic_policy.on_call.arn
  source_type      = "db-cluster"
  source_ids       = [aws_rds_cluster.main.id]
  event_categories = ["failover", "failure"]
}

locals {
  # For db.r8g.large, which has 16 GiB of memory.
  alarms = {
    CPUUtilization            = { above = true, threshold = 90 }
    DatabaseConnections       = { above = true, threshold = 1500 }
    FreeableMemory            = { above = false, threshold = 1e9 }
    FreeLocalStorage          = { above = false, threshold = 5e9 }
    MaximumUsedTransactionIDs = { above = true, threshold = 1e9 }
    OldestReplicationSlotLag  = { above = true, threshold = 5e9 }
  }
}

# These follow the writer's role, so they stay right after a failover.
resource "aws_cloudwatch_metric_alarm" "writer" {
  for_each            = local.alarms
  alarm_name          = "${var.name}-${each.key}"
  namespace           = "AWS/RDS"
  metric_name         = each.key
  dimensions          = { DBClusterIdentifier = aws_rds_cluster.main.id, Role = "WRITER" }
  statistic           = "Average"
  period              = 60
  evaluation_periods  = 5
  comparison_operator = each.value.above ? "GreaterThanThreshold" : "LessThanThreshold"
  threshold           = each.value.threshold
  alarm_actions       = [aws_sns_topic.on_call.arn]
}

# A dead instance reports nothing, so here, missing data is an alarm.
resource "aws_cloudwatch_metric_alarm" "down" {
  for_each            = toset(["WRITER", "READER"])
  alarm_name          = "${var.name}-${lower(each.key)}-down"
  namespace           = "AWS/RDS"
  metric_name         = "EngineUptime"
  dimensions          = { DBClusterIdentifier = aws_rds_cluster.main.id, Role = each.key }
  statistic           = "Maximum"
  period              = 60
  evaluation_periods  = 3
  comparison_operator = "LessThanOrEqualToThreshold"
  threshold           = 0
  treat_missing_data  = "breaching"
  alarm_actions       = [aws_sns_topic.on_call.arn]

  depends_on = [aws_rds_cluster_instance.main]
}

output "endpoint" {
  value = aws_rds_cluster.main.endpoint
}

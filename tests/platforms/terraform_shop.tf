# A shop's database with what it usually depends on. `test_terraform.py` applies it to a local region.

provider "aws" {
  skip_metadata_api_check = true
}

variable "engine_version" {
  type = string
}

variable "password" {
  type      = string
  sensitive = true
}

data "aws_availability_zones" "here" {}

resource "aws_vpc" "shop" {
  cidr_block = "10.7.0.0/16"
}

resource "aws_subnet" "database" {
  count             = 2
  vpc_id            = aws_vpc.shop.id
  cidr_block        = cidrsubnet(aws_vpc.shop.cidr_block, 8, count.index)
  availability_zone = data.aws_availability_zones.here.names[count.index]
}

resource "aws_db_subnet_group" "shop" {
  name       = "shop"
  subnet_ids = aws_subnet.database[*].id
}

resource "aws_security_group" "database" {
  name   = "shop-database"
  vpc_id = aws_vpc.shop.id
}

resource "aws_vpc_security_group_ingress_rule" "from_vpc" {
  security_group_id = aws_security_group.database.id
  cidr_ipv4         = aws_vpc.shop.cidr_block
  ip_protocol       = "tcp"
  from_port         = aws_rds_cluster.shop.port
  to_port           = aws_rds_cluster.shop.port
}

resource "aws_kms_key" "shop" {
  deletion_window_in_days = 7
}

resource "aws_iam_role" "monitoring" {
  name = "shop-monitoring"
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = "monitoring.rds.amazonaws.com" }
    }]
  })
}

resource "aws_iam_role_policy_attachment" "monitoring" {
  role       = aws_iam_role.monitoring.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"
}

resource "aws_rds_cluster_parameter_group" "shop" {
  name   = "shop"
  family = "aurora-postgresql17"

  parameter {
    name  = "log_min_duration_statement"
    value = "2500"
  }
}

resource "aws_rds_cluster" "shop" {
  cluster_identifier              = "shop"
  engine                          = "aurora-postgresql"
  engine_version                  = var.engine_version
  master_username                 = "teacher"
  master_password                 = var.password
  db_subnet_group_name            = aws_db_subnet_group.shop.name
  vpc_security_group_ids          = [aws_security_group.database.id]
  db_cluster_parameter_group_name = aws_rds_cluster_parameter_group.shop.name
  storage_encrypted               = true
  kms_key_id                      = aws_kms_key.shop.arn
  apply_immediately               = true
  skip_final_snapshot             = true
}

resource "aws_rds_cluster_instance" "shop" {
  count               = 2
  identifier          = "shop-${count.index + 1}"
  cluster_identifier  = aws_rds_cluster.shop.id
  engine              = aws_rds_cluster.shop.engine
  engine_version      = aws_rds_cluster.shop.engine_version
  instance_class      = "db.r6g.large"
  monitoring_interval = 60
  monitoring_role_arn = aws_iam_role.monitoring.arn
}

resource "aws_dsql_cluster" "carts" {
  deletion_protection_enabled = false
}

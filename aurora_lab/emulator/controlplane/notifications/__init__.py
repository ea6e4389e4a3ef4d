"""Event notifications: RDS event subscriptions, SNS topics, SQS queues and EventBridge rules."""

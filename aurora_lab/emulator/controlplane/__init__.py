"""The control plane: the AWS API, the stored resources and their controllers."""

"""Infrastructure as code: finds Terraform or OpenTofu, and reads its plans."""

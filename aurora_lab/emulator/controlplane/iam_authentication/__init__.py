"""IAM database authentication: tokens instead of passwords (UG `UsingWithRDS.IAMDBAuth`)."""

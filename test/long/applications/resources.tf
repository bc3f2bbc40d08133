variable "tags" {
  type    = map(string)
  default = { team = "blue", stage = "test", "cost center" = "7" }
}

data "aws_caller_identity" "me" {}

output "account" { value = data.aws_caller_identity.me.account_id }

resource "aws_s3_bucket" "site" {
  bucket        = "site"
  tags          = var.tags
  force_destroy = true
}

resource "aws_s3_bucket_versioning" "site" {
  bucket                = aws_s3_bucket.site.id
  expected_bucket_owner = data.aws_caller_identity.me.account_id
  versioning_configuration { status = "Enabled" }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  rule {
    blocked_encryption_types = ["SSE-C"]
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  rule {
    id     = "temporary"
    status = "Enabled"
    filter { prefix = "tmp/" }
    expiration { days = 7 }
  }
}

resource "aws_s3_bucket_cors_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  cors_rule {
    allowed_methods = ["GET"]
    allowed_origins = ["*"]
  }
}

resource "aws_s3_bucket_website_configuration" "site" {
  bucket = aws_s3_bucket.site.id
  index_document { suffix = "index.html" }
}

resource "aws_s3_bucket_public_access_block" "site" {
  bucket            = aws_s3_bucket.site.id
  block_public_acls = true
}

resource "aws_s3_object" "index" {
  bucket             = aws_s3_bucket_versioning.site.bucket
  key                = "index.html"
  content            = var.tags.team
  checksum_algorithm = "SHA256"
  tags               = var.tags
}

resource "aws_iam_user" "reader" {
  name = "reader"
  tags = var.tags
}

resource "aws_iam_access_key" "reader" { user = aws_iam_user.reader.name }

locals {
  read = { Effect = "Allow", Action = "s3:GetObject", Resource = "${aws_s3_bucket.site.arn}/*" }
  user = { Principal = { AWS = aws_iam_user.reader.arn } }
}

resource "aws_s3_bucket_policy" "site" {
  bucket = aws_s3_bucket.site.id
  policy = jsonencode({ Version = "2012-10-17", Statement = [merge(local.read, local.user)] })
}

resource "aws_iam_policy" "read" {
  name   = "read"
  policy = jsonencode({ Version = "2012-10-17", Statement = [local.read] })
}

resource "aws_iam_role" "deploy" {
  name = "deploy"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [merge({ Effect = "Allow", Action = "sts:AssumeRole" }, local.user)]
  })
}

resource "aws_iam_role_policy_attachment" "deploy" {
  role       = aws_iam_role.deploy.name
  policy_arn = aws_iam_policy.read.arn
}

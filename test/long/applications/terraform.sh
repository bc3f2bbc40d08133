make_bucket state
cp "$HERE/resources.tf" .
export TF_CLI_ARGS=-no-color
tofu init
tofu apply -auto-approve
tofu plan -detailed-exitcode

# Once it knows the account, the provider calls S3 Control at ACCOUNT.HOST. A private /etc/hosts replaces the wildcard record.
echo "127.0.0.1 localhost $(tofu output -raw account).localhost" > hosts
sed -i '/skip_requesting_account_id\|skip_credentials_validation/d; /s3control/s/127.0.0.1/localhost/' pileus.tf
with_hosts() { unshare --mount sh -c 'mount --bind hosts /etc/hosts && exec "$@"' - "$@"; }
export TF_VAR_tags='{team = "red", added = "yes"}'
with_hosts tofu apply -auto-approve
with_hosts tofu plan -detailed-exitcode
with_hosts tofu destroy -auto-approve
prints NoSuchBucket curl -sS "$AWS_ENDPOINT_URL/site"

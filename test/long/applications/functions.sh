# Shared by the application tests.

# Files whose names clients encode in different ways, and one large enough for a multipart upload.
make_tree() {
  mkdir -p "$1/deep"
  for name in 'a b' 'a+b' 'a%20b' 'deep/ü & =.txt'; do echo "$name" > "$1/$name"; done
  head -c 60000000 /dev/urandom > "$1/large"
}

make_bucket() { s5cmd --endpoint-url "$AWS_ENDPOINT_URL" mb "s3://$1"; }

# prints TEXT COMMAND...: the command's output contains TEXT, whatever its exit status.
prints() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; }

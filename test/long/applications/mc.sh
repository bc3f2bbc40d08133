timeout 60 mc ready pileus
make_tree source
mc mirror --quiet source pileus/media/first
mc cp --quiet --recursive pileus/media/first/ pileus/media/second/
mc mirror --quiet pileus/media/second copy
diff -r source copy

link=$(mc share download pileus/media/first/a+b | sed -n 's/^Share: //p')
curl -fsS "$link" | cmp - source/a+b
for access in public upload download; do mc anonymous set $access pileus/media; done
curl -fsS "$AWS_ENDPOINT_URL/media/first/a%20b" | cmp - 'source/a b'
mc anonymous set none pileus/media
prints AccessDenied curl -sS "$AWS_ENDPOINT_URL/media/first/a%20b"

mc tag set pileus/media 'team=blue&empty='
prints blue mc tag list pileus/media
mc encrypt set sse-s3 pileus/media
mc ilm rule add --prefix tmp/ --expire-days 7 pileus/media
mc ilm rule add --noncurrent-expire-days 3 --expire-delete-marker pileus/media
mc ilm rule export pileus/media > rules.json
mc ilm rule import pileus/media < rules.json
prints tmp/ mc ilm rule ls pileus/media

mc version enable pileus/media
mc rm pileus/media/first/a+b
mc undo pileus/media/first/a+b
mc cat pileus/media/first/a+b | cmp - source/a+b

mc mb --with-lock pileus/locked
mc retention set --default governance 1d pileus/locked
echo record | mc pipe pileus/locked/record
prints GOVERNANCE mc retention info pileus/locked/record

prints 'Buckets' mc admin info pileus
prints 'is not implemented' mc admin config get pileus region
prints 'not supported' timeout 60 mc watch pileus/media
mc rb --force pileus/media

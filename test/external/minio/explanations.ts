/** Each kind of difference from MinIO, and the words of its line in docs/operator/migrate.md. */

/** A difference reads `SAMPLE: FACT: MINIO'S -> OURS`. */
export const explanations: readonly (readonly [RegExp, string])[] = [
  [/: header vary: Origin, Accept-Encoding -> Origin$/, '`Accept-Encoding` in `Vary`'],
  [/^head what the form stored: header content-type/, 'stores the type of its file part'],
  [/: body \/Error\/(?!Code)|: header x-minio-error-/, 'The message and the details of an error'],
  [/XAmzContentChecksumMismatch -> BadDigest/, '`XAmzContentChecksumMismatch`'],
  [/: body .*\/(Owner|Initiator|Grantee)\//, 'The owner in listings and ACLs'],
  [
    /: (body .*\/Checksum\w+|header x-amz-checksum-\S+): (absent|) ->/,
    'An upload without a checksum',
  ],
  [/: spelling x-amz-/, '`X-Amz-Request-Id`'],
  [
    /: header (server|strict-transport-security|x-xss-protection|x-ratelimit-\w+|accept-ranges): .* -> absent/,
    '`Strict-Transport-Security`',
  ],
  [
    /: header (allow|content-range|x-amz-(access-point-alias|bucket-region|transition-\S+)): absent/,
    'Headers that only Amazon sends',
  ],
  [
    /^(head a missing|get acl|get the delete marker).*: header (content-type|last-modified)/,
    'Headers that only Amazon sends',
  ],
  [
    /^(get if |put if |complete |copy).*: header (etag|last-modified|expires|cache-control): .* -> absent/,
    "The object's headers in a 412",
  ],
  [/^head with tags: header expires: absent/, '`Expires` in a copy'],
  [
    /^get from a page: header (access-control-|vary)|^preflight: status: 204 -> 200/,
    'A CORS preflight',
  ],
  [/: body \S+\/(MaxUploads|MaxParts): 10000 -> 1000$/, 'A page of uploads or parts'],
  [
    /: body \S+\/(Next\w*Marker|DeleteMarker\/(ETag|Size|StorageClass)):/,
    'Markers and empty elements',
  ],
  [/Key: dir\/%C3%BC\+/, 'A space with `encoding-type=url`'],
  [/: body \/[gG]etObjectAttributesResponse/, '`getObjectAttributesResponse`'],
  [/^put a name with two slashes: status: 400 -> 200/, 'Keys with `//`'],
  [/^create it again: status: 409 -> 200/, 'Creating a bucket that you own'],
  [/^get bytes 5-2: status: 416 -> 200/, 'A range that ends before it starts'],
  [/^put with encryption: status: 501 -> 200/, 'Encryption without a KMS'],
  [/^no variable: start: 404 403 403 -> 403 403 403/, 'A new folder without a root user'],
  [/^a short password: start: refused/, 'A root password of fewer than 8 characters'],
  [/^a missing file of a password: start: .* -> refused/, 'names a missing file'],
];

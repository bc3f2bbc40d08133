/**
 * ETags of Swift large objects. S3 clients take an ETag without a dash for the MD5 of the data, so
 * these get a suffix, as in Swift's s3api. The suffix is not a part count.
 */
const ending = '-N';

export function manifestEtag(etag: string): string {
  return `${etag}${ending}`;
}

export function storedEtag(etag: string): string {
  return etag.endsWith(ending) ? etag.slice(0, -ending.length) : etag;
}

export function listedEtag({ etag, sloEtag }: { etag: string; sloEtag?: string }): string {
  return sloEtag === undefined ? etag : manifestEtag(sloEtag);
}

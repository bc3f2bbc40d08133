/**
 * The target of PostObject, whose caller, key and headers are in the form.
 *
 * 1. Read the fields before the file, verify the policy's signature, and check its conditions.
 * 2. Treat the fields as the headers of a PUT, and authorize that.
 */
import { type Container, encodeTags } from '#objects';
import { objectTagsMax, parseTagSet } from '../config/tags.ts';
import { refuseMinioExtensions } from '../minio/extensions.ts';
import { checkPostPolicy, parsePostPolicy, withinLengths } from '../post/post-policy.ts';
import { readForm, type UploadForm } from '../post/read-form.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { checkedKey } from '../request/address.ts';
import type { S3Request } from '../request/request.ts';
import { authenticateForm } from '../sigv4/authenticate-form.ts';
import { xmlSchemas } from '../xml/documents.ts';
import { parseXml } from '../xml/parse.ts';
import type { Target } from './authorizer.ts';
import { onBucket } from './targets.ts';

export interface PostedForm {
  readonly container: Container;
  readonly fields: ReadonlyMap<string, string>;
  /** Reading fails if the file's length is outside the range of the form's policy. */
  readonly file: AsyncIterable<Buffer>;
}

export const onForm: Target<PostedForm> = async (authorizer) => {
  const { request: sent, services } = authorizer;
  const form = await readForm(sent);
  refuseMinioExtensions({ headers: form.fields }, sent.query, 'PostObject');
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is what the form says.
  const key = form.fields.get('key')?.replaceAll('${filename}', () => form.filename);
  if (key === undefined || key === '')
    throw new S3Failure('UserKeyMustBeSpecified', {
      message:
        "Bucket POST must contain a field named 'key'.  If it is specified, please check the order of the fields.",
    });
  const proof = await authenticateForm(form.fields, services.proving);
  sent.trace.caller = proof?.caller;
  sent.trace.object = key;
  if (proof !== undefined) services.keyUses.note(proof.caller, 's3', sent.nowMs);
  const policyText = form.fields.get('policy');
  const policy = policyText === undefined ? undefined : parsePostPolicy(policyText);
  const fields = new Map(form.fields).set('key', key);
  if (policy !== undefined)
    checkPostPolicy(policy, fields, { bucket: sent.bucket, nowMs: sent.nowMs });
  const head = { ...sent.head, headers: headersOf(form, sent) };
  const signer = { caller: proof?.caller, signature: proof?.signature };
  authorizer.amend({ key: checkedKey(key), head, ...signer }, fields);
  const container = await onBucket(authorizer);
  const file = withinLengths(form.file, policy?.lengths);
  return { container, fields: authorizer.viewOfFields(), file };
};

function headersOf(
  form: UploadForm,
  { head, followsMinio }: S3Request,
): ReadonlyMap<string, string> {
  const headers = new Map<string, string>();
  // The parser reports `text/plain` for a file without a type. A field takes precedence.
  if (followsMinio) headers.set('content-type', form.contentType);
  for (const name of ['host', 'referer', 'user-agent']) {
    const value = head.headers.get(name);
    if (value !== undefined) headers.set(name, value);
  }
  for (const [name, value] of form.fields) {
    const raw = Buffer.from(value, 'utf8').toString('latin1');
    if (name === 'acl') headers.set('x-amz-acl', raw);
    else if (name === 'tagging') headers.set('x-amz-tagging', tagsOfField(value));
    else if (name.startsWith('x-amz-') || formHeaders.has(name)) headers.set(name, raw);
  }
  return headers;
}

const formHeaders = new Set([
  ...['cache-control', 'content-type', 'content-disposition', 'content-encoding'],
  ...['content-language', 'content-md5', 'expires'],
]);

function tagsOfField(document: string): string {
  const root = parseXml(Buffer.from(document), xmlSchemas.tagging);
  return encodeTags(parseTagSet(root, objectTagsMax));
}

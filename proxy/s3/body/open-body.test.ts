import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { BodySource } from '#objects';
import type { S3Request } from '../request/request.ts';
import { requestOf } from '../testing/request-of.ts';
import { bodyBytesMax, openBody, verifyChecksums } from './open-body.ts';

const pieces = () => [Buffer.from('one'), Buffer.from('two')];
const sha256 = hash('sha256', 'onetwo', 'base64');
const length = { 'content-length': '6' };
const declaring = (of: string) => ({
  ...length,
  'x-amz-checksum-sha256': hash('sha256', of, 'base64'),
});
const signing = (of: string) =>
  ({ payload: { kind: 'sha256', hash: hash('sha256', of) } }) as const;

describe.each(['streamed', 'pooled'])('a %s body', (how) => {
  async function read(
    fields: Partial<S3Request>,
    headers: Record<string, string>,
    fallback?: 'sha256',
  ) {
    const chunks = pieces();
    const wire: BodySource = Readable.from(chunks);
    if (how === 'pooled') wire.nextChunk = async () => chunks.shift();
    const { body, checksums } = await openBody(requestOf({ ...fields, wire }, headers), fallback);
    expect(body.nextChunk !== undefined).toBe(how === 'pooled');
    if (body.nextChunk === undefined) expect(await text(body)).toBe('onetwo');
    else while ((await body.nextChunk(() => 3)) !== undefined);
    return checksums();
  }

  test('must match its signed hash and its declared checksum', async () => {
    expect(await read(signing('onetwo'), length)).toEqual({});
    expect(await read({}, declaring('onetwo'))).toEqual({ sha256 });
    expect(await read({}, length, 'sha256')).toEqual({ sha256 });
    await expect(read(signing('one'), length)).rejects.toMatchObject({
      s3Code: 'XAmzContentSHA256Mismatch',
    });
    await expect(read({}, declaring('one'))).rejects.toThrow(withCode('s3-bad-digest'));
  });

  test('stays so when it is decoded', async () => {
    const wire: BodySource = Readable.from([]);
    if (how === 'pooled') wire.nextChunk = async () => undefined;
    const payload = { kind: 'chunked', trailers: false } as const;
    const headers = { 'x-amz-decoded-content-length': '0' };
    const { body } = await openBody(requestOf({ wire, payload }, headers));
    expect(body.nextChunk !== undefined).toBe(how === 'pooled');
  });
});

test('a body that needs no check is passed on as it is', async () => {
  const request = requestOf({}, length);
  expect((await openBody(request)).body).toBe(request.wire);
});

test('the file of a form must match its declared checksum', async () => {
  const verify = async (headers: Record<string, string>) =>
    text((await verifyChecksums(requestOf({}, headers).head, Readable.from(pieces()))).body);
  expect([await verify({}), await verify(declaring('onetwo'))]).toEqual(['onetwo', 'onetwo']);
  await expect(verify(declaring('one'))).rejects.toThrow(withCode('s3-bad-digest'));
});

test('an upload declares a length within the limit, or is chunked', async () => {
  const lengthOf = (...request: Parameters<typeof requestOf>) =>
    openBody(requestOf(...request)).then(
      (opened) => opened.length,
      (error) => error.s3Code,
    );
  const over = { 'content-length': String(bodyBytesMax + 1) };
  expect(await lengthOf({}, { 'content-length': String(bodyBytesMax) })).toBe(bodyBytesMax);
  expect(await lengthOf({}, over)).toBe('EntityTooLarge');
  expect(await lengthOf({ followsMinio: true }, over)).toBe(bodyBytesMax + 1);
  expect(await lengthOf({}, { 'content-length': '1e3' })).toBe('InvalidArgument');
  expect(await lengthOf({}, { 'transfer-encoding': 'chunked' })).toBeUndefined();
  expect(await lengthOf()).toBe('MissingContentLength');
  expect([await lengthOf({ key: '' }), await lengthOf({}, {}, 'POST')]).toEqual([0, 0]);
});

test('Content-MD5 is the canonical base64 of 16 bytes', async () => {
  const open = (value: string) => openBody(requestOf({}, { ...length, 'content-md5': value }));
  const md5 = hash('md5', 'onetwo', 'base64');
  expect((await open(md5)).md5).toBe(hash('md5', 'onetwo'));
  for (const value of [sha256, md5.replace('==', '')])
    await expect(open(value)).rejects.toThrow(withCode('s3-invalid-digest'));
});

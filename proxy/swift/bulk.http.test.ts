/** Archive extraction, bulk deletion, and long operations on static large objects. */
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { md5, SwiftClient } from '../testing/swift-client.ts';

let client: SwiftClient;
beforeAll(async () => {
  client = await SwiftClient.open({ extractFailuresMax: 5 });
});
afterAll(() => client.close());

const json = { Accept: 'application/json' };

async function tar(
  files: Readonly<Record<string, string>>,
  pax?: Record<string, string>,
): Promise<Buffer> {
  const archive = pack();
  for (const [name, content] of Object.entries(files))
    archive.entry({ name, ...(pax === undefined ? {} : { pax }) }, content);
  archive.finalize();
  const chunks: Buffer[] = [];
  for await (const chunk of archive) chunks.push(Buffer.from(chunk as Uint8Array));
  return Buffer.concat(chunks);
}

async function extract(path: string, kind: string, body: Buffer, as = 'alice') {
  const answer = await client.request('PUT', `${path}?extract-archive=${kind}`, {
    as,
    headers: json,
    body,
  });
  return JSON.parse(answer.text);
}

describe('archives', () => {
  test('extraction stops at extractFilesMax', async () => {
    const limited = await SwiftClient.open({ extractFilesMax: 1 });
    const body = await tar({ a: 'a', b: 'b' });
    const answer = await limited.request('PUT', '/box?extract-archive=tar', {
      headers: json,
      body,
    });
    await limited.close();
    expect(JSON.parse(answer.text)).toMatchObject({
      'Response Status': '400 Bad Request',
      'Number Files Created': 1,
    });
  });

  test('plain and compressed, into one container or several', async () => {
    const path = await client.container();
    const plain = await tar({ './a/b.txt': 'b', 'c.txt': 'c' });
    expect(await extract(path, 'tar', plain)).toEqual({
      'Response Status': '201 Created',
      'Response Body': '',
      'Number Files Created': 2,
      Errors: [],
    });
    expect(await client.names(path)).toEqual(['a/b.txt', 'c.txt']);
    await extract(`${path}/below`, 'tar.gz', gzipSync(plain));
    expect((await client.request('GET', `${path}/below/a/b.txt`)).text).toBe('b');
    expect(await extract('', 'tar', await tar({ 'made/x': '1', top: 'ignored' }))).toMatchObject({
      'Number Files Created': 1,
    });
    expect((await client.request('GET', '/made/x')).text).toBe('1');
  });

  test('compressed by the bzip2 program', async () => {
    const path = await client.container();
    // `bzip2 -c` of an archive with the file `big`, which holds 100,000 times `z`.
    const body = Buffer.from(
      'QlpoOTFBWSZTWedCJT8AADHbgOiARABdAAACeKAeEAgIIABoJFCYmmgAAkqeo0Bk0D01NtT5sVZCRbmp' +
        'elnNIYP28cGiTEawRjFmbSOamOat8zu8RHasAgF+wCQINgMAEAri7kinChIc6ESn4A==',
      'base64',
    );
    expect(await extract(path, 'tar.bz2', body)).toMatchObject({ 'Number Files Created': 1 });
    expect((await client.request('GET', `${path}/big`)).bytes.length).toBe(100_000);
  });

  test('extended attributes become metadata', async () => {
    const path = await client.container();
    const pax = {
      'SCHILY.xattr.user.mime_type': 'text/css',
      'SCHILY.xattr.user.meta.Colour': 'röt',
    };
    await extract(path, 'tar', await tar({ f: 'x' }, pax));
    const { headers } = await client.request('HEAD', `${path}/f`);
    expect(headers.get('content-type')).toBe('text/css');
    expect(Buffer.from(headers.get('x-object-meta-colour') ?? '', 'latin1').toString()).toBe('röt');
  });

  test('an invalid or truncated archive is reported', async () => {
    const path = await client.container();
    const whole = gzipSync(await tar({ f: 'x'.repeat(50_000) }));
    for (const [kind, body] of [
      ['tar', Buffer.from('nonsense'.repeat(200))],
      ['tar.gz', Buffer.from('nonsense')],
      ['tar.gz', whole.subarray(0, whole.length / 2)],
      ['tar.bz2', Buffer.from('BZh9nonsense')],
      ['tar', Buffer.alloc(1024)],
    ] as const)
      expect(await extract(path, kind, body)).toMatchObject({
        'Response Status': '400 Bad Request',
      });
    expect(await client.status('PUT', `${path}?extract-archive=zip`, { body: '' })).toBe(400);
  });

  test('an unauthorized caller stores nothing, and too many failures stop the extraction', async () => {
    const path = await client.container();
    const many = Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`f${n}`, 'x']));
    const refused = await extract(path, 'tar', await tar(many), 'bob');
    expect(refused['Number Files Created']).toBe(0);
    expect(refused.Errors.length).toBeLessThanOrEqual(6);
    expect(await client.names(path)).toEqual([]);
  });
});

describe('bulk delete lists', () => {
  test('delete objects before containers, and report each result', async () => {
    const path = await client.container();
    await client.put(`${path}/ä b`, 'x');
    const body = [path, `${path}/%C3%A4%20b`, `${path}/none`, '%FF'].join('\n');
    const headers = { ...json, 'Content-Type': 'text/plain' };
    const answer = await client.request('POST', '?bulk-delete', { headers, body });
    expect(JSON.parse(answer.text)).toEqual({
      'Response Status': '400 Bad Request',
      'Response Body': '',
      'Number Deleted': 2,
      'Number Not Found': 1,
      Errors: [['%FF', '412 Precondition Failed']],
    });
    expect(await client.status('HEAD', path)).toBe(404);
  });

  test('are read with a byte order mark and in UTF-16, and refused with bare carriage returns', async () => {
    const path = await client.container();
    const headers = { ...json, 'Content-Type': 'text/plain' };
    const report = async (body: Buffer) => {
      for (const name of ['é', 'b']) await client.put(`${path}/${name}`, 'x');
      return JSON.parse((await client.request('POST', '?bulk-delete', { headers, body })).text);
    };
    for (const encoding of ['utf8', 'utf16le'] as const) {
      const list = Buffer.from(`\ufeff${path}/é\r\n${path}/b\r\n`, encoding);
      expect(await report(list)).toMatchObject({ 'Number Deleted': 2, Errors: [] });
    }
    expect(await report(Buffer.from(`${path}/é\r${path}/b\r`))).toMatchObject({
      'Response Body': expect.stringContaining('carriage return'),
      'Number Deleted': 0,
    });
  });

  test('may have unencoded names whose last byte looks like whitespace', async () => {
    const path = await client.container();
    await client.put(`${path}/voil%C3%A0`, 'x');
    const headers = { ...json, 'Content-Type': 'text/plain' };
    const body = `${path}/voil\u00e0\r\n`;
    const answer = await client.request('POST', '?bulk-delete', { headers, body });
    expect(JSON.parse(answer.text)).toMatchObject({ 'Number Deleted': 1, 'Number Not Found': 0 });
  });
});

describe('static large objects', () => {
  async function large(): Promise<string> {
    const path = await client.container();
    const segments = [];
    for (const [name, body] of [
      ['1', 'aaa'],
      ['2', 'bbbb'],
    ] as const) {
      await client.put(`${path}/s${name}`, body);
      segments.push({ path: `${path}/s${name}`, etag: md5(body), size_bytes: body.length });
    }
    await client.put(`${path}/big?multipart-manifest=put`, JSON.stringify(segments));
    return path;
  }

  test('a heartbeat keeps the connection alive, and the body ends with the result', async () => {
    const path = await large();
    const put = (segment: string) =>
      client.request('PUT', `${path}/beat?multipart-manifest=put&heartbeat=on`, {
        headers: json,
        body: JSON.stringify([{ path: `${path}/${segment}` }]),
      });
    const good = await put('s1');
    expect(good.status).toBe(202);
    expect(JSON.parse(good.text)).toMatchObject({ 'Response Status': '201 Created', Errors: [] });
    expect(JSON.parse((await put('none')).text)).toMatchObject({
      'Response Status': '400 Bad Request',
      Errors: [[`${path}/none`, '404 Not Found']],
    });
  });

  test('a copy also starts its response immediately', async () => {
    const path = await large();
    const copy = async (target: string) => {
      const headers = { ...json, Destination: `${target}/copy` };
      const answer = await client.request('COPY', `${path}/s1?heartbeat=on`, { headers });
      return [answer.status, JSON.parse(answer.text)];
    };
    const from = `${path.split('/').at(-1)}/s1`;
    expect(await copy(path)).toEqual([
      202,
      expect.objectContaining({
        'Response Status': '201 Created',
        'X-Copied-From': from,
        Etag: md5('aaa'),
        Errors: [],
      }),
    ]);
    expect((await client.request('GET', `${path}/copy`)).text).toBe('aaa');
    expect((await copy('none'))[1]).toMatchObject({
      'Response Status': '404 Not Found',
      Errors: [[from, '404 Not Found']],
    });
  });

  test("manifest errors are reported in Swift's format", async () => {
    const path = await large();
    const put = async (body: string) => {
      const answer = await client.request('PUT', `${path}/m?multipart-manifest=put`, { body });
      return [answer.status, answer.headers.get('content-type'), answer.text];
    };
    const html = 'text/html; charset=UTF-8';
    expect(await put('nonsense')).toEqual([400, html, 'Manifest must be valid JSON.\n']);
    expect(await put('{}')).toEqual([400, html, 'Manifest must be a list.\n']);
    const short = { path: `${path}/s1`, size_bytes: 3 };
    const say = async (...segments: readonly object[]) => await put(JSON.stringify(segments));
    expect(await say({ ...short, range: '5-9' })).toEqual([
      400,
      'text/plain',
      'Index 0: unsatisfiable range\n',
    ]);
    expect((await say({ ...short, size_bytes: -1 }, short))[2]).toBe(
      'Index 0: too small; each segment must be at least 1 byte.\n',
    );
    // Errors name a segment as the client wrote it.
    const bare = path.slice(1);
    const missing = await say({ path: `${bare}/none` }, { path: `/${bare}/none` });
    expect(missing[2]).toBe(`Errors:\n${bare}/none, 404 Not Found\n/${bare}/none, 404 Not Found\n`);
  });

  test('a part can be read by its number', async () => {
    const path = await large();
    const second = await client.request('GET', `${path}/big?part-number=2`);
    expect([second.status, second.text, second.headers.get('x-parts-count')]).toEqual([
      206,
      'bbbb',
      '2',
    ]);
    expect(await client.status('GET', `${path}/big?part-number=3`)).toBe(416);
    expect(await client.status('GET', `${path}/big?part-number=0`)).toBe(400);
  });

  test('an asynchronous delete hides the manifest and its segments immediately', async () => {
    const path = await large();
    const all = `${path}/big?multipart-manifest=delete&async=yes`;
    expect(await client.status('DELETE', all)).toBe(204);
    for (const name of ['big', 's1', 's2'])
      expect(await client.status('GET', `${path}/${name}`)).toBe(404);
  });

  test.each(['', '&async=yes'])('a segment that was replaced is not deleted%s', async (later) => {
    const path = await large();
    await client.put(`${path}/s2`, 'another upload');
    await client.request('DELETE', `${path}/big?multipart-manifest=delete${later}`);
    for (const name of ['big', 's1'])
      expect(await client.status('GET', `${path}/${name}`)).toBe(404);
    expect((await client.request('GET', `${path}/s2`)).text).toBe('another upload');
  });

  test('a replaced segment is not rolled back from its versions container', async () => {
    const path = await large();
    const headers = { 'X-Versions-Location': (await client.container()).slice(1) };
    await client.request('POST', path, { headers });
    await client.put(`${path}/s2`, 'another upload');
    await client.request('DELETE', `${path}/big?multipart-manifest=delete`);
    expect(await client.names(path)).toEqual(['s2']);
    expect((await client.request('GET', `${path}/s2`)).text).toBe('another upload');
  });

  test('a replaced nested manifest keeps its segments, and a deleted symlink keeps its target', async () => {
    const path = await large();
    const manifestOf = (...names: string[]) =>
      JSON.stringify(names.map((name) => ({ path: `${path}/${name}` })));
    await client.put(`${path}/link`, '', { 'X-Symlink-Target': `${path.slice(1)}/s1` });
    await client.put(`${path}/top?multipart-manifest=put`, manifestOf('big', 'link'));
    await client.put(`${path}/big?multipart-manifest=put`, manifestOf('s2'));
    await client.request('DELETE', `${path}/top?multipart-manifest=delete`);
    expect(await client.names(path)).toEqual(['big', 's1', 's2']);
  });

  test("an asynchronous delete of an older version keeps the current version's segments", async () => {
    const segments = await large();
    const path = await client.container({ 'X-Versions-Enabled': 'true' });
    const put = (name: string) =>
      client.put(
        `${path}/o?multipart-manifest=put`,
        JSON.stringify([{ path: `${segments}/${name}` }]),
      );
    const older = (await put('s1')).headers.get('x-object-version-id');
    await put('s2');
    const query = `multipart-manifest=delete&async=yes&version-id=${older}`;
    expect(await client.status('DELETE', `${path}/o?${query}`)).toBe(204);
    expect((await client.request('GET', `${path}/o`)).text).toBe('bbbb');
    expect(await client.status('GET', `${segments}/s1`)).toBe(404);
  });

  test('deleting a dynamic large object deletes no segment', async () => {
    const path = await large();
    await client.put(`${path}/dynamic`, '', { 'X-Object-Manifest': `${path.slice(1)}/s` });
    await client.request('DELETE', `${path}/dynamic?multipart-manifest=delete`);
    await client.request('DELETE', `${path}/dynamic`);
    expect(await client.names(path)).toEqual(['big', 's1', 's2']);
  });

  test('a manifest is read in UTF-16, and refused in Latin-1 or with a key twice', async () => {
    const path = await large();
    const put = (body: string | Buffer) =>
      client.request('PUT', `${path}/m?multipart-manifest=put`, { body });
    expect((await put(Buffer.from(`\ufeff[{"path":"${path}/s1"}]`, 'utf16le'))).status).toBe(201);
    expect((await put(Buffer.from(`[{"path":"${path}/é"}]`, 'latin1'))).text).toContain('UTF-8');
    const twice = await put(`[{"path":"${path}/s1","path":"${path}/s2"}]`);
    expect([twice.status, twice.text]).toEqual([400, expect.stringContaining('"path" twice')]);
  });

  test('copying a manifest requires read access to its segments', async () => {
    const path = await large();
    const raw = { 'X-Copy-From': `${path}/big` };
    await client.put(`${path}/copy?multipart-manifest=get`, '', raw);
    expect((await client.request('GET', `${path}/copy`)).text).toBe('aaabbbb');
    await client.put(`${path}/flat`, '', raw);
    const flat = await client.request('HEAD', `${path}/flat`);
    expect(flat.headers.get('x-static-large-object')).toBeNull();
    const reserved = { 'X-Static-Large-Object': 'True' };
    expect(await client.status('PUT', `${path}/x`, { headers: reserved, body: '' })).toBe(400);
  });
});

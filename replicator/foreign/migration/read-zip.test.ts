import { makeZip } from 'client-zip';
import { expect, test } from 'vitest';
import { readZip } from './read-zip.ts';

test('an archive is refused if a file does not match its checksum', async () => {
  const stream = makeZip([{ name: 'policies.json', input: '"Deny"' }]);
  const archive = Buffer.from(await new Response(stream).arrayBuffer());
  expect(String(readZip(archive).get('policies.json'))).toBe('"Deny"');
  archive.write('Dony', archive.indexOf('Deny'));
  expect(() => readZip(archive)).toThrow(
    expect.objectContaining({ message: expect.stringContaining('policies.json') }),
  );
});
